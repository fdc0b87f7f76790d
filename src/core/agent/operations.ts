/** Receives offer operations, and orders their changes on disk: journal first, then the disk, then the report to the leader (15.4). */
import type { Launch } from "../../wire/gen/mesarch/v1/agents.ts";
import type { OperationFinished, OperationRecord } from "../../wire/gen/mesarch/v1/operations.ts";
import { volumeKey, type VolumeSpec, volumeSpecOf } from "../model/volumes/volume-spec.ts";
import type { AgentState, Leader } from "./state.ts";
import type { Step } from "./step.ts";

/** A repeated operation is not applied again: the agent only repeats that it has finished. */
export function receiveOperation(state: AgentState, step: Step, operation: OperationRecord): void {
  const { reservations } = state;
  const { uuid, version } = operation;
  if (version <= reservations.version) {
    if (!reservations.unfinished.has(uuid)) reportFinished(state, step, { uuid, warning: reservations.warningOf(uuid) });
    return;
  }
  // The leader sends it again, after those before it.
  if (state.storage === "stalled" || version > reservations.version + 1) return;
  const error = reservations.errorOf(operation);
  if (error !== undefined) return step.alarm(`operation/${uuid}`, `operation ${uuid} does not match the journal, and is ignored: ${error}`);
  step.journal({ $case: "operation", value: operation });
  if (!reservations.unfinished.has(uuid)) reportFinished(state, step, { uuid, warning: "" });
}

/** The changes on disk are durable. */
export function volumesChanged(state: AgentState, step: Step, finished: OperationFinished): void {
  if (!state.reservations.unfinished.has(finished.uuid)) return;
  step.journal({ $case: "operationFinished", value: finished });
  reportFinished(state, step, finished);
}

/**
 * Called at the end of each step. Operations on one disk run one at a time, and an output is released only after the records before
 * it are durable. So a DESTROY is never repeated after the next volume on that disk was created.
 */
export function startVolumeChanges(state: AgentState, step: Step): void {
  if (state.reservations.unfinished.size === 0) return;
  const busyDisks = new Set<string>();
  for (const [uuid, work] of state.reservations.unfinished) {
    const isNext = !work.disks.some((disk) => busyDisks.has(disk));
    for (const disk of work.disks) busyDisks.add(disk);
    if (work.isStarted || !isNext || isInUse(state, work.changes.destroy)) continue;
    work.isStarted = true;
    step.output({ kind: "changeVolumes", uuid, ...work.changes });
  }
}

/** A launch waits for the operations that were committed before it, for the changes to its volumes, and for its executor. */
export function mustWait({ reservations }: AgentState, { waitingLaunches }: Leader, { reservationsVersion = 0, runId, task }: Launch): boolean {
  if (reservationsVersion > reservations.version || (runId !== undefined && waitingLaunches.has(runId))) return true;
  if (reservations.unfinished.size === 0) return false;
  return (task?.resources ?? []).flatMap((resource) => volumeSpecOf(resource) ?? []).some((volume) => reservations.isChanging(volume));
}

/** Whether a task or executor that has not ended has one of the volumes. */
export function isInUse({ tasks }: AgentState, volumes: readonly VolumeSpec[]): boolean {
  if (volumes.length === 0) return false;
  const keys = new Set(volumes.map(volumeKey));
  return tasks.values().some(({ ended, resources, accepted }) => {
    if (ended || !resources.hasTraits) return false;
    return (accepted.task?.resources ?? []).flatMap((resource) => volumeSpecOf(resource) ?? []).some((volume) => keys.has(volumeKey(volume)));
  });
}

/** Without a session this is lost. The next leader sends the operation again and gets the same reply. */
function reportFinished({ leader }: AgentState, step: Step, value: OperationFinished): void {
  if (leader?.confirmed === true) step.say(leader.link, leader.session, { $case: "operationFinished", value });
}
