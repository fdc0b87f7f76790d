/** Shows the instances that a restore of etcd has left without records. */
import { TaskState } from "../../../../sdk/index.ts";
import type { Notice, OrphanView } from "../../views.ts";
import { undecidedOrphans } from "../instances/orphan-replacement.ts";
import { isServing, isStillHeld, orphansOf, withTraffic } from "../instances/orphan-traffic.ts";
import { isAbandoned } from "../instances/orphans.ts";
import type { State } from "../state.ts";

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
    ? "The service's definition lacks their number or their routes, so they stay until you apply or scale it, or run mesarch service accept-restore"
    : "They stop when their replacements are ready";
  const message = `instances that the restored backup lacks still serve, possibly with a newer version. ${outlook}`;
  return [{ code: "orphans", message, indexes: [...new Set(serving.flatMap(({ record }) => record.launch?.index ?? []))].sort((a, b) => a - b) }];
}
