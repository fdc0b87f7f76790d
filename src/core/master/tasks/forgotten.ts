/**
 * An agent reports that it has forgotten tasks. Only then do their rows go (7.3), so the registry contains whatever an agent holds.
 *
 *   the row                                            the leader
 *   is missing, or belongs to another agent            ignores the report
 *   was ended by a master                              keeps it until its framework has been told (4.5)
 *   cannot be changed, because the store is full       repeats this step later
 *   is STAGING, and is to be killed                    ends it as killed: the agent never took the launch (6.4)
 *   is terminal, or its framework was removed          moves it to the history
 *   is anything else                                   ends it, because the framework has not been told of an end
 */
import type { TaskRecord } from "../../../wire/gen/mesarch/v1/registry.ts";
import { TaskState, TaskStatus_Reason as Reason } from "../../../wire/gen/mesos/v1/mesos.ts";
import { isTerminal } from "../../model/task-state.ts";
import { isFrameworkRemoved, isToBeKilled } from "../../registry/task-view.ts";
import * as allocation from "../offers/allocation.ts";
import { inSteps } from "../state/in-steps.ts";
import type { AgentStream, MasterState } from "../state/state.ts";
import type { Input, SessionId } from "../step/input.ts";
import type { Tx } from "../step/tx.ts";
import { end, KILLED_BEFORE_START } from "./ended-by-master.ts";
import * as history from "./history.ts";
import { markRest } from "./kill.ts";
import { alarm, freeUnaccounted, heardOnConfirmed } from "./updates.ts";

/** The cost of one task, in items of a step. */
const TASK_COST = 5;

export function received(state: MasterState, tx: Tx, { session, launchIds }: Extract<Input, { kind: "agentForgot" }>): void {
  const stream = heardOnConfirmed(state, session, tx.now);
  if (stream === undefined) return;
  // If the stream ends between two steps, the agent is asked for its list when it returns (9.2).
  inSteps(state, tx, launchIds, (next, launchId) => forget(state, next, stream, launchId), TASK_COST);
}

/** The store accepts writes again. */
export function applyDeferred(state: MasterState, tx: Tx): void {
  const { forgotten } = state.updateBacklog;
  const entries = [...forgotten];
  forgotten.clear();
  const repeat = (next: Tx, [launchId, session]: [string, SessionId]): void => {
    const stream = state.agents.open.get(session);
    if (stream !== undefined) forget(state, next, stream, launchId);
  };
  inSteps(state, tx, entries, repeat, TASK_COST);
}

function forget(state: MasterState, tx: Tx, { agentId, phase, session }: AgentStream, launchId: string): void {
  if (phase !== "confirmed" || !state.agents.open.has(session)) return;
  freeUnaccounted(state, tx, agentId, launchId);
  const row = state.tables.tasks.get(launchId);
  if (row === undefined || row.agentId !== agentId || row.settled) return;
  if (state.readOnly !== "") return void state.updateBacklog.forgotten.set(launchId, session);

  if (row.latestState === TaskState.TASK_STAGING && isToBeKilled(state.tables, row)) {
    markRest(state, tx, row);
    end(state, tx, row, KILLED_BEFORE_START);
  } else if (isTerminal(row.state) || isFrameworkRemoved(state.tables, row.frameworkId)) {
    if (!isTerminal(row.latestState)) allocation.taskFreed(state, tx, row);
    history.retire(state, tx, row);
  } else {
    endUnreported(state, tx, row);
  }
}

function endUnreported(state: MasterState, tx: Tx, row: TaskRecord): void {
  const hasEnded = isTerminal(row.latestState);
  const isAdopted = row.seq === 0;
  // A restore may have lost the record of an end that was sent, and that the framework has acknowledged only now (13.2).
  const mayHaveBeenSent = row.generation < state.epoch.generation || (isAdopted && hasEnded);
  if (!mayHaveBeenSent) alarm(tx, row, `agent ${row.agentId} has forgotten launch ${row.launchId} before its framework was told how it ended`);
  end(state, tx, row, {
    state: hasEnded ? (row.latestState as TaskState) : TaskState.TASK_GONE,
    reason: Reason.REASON_TASK_UNKNOWN,
    message: "The task is unknown to its agent",
  });
}
