/** The defaults with which `apply` keeps a service's data. Marathon's API has none of them, and a stored version gets them at its next `apply`. */
import { FACT_LIMITS } from "../../../../core/model/images/image-facts.ts";
import { MesarchError } from "../../../../sdk/index.ts";
import { type App, isStateful } from "../../definitions/app.ts";
import { hostPathsOf } from "../../definitions/host-paths.ts";
import { canHaveMounts, unmountedPaths, wantsImageVolumes } from "../../definitions/image-volumes.ts";
import type { ChangeOptions } from "../../views.ts";
import { currentVersion, isRemoving, type Service, type State } from "../state.ts";
import type { Edit, Proposed } from "./proposal.ts";

/** A service that waits for its host paths gets the default policy in a rollback to a version without one. */
export function withDataDefaults(state: State, given: Edit, { chosenImageVolumes }: ChangeOptions): Edit {
  const isImplied = typeof given.file?.imageVolumes === "object" && chosenImageVolumes?.has(given.id) === false;
  const edit = isImplied ? { ...given, file: { ...given.file!, imageVolumes: undefined } } : given;
  const { app, file, isRollback } = edit;
  if (app === undefined) return edit;
  const service = state.services.get(edit.id);
  const policy = service && currentVersion(service).app.hostPathPolicy;
  const hasWaited = isRollback === true && (policy === "auto" || policy === "wait");
  const getsAuto = (file !== undefined || hasWaited) && app.hostPathPolicy === undefined && hostPathsOf(app).data.length > 0;
  const getsVolumes = file !== undefined && app.imageVolumes === undefined && canHaveMounts(app);
  if (!getsAuto && !getsVolumes) return edit;
  return { ...edit, app: { ...app, ...(getsAuto && { hostPathPolicy: "auto" }), ...(getsVolumes && { imageVolumes: {} }) } };
}

/** The default of `imageVolumes` acts only on a new instance, so it alone must not make an unchanged file a change. */
export function hasIdleDefault({ edit: { file }, action, before, after }: Proposed): boolean {
  const isDefault = file !== undefined && file.imageVolumes === undefined && after?.imageVolumes !== undefined;
  // Copies and backups need a volume, so they depend on the field.
  if (after?.durability !== undefined && !isStateful(after)) return false;
  return isDefault && before !== undefined && before.imageVolumes === undefined && action !== "restart";
}

/** Throws "invalid" if a file would delete the data that instances have in a `VOLUME` of their image, unless the file sets a policy for it. */
export function checkImageData(state: State, { id, edit: { file }, action, after }: Proposed): void {
  if (file === undefined || action !== "restart" || file.imageVolumes === false) return;
  const service = state.services.get(id)!;
  const paths = isRemoving(service) ? [] : unkeptPathsOf(service);
  if (paths.length === 0) return;
  const canKeep = keepsFromNowOn(after!, paths);
  if (canKeep && file.imageVolumes !== undefined) return;
  const keep = canKeep
    ? "set imageVolumes: true, which keeps the data from then on"
    : "mount a persistent volume there and set imageVolumes: true. Without such a mount, this service cannot keep it";
  throw new MesarchError("invalid", `this update of ${id} would delete the data in its image's volume ${paths.join(", ")}`, {
    remedy: `If that data is disposable, set imageVolumes: false. Otherwise copy it out with mesarch service cp, and ${keep}.`,
  });
}

function unkeptPathsOf({ instances }: Service): string[] {
  const live = instances.values().filter(({ record }) => record.startedAt !== undefined && record.stopReason === undefined);
  return [...new Set(live.flatMap(({ record }) => record.image?.volumes ?? []))].slice(0, FACT_LIMITS.entries);
}

function keepsFromNowOn(app: App, paths: readonly string[]): boolean {
  return (wantsImageVolumes(app) && app.instances <= 1) || unmountedPaths(app, paths).length === 0;
}
