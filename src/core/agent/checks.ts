/**
 * Checks and health checks of the tasks that the agent runs itself (7.7): schedules them, reports their results, and kills unhealthy
 * tasks. A custom executor checks its own tasks.
 */
import { sameContent } from "../../util/base/same-content.ts";
import type { ListeningSocket, ProbeResult } from "../interfaces/checks.ts";
import { COPY_LABEL } from "../model/volumes/copy-tasks.ts";
import { type ImageFacts, imageFactsIn } from "../model/images/image-facts.ts";
import { HELD_LABEL, IMAGE_LABEL, labelOf, LOOPBACK_ONLY_LABEL, START_INTERVAL_LABEL } from "../model/labels.ts";
import type { ExecutorMessage } from "../../wire/gen/mesarch/v1/agents.ts";
import { type CheckStatusInfo, type Label, TaskState, type TaskStatus, TaskStatus_Reason as Reason } from "../../wire/gen/mesos/v1/mesos.ts";
import { failureLabel, otherPortsLabel, withLabels } from "./diagnosis.ts";
import { addressChanges, needsAddress } from "./host-address.ts";
import { healthCheckOf } from "./image-check.ts";
import { orderKill } from "./launches.ts";
import { listensOnlyOnLoopback, openPortsLabel, publishedPorts, scheduleScan } from "./loopback.ts";
import { type AgentState, type AgentTask, type CheckKind, executorKey, idOf, latestUpdate, phaseOf } from "./state.ts";
import { addUpdate } from "./status-stream.ts";
import { newUuid, nothingFound } from "./statuses.ts";
import type { Step } from "./step.ts";

/** Defaults for checks and health checks, in seconds as in the Mesos API. */
const DEFAULTS = { delaySeconds: 15, intervalSeconds: 10, timeoutSeconds: 20 };
const DEFAULT_GRACE_SECONDS = 10;
const DEFAULT_FAILURES = 3;
/** Lower bound for the interval, because each check may start a process. */
const MIN_INTERVAL_MS = 100;
/** Lower bound for the interval while a task starts. A delay of 0 must not mean ten checks a second. */
const MIN_START_INTERVAL_MS = 1_000;
/** Upper bound for durations: effectively never, but finite so that arithmetic works. */
const MAX_DURATION_MS = 10 * 365 * 24 * 60 * 60 * 1000;

/** Schedules the checks of a running task. After an agent restart, the checks keep their original schedule and the task keeps its health. */
export function beginChecks(state: AgentState, step: Step, task: AgentTask, startedAt: number): void {
  if (task.accepted.task?.command === undefined) return;
  const healthCheck = healthCheckOf(task);
  task.checking = { startedAt, failures: 0, graceUntil: step.now + milliseconds(healthCheck?.gracePeriodSeconds ?? DEFAULT_GRACE_SECONDS) };
  scheduleScan(state, task, step.now);
  for (const which of ["check", "health"] as const) {
    const times = timesOf(task, which);
    if (times === undefined) continue;
    const intervalMs = intervalOf(task, which, step.now);
    const first = startedAt + times.delayMs;
    const missed = Math.max(0, Math.ceil((step.now - first) / intervalMs));
    state.deadlines.set(`${which}/${idOf(task)}`, first + missed * intervalMs);
  }
}

/** The facts arrive before the task starts. They are late only if an older agent started it, or this one was restarted during the start. */
export function handleImageFacts(state: AgentState, step: Step, runId: string, facts: ImageFacts): void {
  const run = state.runs.get(runId);
  if (run === undefined) return;
  run.image = facts;
  for (const task of run.tasks.values()) {
    const reported = imageFactsIn(latestUpdate(task)?.status);
    const isNew = reported === undefined || (reported.hostPaths === undefined && facts.hostPaths !== undefined);
    if (!isChecked(task) || !isNew) continue;
    const wasUnchecked = healthCheckOf(task) === undefined;
    reportLabels(state, step, task, [{ key: IMAGE_LABEL, value: JSON.stringify({ ...facts, ...reported }) }]);
    if (wasUnchecked && facts.healthCheck !== undefined) {
      task.checking = { ...task.checking!, graceUntil: step.now + milliseconds(facts.healthCheck.gracePeriodSeconds) };
      state.deadlines.set(`health/${idOf(task)}`, step.now);
    }
  }
}

/** Handles a framework's message to a command task; see `HELD_LABEL`. Returns false if no such task is held. */
export function endHold(state: AgentState, step: Step, { frameworkId, executorId }: ExecutorMessage): boolean {
  if (state.executors.has(executorKey(frameworkId, executorId))) return false;
  // As in Mesos, a command task is its own executor.
  const task = state.tasks.values().find((each) => {
    const isMeant = each.accepted.framework?.id?.value === frameworkId && each.accepted.task?.taskId?.value === executorId;
    return isMeant && isChecked(each) && labelOf(latestUpdate(each)?.status, HELD_LABEL) === "true";
  });
  if (task !== undefined) reportLabels(state, step, task, [{ key: HELD_LABEL, value: "false" }]);
  return task !== undefined;
}

