/**
 * One reliable stream of updates per task (7.1): each update is journaled before it is said, the oldest one not yet
 * acknowledged is said again until it is, and the next follows it.
 */
import { sameBytes } from "../../util/base/same-content.ts";
import { isTerminal } from "../model/task-state.ts";
import type { Acknowledge } from "../../wire/gen/mesarch/v1/agents.ts";
import type { UpdateMade } from "../../wire/gen/mesarch/v1/checkpoint.ts";
import { TaskState, type TaskStatus } from "../../wire/gen/mesos/v1/mesos.ts";
import { isHolding, withHold } from "./address-holds.ts";
import { supersededBy } from "./backlog.ts";
import { withCopyReport } from "./copy-label.ts";
import { reviewKnock } from "./knock.ts";
import { hasNetworks } from "./networks.ts";
import { type AgentState, type AgentTask, idOf, latestUpdate } from "./state.ts";
import { type Verdict, statusOf } from "./statuses.ts";
import type { Step } from "./step.ts";
import { backoffMs } from "../../util/base/backoff.ts";

export function stateOf(update: UpdateMade | undefined): TaskState {
  return update?.status?.state ?? TaskState.TASK_STAGING;
}

/** Makes the next update of a task. After a terminal one there is none (7.4). */
export function makeUpdate(state: AgentState, step: Step, task: AgentTask, verdict: Verdict): void {
  if (!task.ended) addUpdate(state, step, task, statusOf(state, task, verdict, step.wall));
}

/** The same of a whole status, which has a uuid of its own. */
export function addUpdate(state: AgentState, step: Step, task: AgentTask, given: TaskStatus): void {
  if (task.ended) return;
  const status = withHold(task, withCopyReport(task, given));
  const launchId = idOf(task);
  const seq = (latestUpdate(task)?.seq ?? 0) + 1;
  step.journal({ $case: "update", value: { launchId, seq, status, replaces: supersededBy(status, task.updates) } });
  if (isTerminal(status.state)) step.ended.push({ task, state: status.state! });
  if (isTerminal(status.state)) for (const kind of ["check", "health", "scan"] as const) state.deadlines.clear(`${kind}/${launchId}`);
  if (isTerminal(status.state) && task.run.tasks.values().every(({ ended }) => ended)) {
    state.deadlines.clear(`run/${task.run.id}`);
    task.run.cancelling = false;
    // Before anybody hears that its resources are free.
    if (hasNetworks(task.accepted)) step.output({ kind: "freeNetworks", runId: task.run.id });
    if (isHolding(task.run)) step.output({ kind: "collect", runId: task.run.id, last: task.accepted });
  }
  reviewKnock(state, step);
  if (task.updates.length === 1) sayHead(state, step, task);
  // An end behind an unacknowledged head frees resources as soon as the head is said again with it.
  else if (isTerminal(status.state)) {
    state.deadlines.setEarlier(`retry/${launchId}`, step.now + state.settings.latestStateDelayMs);
  }
}

/** Says the head, if there is one and a leader to hear it, and arms its repetition. */
export function sayHead(state: AgentState, step: Step, task: AgentTask): void {
  const head = task.updates[0];
  const { leader, settings } = state;
  // While the journal is stalled it would only wait; all heads are said when that is over.
  if (head === undefined || leader?.confirmed !== true || state.storage === "stalled") return;
  const launchId = idOf(task);
  step.say(leader.link, leader.session, {
    $case: "update",
    value: {
      launchId,
      seq: head.seq,
      status: head.status,
      latestState: stateOf(task.updates.at(-1)),
      traceparent: task.accepted.traceparent,
    },
  });
  task.retryMs = task.retryMs === 0 ? settings.updateRetryMs : backoffMs(1, task.retryMs, settings.updateRetryMaxMs);
  state.deadlines.set(`retry/${launchId}`, step.now + task.retryMs);
}

/** The deadline `retry/<launch id>`. */
export function headDue(state: AgentState, step: Step, launchId: string): void {
  const task = state.tasks.get(launchId);
  if (task !== undefined) sayHead(state, step, task);
}

/** Says it without waiting for the rest of its back-off, which starts over. */
export function sayHeadAfresh(state: AgentState, step: Step, task: AgentTask): void {
  task.retryMs = 0;
  sayHead(state, step, task);
}

/** All heads, of one framework or of all: on each new session, and when the leader says that a framework is here. */
export function sayHeads(state: AgentState, step: Step, frameworkId?: string): void {
  for (const task of state.tasks.values()) {
    if (frameworkId === undefined || task.accepted.framework?.id?.value === frameworkId) sayHeadAfresh(state, step, task);
  }
}

/** 7.3. Only the head can be acknowledged: anything else is an echo. */
export function acknowledge(state: AgentState, step: Step, { launchId, uuid }: Acknowledge): void {
  const task = state.tasks.get(launchId);
  const head = task?.updates[0];
  if (task === undefined || head === undefined || !sameBytes(head.status?.uuid, uuid)) return;
  if (isTerminal(stateOf(head))) return forget(state, step, task);
  step.journal({ $case: "acknowledged", value: { launchId, uuid } });
  if (state.isKnocking) reviewKnock(state, step);
  state.deadlines.clear(`retry/${launchId}`);
  sayHeadAfresh(state, step, task);
}

/** The agent forgets first, then the leader deletes the row (containment). */
export function forget(state: AgentState, step: Step, task: AgentTask): void {
  const launchId = idOf(task);
  const { run } = task;
  const isCollected = isHolding(run);
  step.journal({ $case: "forgotten", value: { launchId } });
  if (state.isKnocking) reviewKnock(state, step);
  state.deadlines.clear(`retry/${launchId}`);
  sayForgotten(state, step, launchId);
  if (state.runs.has(run.id)) return;
  for (const kind of ["run", "executor"] as const) state.deadlines.clear(`${kind}/${run.id}`);
  if (!isCollected) step.output({ kind: "collect", runId: run.id, last: task.accepted });
}

export function sayForgotten({ leader }: AgentState, step: Step, launchId: string): void {
  if (leader !== undefined) step.say(leader.link, leader.session, { $case: "forgotten", value: { launchIds: [launchId] } });
}
