/** Carries the mounts for an image's `VOLUME`s from one version of a service to the next. */
import { needsRestart } from "../../definitions/difference.ts";
import { inheritImageVolumes, keptImagePaths } from "../../definitions/image-volumes.ts";
import type { ChangeOptions } from "../../views.ts";
import { currentVersion, isRemoving, type State } from "../state.ts";
import type { Edit } from "./proposal.ts";

/** A rollback to a version without the mounts keeps them too, unless no volume exists yet. It then needs a run version of its own. */
export function withInheritedMounts(state: State, edit: Edit, { withoutImageVolumes }: ChangeOptions): Edit {
  if (edit.app === undefined) return edit;
  const given = withoutImageVolumes?.has(edit.id) === true ? { ...edit.app, imageVolumes: undefined, durability: undefined } : edit.app;
  const service = state.services.get(edit.id);
  const isEarlyRollback = edit.isRollback === true && service?.volumes.size === 0 && given.volumesFrom === undefined;
  if (service === undefined || isRemoving(service) || isEarlyRollback) return { ...edit, app: given };
  const current = currentVersion(service).app;
  const wouldUnmount = edit.isRollback === true && given.imageVolumes === false && keptImagePaths(current).length > 0;
  const app = inheritImageVolumes(wouldUnmount ? { ...given, imageVolumes: undefined } : given, current);
  const isOtherRun = app !== given && edit.runVersion !== undefined && edit.runVersion !== "new" && needsRestart(given, app);
  return { ...edit, app, ...(isOtherRun && { runVersion: "new" }) };
}