/** An agent's address changes only when it restarts, so this runs once for each task, after `beginChecks`. */
export function reportAddress(state: AgentState, step: Step, task: AgentTask): void {
  const changes = isChecked(task) ? addressChanges(state, task) : undefined;
  if (changes !== undefined) report(state, step, task, { ...changes, reason: Reason.REASON_TASK_CHECK_STATUS_UPDATED });
}

/** A restored registry may lack check results and addresses that were acknowledged after its backup, and only changes are reported. */
export function repeatStatuses(state: AgentState, step: Step): void {
  for (const task of state.tasks.values()) {
    const last = latestUpdate(task)?.status;
    // The status decides, because an agent that has just restarted may not have resumed the checks yet.
    if (last?.state !== TaskState.TASK_RUNNING || task.accepted.task?.command === undefined) continue;
    if (last.healthy === undefined && last.checkStatus === undefined && !needsAddress(task) && labelOf(last, COPY_LABEL) === undefined) continue;
    report(state, step, task, { reason: Reason.REASON_TASK_CHECK_STATUS_UPDATED });
  }
}

/** Handles the deadlines `check/<launch id>` and `health/<launch id>`. */
export function checkDue(state: AgentState, step: Step, launchId: string, which: CheckKind): void {
  const task = state.tasks.get(launchId);
  if (task === undefined || !isChecked(task)) return;
  const accepted = { ...task.accepted, task: { ...task.accepted.task!, healthCheck: healthCheckOf(task) } };
  step.output({ kind: "check", which, task: accepted, timeoutMs: timesOf(task, which)!.timeoutMs });
}

export function handleCheckResult(state: AgentState, step: Step, launchId: string, which: CheckKind, finding: ProbeResult): void {
  const task = state.tasks.get(launchId);
  if (task === undefined || !isChecked(task)) return;
  state.deadlines.set(`${which}/${launchId}`, step.now + (isHealthy(finding) ? timesOf(task, which)!.intervalMs : intervalOf(task, which, step.now)));
  if (finding.kind === "undone") return;
  if (which === "check") recordCheckResult(state, step, task, finding);
  else if (isHealthy(finding)) passed(state, step, task);
  else failed(state, step, task, finding);
}

/** Handles the deadline `scan/<launch id>`. */
export function scanDue(state: AgentState, step: Step, launchId: string): void {
  const task = state.tasks.get(launchId);
  if (task !== undefined && isChecked(task)) step.output({ kind: "scan", task: task.accepted });
}

/** Whether this result may make the task healthy or ready. A scan must then come first, so that the update has its label. */
export function needsScanBefore(task: AgentTask | undefined, which: CheckKind, finding: ProbeResult): boolean {
  if (task === undefined || publishedPorts(task) === undefined) return false;
  const last = latestUpdate(task)?.status;
  return which === "health" ? isHealthy(finding) && last?.healthy !== true : !sameContent(checkStatusOf(task, finding), last?.checkStatus);
}

/** Reports the result of a scan if it differs from the previous one. While nothing listens, the previous one stays. */
export function handleScanResult(
  state: AgentState,
  step: Step,
  launchId: string,
  sockets: readonly ListeningSocket[],
  otherPorts: readonly number[] = [],
): void {
  const task = state.tasks.get(launchId);
  if (task === undefined || !isChecked(task)) return;
  scheduleScan(state, task, step.now);
  const isLoopbackOnly = listensOnlyOnLoopback(state, task, sockets);
  const isNew = isLoopbackOnly !== undefined && labelOf(latestUpdate(task)?.status, LOOPBACK_ONLY_LABEL) !== String(isLoopbackOnly);
  const loopback = isNew ? [{ key: LOOPBACK_ONLY_LABEL, value: String(isLoopbackOnly) }] : [];
  reportLabels(state, step, task, [...loopback, ...otherPortsLabel(task, otherPorts), ...openPortsLabel(task, sockets)]);
}

function checkStatusOf(task: AgentTask, finding: ProbeResult): CheckStatusInfo {
  return { ...nothingFound(task.accepted.task!.check), ...valueOf(finding) };
}

/** Reports the result of a check if it differs from the previous one. */
function recordCheckResult(state: AgentState, step: Step, task: AgentTask, finding: ProbeResult): void {
  const checkStatus = checkStatusOf(task, finding);
  const labels = failureLabel(task, "check", isHealthy(finding) ? undefined : finding);
  if (sameContent(checkStatus, latestUpdate(task)?.status?.checkStatus)) return reportLabels(state, step, task, labels);
  report(state, step, task, { ...withLabels(task, labels), checkStatus, reason: Reason.REASON_TASK_CHECK_STATUS_UPDATED });
}

