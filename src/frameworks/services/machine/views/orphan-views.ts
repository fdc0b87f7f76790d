/** Shows the instances that a restore of etcd has left without records. */
import { TaskState } from "../../../../sdk/index.ts";
import type { Notice, OrphanView } from "../../views.ts";
import { undecidedOrphans } from "../tasks/orphan-replacement.ts";
import { isServing, isStillHeld, orphansOf, withTraffic } from "../instances/orphan-traffic.ts";
import { isAbandoned } from "../instances/orphans.ts";
import { isRemoving, type Service, type State } from "../state.ts";
import { isUndecided } from "../volumes/inventory/stage.ts";
import { isLookingUp } from "../volumes/inventory/unrecorded-writers.ts";
import { awaitedOrphans } from "../volumes/orphan-volumes.ts";

export function orphanViews(state: State, serviceId: string): OrphanView[] {
  const orphans = orphansOf(state, serviceId);
  const listed = new Set(withTraffic(state, serviceId, orphans));
  return orphans.flatMap((orphan) => {
    const { record, status, addresses } = orphan;
    if (record.launch === undefined || isStillHeld(orphan) || status.state !== TaskState.TASK_RUNNING) return [];
    const { owner, index, host, mode, ports } = record.launch;
    return [{ owner, index, host, mode, ports, addresses, isReady: listed.has(orphan) }];
  });
}

export function orphanNotices(state: State, serviceId: string): Notice[] {
  const serving = orphansOf(state, serviceId).filter((orphan) => isServing(orphan) && !isAbandoned(state, orphan));
  if (serving.length === 0) return [];
  const undecided = new Set(undecidedOrphans(state, serviceId));
  const outlook = serving.some((orphan) => undecided.has(orphan))
    ? "The service's definition lacks their number or their routes, so they stay until you apply or scale it, or run mesarch snapshot accept"
    : "They stop when their replacements are ready";
  const message = `instances that the restored backup lacks still serve, possibly with a newer version. ${outlook}`;
  return [{ code: "orphans", message, indexes: [...new Set(serving.flatMap(({ record }) => record.launch?.index ?? []))].sort((a, b) => a - b) }];
}

/** The wait has no time limit, because only a user may give up data. */
export function lookupNotices(state: State, service: Service): Notice[] {
  const awaited = awaitedOrphans(state, service);
  if (awaited[0] === undefined || isRemoving(service)) return [];
  const delaysChoice = isLookingUp(state, service.record.id);
  const indexes = service.record.indexes.filter((index) => !service.volumes.has(index) || (delaysChoice && isUndecided(state, service, index)));
  if (indexes.length === 0) return [];
  const isRecorded = indexes.some((index) => service.volumes.has(index));
  const cause = `no volume is ${isRecorded ? "chosen" : "created"} until the masters describe the earlier instance ${awaited[0].record.taskId}, which may have data that the restored backup lacks`;
  const outcome = isRecorded ? "continue without its data" : "start with empty volumes";
  // Accepting the restore does not stop an orphan before its lookup has failed.
  const remedy = awaited.some((orphan) => state.orphans.undescribed.has(orphan))
    ? ""
    : `. The lookup has failed, and is being repeated. To give up that instance and ${outcome}, an admin can run mesarch snapshot accept`;
  return [{ code: "orphan_lookup", message: cause + remedy, indexes }];
}
