/**
 * Reports why a running task does not become healthy, from the first failure on (7.7). Mesos sends no update during the grace period, so
 * only tasks with `DIAGNOSE_LABEL` get these status labels.
 *
 * An update during the grace period leaves `healthy` as it was. `OTHER_PORTS_LABEL` lists up to five ports on which the task listens while
 * none of its published or checked ports is open.
 */
import type { Label, TaskStatus } from "../../wire/gen/mesos/v1/mesos.ts";
import type { ListeningSocket, ProbeResult } from "../interfaces/checks.ts";
import { CHECK_FAILURE_LABEL, DIAGNOSE_LABEL, HEALTH_FAILURE_LABEL, labelOf, OTHER_PORTS_LABEL } from "../model/labels.ts";
import { listensOnlyOnLoopback, publishedPorts } from "./loopback.ts";
import { type AgentState, type AgentTask, type CheckKind, latestUpdate } from "./state.ts";

const MAX_FAILURE_LENGTH = 200;
const MAX_OTHER_PORTS = 5;

/** Returns the label for a check's result, if it has changed. An undefined `failure` clears it. */
export function failureLabel(task: AgentTask, which: CheckKind, failure: ProbeResult | undefined): Label[] {
  const check = which === "health" ? task.accepted.task?.healthCheck : task.accepted.task?.check;
  const text = failure === undefined ? "" : briefly(failure, (check?.http ?? check?.tcp)?.port);
  return changedLabel(task, which === "health" ? HEALTH_FAILURE_LABEL : CHECK_FAILURE_LABEL, text);
}

/** Whether the agent should look for the ports on which the task listens instead of its published ones. */
export function needsOtherPorts(state: AgentState, task: AgentTask | undefined, sockets: readonly ListeningSocket[]): boolean {
  return task !== undefined && isDiagnosed(task) && publishedPorts(task) !== undefined && listensOnlyOnLoopback(state, task, sockets) === undefined;
}

/** Returns the label for these ports, if it has changed. */
export function otherPortsLabel(task: AgentTask, ports: readonly number[]): Label[] {
  // The task may have opened the right port between the scan of the network and that of its processes.
  const { check, healthCheck } = task.accepted.task!;
  const expected = new Set([...(publishedPorts(task) ?? []), ...[check, healthCheck].map((each) => (each?.http ?? each?.tcp)?.port)]);
  const others = ports.some((port) => expected.has(port)) ? [] : ports;
  const lowest = [...new Set(others)].sort((a, b) => a - b).slice(0, MAX_OTHER_PORTS);
  return changedLabel(task, OTHER_PORTS_LABEL, lowest.join(","));
}

/** The labels of the task's latest status, with these replaced. */
export function withLabels(task: AgentTask, changed: readonly Label[]): Pick<TaskStatus, "labels"> {
  const kept = latestUpdate(task)?.status?.labels?.labels.filter(({ key }) => !changed.some((label) => label.key === key)) ?? [];
  return changed.length === 0 ? {} : { labels: { labels: [...kept, ...changed] } };
}

function isDiagnosed({ accepted }: AgentTask): boolean {
  return labelOf(accepted.task, DIAGNOSE_LABEL) !== undefined;
}

function changedLabel(task: AgentTask, key: string, value: string): Label[] {
  return isDiagnosed(task) && value !== (labelOf(latestUpdate(task)?.status, key) ?? "") ? [{ key, value }] : [];
}

function briefly(result: ProbeResult, port: number | undefined): string {
  switch (result.kind) {
    case "answered":
      return String(result.code);
    case "exited":
      return String(result.status);
    case "connected":
      return "connected";
    default:
      // After a redirect, the port that refuses may be another one.
      if (result.reason.includes("ECONNREFUSED") && result.reason.endsWith(`:${port}`)) return `nothing listens on port ${port}`;
      return result.reason.slice(0, MAX_FAILURE_LENGTH).toWellFormed();
  }
}