/** Reports the first success, and the first one after a failure. A success ends the grace period. */
function passed(state: AgentState, step: Step, task: AgentTask): void {
  task.checking = { ...task.checking!, failures: 0, graceUntil: -Infinity };
  const labels = failureLabel(task, "health", undefined);
  if (latestUpdate(task)?.status?.healthy === true) return reportLabels(state, step, task, labels);
  report(state, step, task, {
    ...withLabels(task, labels),
    healthy: true,
    reason: Reason.REASON_TASK_HEALTH_CHECK_STATUS_UPDATED,
    message: "Healthy",
  });
}

/** Reports each failure after the grace period, and kills the task after too many consecutive failures. */
function failed(state: AgentState, step: Step, task: AgentTask, finding: ProbeResult): void {
  const { failures: before, graceUntil } = task.checking!;
  const labels = failureLabel(task, "health", finding);
  if (step.now < graceUntil) return reportLabels(state, step, task, labels);
  const failures = before + 1;
  task.checking = { ...task.checking!, failures };
  const what = `its health check failed${failures === 1 ? "" : ` ${failures} times in a row`}: ${describeResult(finding)}`;
  const message = `Unhealthy, because ${what}`;
  report(state, step, task, { ...withLabels(task, labels), healthy: false, reason: Reason.REASON_TASK_HEALTH_CHECK_STATUS_UPDATED, message });
  if (failures >= (healthCheckOf(task)!.consecutiveFailures ?? DEFAULT_FAILURES)) {
    orderKill(state, step, task, { reason: what });
  }
}

/** The reason differs from that of a health check, so that frameworks do not count the update as a failure. */
function reportLabels(state: AgentState, step: Step, task: AgentTask, changed: readonly Label[]): void {
  if (changed.length > 0) report(state, step, task, { ...withLabels(task, changed), reason: Reason.REASON_TASK_CHECK_STATUS_UPDATED });
}

/** Adds an update that copies the latest status and applies `changes`. */
function report(state: AgentState, step: Step, task: AgentTask, changes: Partial<TaskStatus>): void {
  const last = latestUpdate(task)!.status!;
  addUpdate(state, step, task, { ...last, ...changes, uuid: newUuid(state.random), timestamp: step.wall / 1000 });
}

/** Checks stop once a kill has been requested. */
function isChecked(task: AgentTask): boolean {
  return task.checking !== undefined && task.killGraceMs === undefined && phaseOf(task) === "running";
}

export function isHealthy(finding: ProbeResult): boolean {
  if (finding.kind === "answered") return finding.code >= 200 && finding.code < 400;
  return finding.kind === "connected" || (finding.kind === "exited" && finding.status === 0);
}

function valueOf(finding: ProbeResult): CheckStatusInfo | undefined {
  switch (finding.kind) {
    case "exited":
      return { command: { exitCode: finding.status } };
    case "answered":
      return { http: { statusCode: finding.code } };
    case "connected":
    case "refused":
      return { tcp: { succeeded: finding.kind === "connected" } };
    default:
      return undefined;
  }
}

function describeResult(finding: ProbeResult): string {
  switch (finding.kind) {
    case "exited":
      return `its command exited with status ${finding.status}`;
    case "answered":
      return `the response has HTTP status ${finding.code}`;
    case "connected":
      return "connected";
    default:
      return finding.reason;
  }
}

/** The pause before the next check, unless the last one has just passed. */
function intervalOf(task: AgentTask, which: CheckKind, now: number): number {
  const { delayMs, intervalMs } = timesOf(task, which)!;
  const isStarting = which === "health" && now < task.checking!.graceUntil && latestUpdate(task)?.status?.healthy === undefined;
  if (!isStarting || labelOf(task.accepted.task, START_INTERVAL_LABEL) === undefined) return intervalMs;
  return Math.min(intervalMs, Math.max(delayMs, MIN_START_INTERVAL_MS));
}

/** Returns undefined if the task has no check of this kind. */
function timesOf(task: AgentTask, which: CheckKind) {
  const check = which === "check" ? task.accepted.task?.check : healthCheckOf(task);
  if (check === undefined) return undefined;
  const { delaySeconds, intervalSeconds, timeoutSeconds } = check;
  return {
    delayMs: milliseconds(delaySeconds ?? DEFAULTS.delaySeconds),
    intervalMs: Math.max(MIN_INTERVAL_MS, milliseconds(intervalSeconds ?? DEFAULTS.intervalSeconds)),
    // A timeout of 0 means no timeout.
    timeoutMs: milliseconds(timeoutSeconds ?? DEFAULTS.timeoutSeconds) || Infinity,
  };
}

function milliseconds(seconds: number): number {
  return Math.min(seconds * 1000, MAX_DURATION_MS);
}
