/** Kill orders (6.4): the mark in the task's row is the order, and is written before anybody hears of it. */
import { isTerminal } from "../../model/task-state.ts";
import type { TaskRecord } from "../../../wire/gen/mesarch/v1/registry.ts";
import { ExecutorInfo_Type as ExecutorType, TaskState } from "../../../wire/gen/mesos/v1/mesos.ts";
import type { Call_Kill, Call_Shutdown } from "../../../wire/gen/mesos/v1/scheduler/scheduler.ts";
import { deferKill } from "./deferred-kills.ts";
import * as delivery from "./delivery.ts";
import { killGraceOf } from "../../model/kill-grace.ts";
import * as reconcile from "./reconcile.ts";
import { isToBeKilled, mayRun } from "../../registry/task-view.ts";
import { type Subscription, type MasterState, clusterClock } from "../state/state.ts";
import type { Answer } from "../step/output.ts";
import type { Tx } from "../step/tx.ts";

/** KILL. A task nobody knows is answered as RECONCILE would; one on another agent than named is left alone. */
export function killCall(state: MasterState, tx: Tx, subscription: Subscription, call: Call_Kill, traceparent: string): Answer | undefined {
  const taskId = call.taskId?.value ?? "";
  const agentId = call.agentId?.value ?? "";
  const { frameworkId } = subscription;
  const graceMs = killGraceOf(call.killPolicy);
  const record = state.tables.taskById(frameworkId, taskId);
  const hasRowThere = record?.agentId === agentId && !record.settled;
  const refusal = hasRowThere ? undefined : deferKill(state, tx, agentId, { frameworkId, taskId, graceMs });
  if (refusal !== undefined) return refusal;
  if (record === undefined || record.settled) reconcile.answer(state, tx, subscription, taskId, agentId);
  else if (agentId === "" || agentId === record.agentId) mark(state, tx, record, graceMs, traceparent);
  return undefined;
}

/** SHUTDOWN. The executor of a command task is called like it, so ending the one is ending the other. */
export function shutdownCall(state: MasterState, tx: Tx, { frameworkId }: Subscription, call: Call_Shutdown, traceparent: string): void {
  const [agentId, executorId] = [call.agentId?.value ?? "", call.executorId?.value ?? ""];
  const record = state.tables.executorOn(agentId, frameworkId, executorId) ?? state.tables.taskById(frameworkId, executorId);
  if (record !== undefined && record.agentId === agentId) mark(state, tx, record, undefined, traceparent);
}

/**
 * A task ended before it started: what its agent has not taken yet of the same group never starts either (6.9), nor is an
 * executor kept that is left without a task (6.8). Where that follows from another row, no mark is written (4.1).
 *
 * Call it before writing the task's end. Any prefix of a step may commit (3.8), and the agent repeats its message only until the
 * end is durable. The marks cannot share the end's atom, because a whole group may already fill a batch.
 */
export function markRest(state: MasterState, tx: Tx, { launchId, agentId, runId, group }: TaskRecord): void {
  if (runId === undefined) return;
  const { tables, unaccounted } = state;
  const stored = tables.tasks.get(launchId);
  const otherTasks = (tables.agentIndex(agentId).runningIn.get(runId) ?? 0) - (stored !== undefined && mayRun(stored) ? 1 : 0);
  const isIdle = otherTasks === 0 && !unaccounted.hasTasksOf(agentId, runId);
  const executor = isIdle ? tables.tasks.get(runId) : undefined;
  const others = group === undefined ? [] : tables.tasksOf(agentId, group.id).filter((member) => member.launchId !== launchId);
  // The default executor is over with its last task. Another one that was taken may have had some, and wait for more.
  const isOver = executor?.info?.executor?.type === ExecutorType.DEFAULT;
  for (const record of executor === undefined ? others : [executor]) {
    if ((isOver || record.latestState === TaskState.TASK_STAGING) && !isToBeKilled(tables, record)) mark(state, tx, record, undefined);
  }
}

/**
 * Marks a task to be killed and gives the order. A repeated kill may only shorten the grace; it is ordered again.
 *
 * @param graceMs absent: the task's own kill policy, else the master's default.
 * @param traceparent of whoever asks for it.
 */
export function mark(state: MasterState, tx: Tx, record: TaskRecord, graceMs: number | undefined, traceparent = ""): void {
  if (isTerminal(record.latestState)) return;
  const grace = graceMs ?? delivery.graceOf(state, record);
  let marked = record;
  if (record.kill === undefined || grace < record.kill.graceMs) {
    const { at = clusterClock(state, tx.now), draining, reportsGone, preemption } = record.kill ?? {};
    marked = {
      ...record,
      kill: {
        graceMs: grace,
        at,
        ...(draining && { draining, reportsGone }),
        ...(preemption !== undefined && { preemption }),
        ...(traceparent !== "" && { traceparent }),
        ...(graceMs === undefined && { ownGrace: true }),
      },
    };
    tx.put({ table: "tasks", id: record.launchId, record: marked });
  }
  delivery.kill(state, tx, marked);
}
