/**
 * Sends the reports of tasks with a copy instruction (21.9). A report causes an update only when no other awaits its acknowledgement,
 * so an outage of the masters adds at most one update to the journal, and the latest report follows that one.
 */
import type { Acknowledge, ExecutorMessage } from "../../wire/gen/mesarch/v1/agents.ts";
import { TaskState, TaskStatus_Reason as Reason } from "../../wire/gen/mesos/v1/mesos.ts";
import { copyLabel } from "../model/volumes/copy-labels.ts";
import { parseInventoryRequest } from "../model/set-inventory.ts";
import { lastReportText } from "./copy-label.ts";
import type { Input } from "./input.ts";
import { type AgentState, type AgentTask, isUnannounced, latestUpdate, type Leader } from "./state.ts";
import { acknowledge, addUpdate, makeUpdate } from "./status-stream.ts";
import { newUuid, type Verdict } from "./statuses.ts";
import type { Step } from "./step.ts";

const PREPARING: Verdict = { state: TaskState.TASK_STARTING, message: "Preparing its volumes" };

export function copyReported(state: AgentState, step: Step, { runId, report, send }: Extract<Input, { kind: "copyReported" }>): void {
  const task = state.tasks.get(runId);
  if (task === undefined || task.ended) return;
  task.run.copyReport = report;
  if (send === "always" || (send === "ifChanged" && hasNewReport(task))) sendReport(state, step, task);
}

export function acknowledgeAndReport(state: AgentState, step: Step, order: Acknowledge): void {
  const task = state.tasks.get(order.launchId);
  const before = task?.acknowledged;
  acknowledge(state, step, order);
  if (task?.run.copyReport === undefined || task.ended || task.acknowledged === before) return;
  if (order.byMaster !== true) step.output({ kind: "acknowledged", runId: task.run.id, seq: task.acknowledged!.seq });
  if (hasNewReport(task)) sendReport(state, step, task);
}

/** Before a task runs, a new report can wait for its first TASK_RUNNING. */
function hasNewReport(task: AgentTask): boolean {
  return !isUnannounced(task) && copyLabel(task.run.copyReport!).value !== lastReportText(task);
}

function sendReport(state: AgentState, step: Step, task: AgentTask): void {
  if (task.updates.length > 0) return;
  if (isUnannounced(task)) return makeUpdate(state, step, task, PREPARING);
  const changes = { reason: Reason.REASON_TASK_CHECK_STATUS_UPDATED, uuid: newUuid(state.random), timestamp: step.wall / 1000 };
  addUpdate(state, step, task, { ...latestUpdate(task)!.status!, ...changes });
}

/** A master of release 0.5.0 does not name the framework's principal, so its request gets no answer (21.7). */
export function listSets(step: Step, { frameworkId, principal, listsOpenVolumes, data }: ExecutorMessage, { link, session }: Leader): void {
  const request = parseInventoryRequest(data);
  if (request === undefined || principal === undefined) return;
  step.output({ kind: "listSets", link, session, frameworkId, principal, listsOpenVolumes, request: { id: request.id, from: request.from } });
}
