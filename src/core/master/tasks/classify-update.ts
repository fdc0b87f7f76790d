/**
 * What does the leader do with a status update (7.2)? An agent numbers the updates of each task, and repeats the oldest one until it is
 * acknowledged. The task's *row* in the registry has the number of the last update that was committed:
 *
 *   the agent has   2 RUNNING, 3 FINISHED      it sends update 2, and adds that its latest state is FINISHED
 *   the row has     1 STARTING                 so update 2 is news
 *
 * An update is *newer* if its number is above the row's. It has a *later end* if it has the row's number, and is the first to add a
 * terminal latest state. The first case that applies decides:
 *
 *   the update                                           kind            the leader
 *   has no row: the task is in the history, or unknown   noRow           acknowledges it
 *   comes from another agent than the row's              wrongAgent      raises an alert
 *   has a uuid of more than 16 bytes                     invalidUuid     raises an alert
 *   concerns a task that a master has ended (7.4)        endedByMaster   acknowledges it
 *   is newer, but its state cannot follow the row's      illegalStep     raises an alert, and acknowledges it
 *   is not newer, and has no later end                   repeat          forwards it without a write
 *   needs a write, and the store is full (3.5)           storeFull       requests it again later
 *   is newer                                             news            commits it, and then forwards it
 *   has a later end                                      laterEnd        commits that end, which frees the resources, and then forwards it
 */
import type { TaskUpdate } from "../../../wire/gen/mesarch/v1/agents.ts";
import type { TaskRecord } from "../../../wire/gen/mesarch/v1/registry.ts";
import type { TaskState } from "../../../wire/gen/mesos/v1/mesos.ts";
import { isTerminal, mayFollow } from "../../model/task-state.ts";

export type UpdateKind = "noRow" | "wrongAgent" | "invalidUuid" | "endedByMaster" | "illegalStep" | "repeat" | "storeFull" | "news" | "laterEnd";

export type RowFacts = Pick<TaskRecord, "agentId" | "seq" | "state" | "latestState" | "settled">;

const UUID_BYTES = 16;

/** The update must have a status with a state. `senderId` is the agent that has sent it. */
export function classifyUpdate(row: RowFacts | undefined, update: TaskUpdate, senderId: string, isStoreFull: boolean): UpdateKind {
  const { state, uuid } = update.status!;
  if (row === undefined) return "noRow";
  if (row.agentId !== senderId) return "wrongAgent";
  if (uuid !== undefined && uuid.length > UUID_BYTES) return "invalidUuid";
  if (row.settled) return "endedByMaster";

  const isNewer = update.seq > row.seq;
  if (isNewer && !mayFollow(row.state as TaskState, state!, "agent", "agent")) return "illegalStep";
  if (!isNewer && !hasLaterEnd(row, update)) return "repeat";
  if (isStoreFull) return "storeFull";
  return isNewer ? "news" : "laterEnd";
}

function hasLaterEnd(row: RowFacts, update: TaskUpdate): boolean {
  return update.seq === row.seq && isTerminal(update.latestState) && !isTerminal(row.latestState);
}
