/**
 * Tasks ended by the master's word (4.5): the row says so first, then the framework is told, and the row stays until
 * that was written to a subscribed stream.
 */
import { isTerminal } from "../../model/task-state.ts";
import type { TaskRecord } from "../../../wire/gen/mesarch/v1/registry.ts";
import { TaskState, type TaskStatus_Reason, TaskStatus_Reason as Reason } from "../../../wire/gen/mesos/v1/mesos.ts";
import { isExecutor, type Tables, taskIdOf } from "../../registry/tables.ts";
import { pastStates } from "../../registry/past-states.ts";
import * as executors from "../executors/ends.ts";
import * as allocation from "../offers/allocation.ts";
import * as frameworks from "../outbound/to-framework.ts";
import * as history from "./history.ts";
import * as notices from "../outbound/operator-events.ts";
import type { MasterState } from "../state/state.ts";
import { masterStatus } from "../outbound/task-status.ts";
import type { Tx } from "../step/tx.ts";
import { withPreemptionReason } from "./preemption-reason.ts";

/**
 * What was said on a stream that is open still after this long was received: a dead peer is noticed within 45 s, by
 * keepalive or as one that takes nothing. In listening time, since nothing is said while the registry does not answer.
 */
const RECEIVED_AFTER_MS = 60_000;
/** Rows retired in one step, and the pause to the next one. */
const RETIRE_AT_ONCE = 100;
const PAUSE_MS = 100;

export interface Ending {
  readonly state: TaskState;
  readonly reason: TaskStatus_Reason;
  readonly message: string;
}

/** Of a launch that was to be killed, and that its agent showed not to have (6.5). */
export const KILLED_BEFORE_START: Ending = {
  state: TaskState.TASK_KILLED,
  reason: Reason.REASON_TASK_KILLED_DURING_LAUNCH,
  message: "Killed before it was started",
};

/** Of a launch whose executor ended before the agent heard of it. */
export const EXECUTOR_ENDED: Ending = {
  state: TaskState.TASK_DROPPED,
  reason: Reason.REASON_EXECUTOR_TERMINATED,
  message: "Its executor ended before the task was delivered",
};

/** Ends a task: the agent showed that it does not run it and never will (4.3, 6.5, 9.3). */
export function end(state: MasterState, tx: Tx, before: TaskRecord, ending: Ending): void {
  if (isExecutor(before)) {
    if (!isTerminal(before.latestState)) allocation.taskFreed(state, tx, before);
    executors.reportExecutorEnd(state, tx, before);
    return history.retire(state, tx, before);
  }
  // Where it ran stays known: clients read the container of the newest status.
  const { executorId, containerStatus } = before.status ?? {};
  const said = masterStatus(state, tx.now, { taskId: taskIdOf(before), agentId: before.agentId }, withPreemptionReason(before, ending));
  const status = { ...said, ...(executorId && { executorId }), ...(containerStatus && { containerStatus }) };
  const record: TaskRecord = {
    ...before,
    state: ending.state,
    latestState: ending.state,
    settled: true,
    status,
    past: pastStates(before, ending.state),
  };
  tx.put({ table: "tasks", id: record.launchId, record });
  state.deadlines.clear(`launch/${record.launchId}`);
  if (!isTerminal(before.latestState)) allocation.taskFreed(state, tx, before);
  if (frameworks.sendUpdate(state, tx, record, status)) told(state, tx, record);
  notices.task(state, tx, record);
}

/**
 * Of a row that may have ended by the master's word, the state was said to a subscribed stream. If so, it goes to history
 * once that was surely received; with a crash, or the end of the stream, before that it is said again (7.5). Of removed
 * frameworks it goes without (prune.ts).
 */
export function told(state: MasterState, tx: Tx, record: Pick<TaskRecord, "launchId" | "frameworkId" | "agentId" | "settled">): void {
  if (!isEndedByMaster(state.tables, record)) return;
  const subscription = state.subscriptions.byFramework.get(record.frameworkId)?.id;
  if (subscription === undefined) return;
  state.endingsTold.record(record.launchId, subscription, state.listening.at(tx.now));
  state.deadlines.setEarlier("told", tx.now + RECEIVED_AFTER_MS);
}

/** By a row of its own, or because its agent is gone (4.1). */
export function isEndedByMaster({ agents }: Tables, { settled, agentId }: Pick<TaskRecord, "agentId" | "settled">): boolean {
  return settled || agents.get(agentId)?.standing?.$case === "goneAt";
}

/** Deadline `told`. */
export function retireTold(state: MasterState, tx: Tx): void {
  if (state.readOnly !== "") return state.deadlines.setEarlier("told", tx.now + RECEIVED_AFTER_MS);
  let count = 0;
  for (const [launchId, { subscription, at }] of state.endingsTold.waiting) {
    const left = at + RECEIVED_AFTER_MS - state.listening.at(tx.now);
    if (left > 0 || count === RETIRE_AT_ONCE) return state.deadlines.setEarlier("told", tx.now + Math.max(left, PAUSE_MS));
    count += 1;
    state.endingsTold.forget(launchId);
    // With its stream what was told on it last may be lost, and is told on the next one.
    const record = state.subscriptions.byId.has(subscription) ? state.tables.tasks.get(launchId) : undefined;
    if (record !== undefined) history.retireShown(state, tx, record, true);
  }
}
