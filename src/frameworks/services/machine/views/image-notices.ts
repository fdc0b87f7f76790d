/** Explains what happens to the data in the `VOLUME`s of a service's image, and warns of uploaded images that are at risk. */
import { FACT_LIMITS } from "../../../../core/model/images/image-facts.ts";
import type { LeftOutEdits } from "../../../../core/model/containers/local-mounts.ts";
import { TaskState } from "../../../../sdk/index.ts";
import { addedVolumeOf, keptImagePaths, wantsImageVolumes } from "../../definitions/image-volumes.ts";
import type { Notice, ServiceChange } from "../../views.ts";
import type { Instance } from "../instances/instance-state.ts";
import { currentVersion, isDeploying, type Service, type State } from "../state.ts";

const MAX_WARNINGS = 50;
const MOUNT_IT = "Mount a named or persistent volume there, or set imageVolumes to false if the data is disposable";

export function uploadNotices({ settings }: State, service: Service): Notice[] {
  const message = settings.imageWarning?.(service.record.owner.principal, currentVersion(service).app);
  return message === undefined ? [] : [{ code: "image_at_risk", message, indexes: [] }];
}

export function imageNotices(service: Service, running: readonly Instance[]): Notice[] {
  const { app } = currentVersion(service);
  const notices = waitNotices(service);
  const losing = app.imageVolumes === false ? [] : running.filter(({ record }) => (record.image?.volumes.length ?? 0) > 0);
  if (losing.length > 0) {
    const isKeptLater = wantsImageVolumes(app) && service.record.indexes.length === 1;
    const remedy = isKeptLater ? "Copy it out before the next update or restart, after which it is kept" : MOUNT_IT;
    const message = `the data in the image's volume ${pathsOf(losing)} is deleted when the instance is replaced. ${remedy}`;
    notices.push({ code: "image_volume", message, indexes: [...new Set(losing.map(({ record }) => record.index))] });
  }
  // `apply` names the edits itself. A rollback does not, and leaves the newer files in place.
  const outdated = isDeploying(service) ? [] : (leftOutEditsOf(service) ?? []).map(({ target }) => target);
  if (outdated.length > 0) {
    const message = `the files in ${outdated.join(", ")} are not those of this version. Apply its file again to see why, and how to send them`;
    notices.push({ code: "edits_left_out", message, indexes: [] });
  }
  const added = isDeploying(service) ? addedVolumeOf(app) : undefined;
  const paths = added === undefined ? [] : keptImagePaths(app);
  if (paths.length > 0) {
    const message = `the image's volume ${paths.join(", ")} is kept in a persistent volume of ${added!.persistent.size} MiB, which ties the service to its host (imageVolumes)`;
    notices.push({ code: "image_volume_kept", message, indexes: service.record.indexes });
  }
  return notices;
}

/** Returns undefined unless the current version has running instances, and the agents of all have reported this. */
export function leftOutEditsOf(service: Service): LeftOutEdits[] | undefined {
  const { runVersion } = currentVersion(service);
  let byTarget: Map<string, LeftOutEdits> | undefined;
  for (const { record } of service.instances.values()) {
    if (record.runVersion !== runVersion || record.startedAt === undefined) continue;
    if (record.image?.leftOutEdits === undefined) return undefined;
    byTarget ??= new Map();
    for (const edits of record.image.leftOutEdits) byTarget.set(edits.target, edits);
  }
  return byTarget && [...byTarget.values()];
}

/** Warns of the data that a change deletes, also in a dry run. */
export function imageVolumeWarnings(state: State, changes: readonly ServiceChange[]): string[] {
  const warnings = changes.flatMap(({ id, action, after }) => {
    if (action !== "restart" || after!.imageVolumes === false) return [];
    const started = [...state.services.get(id)!.instances.values()].filter(({ record }) => record.startedAt !== undefined);
    const paths = pathsOf(started);
    if (paths !== "") return [`this update of ${id} deletes the data in its image's volume ${paths}`];
    const isUnknown = after!.imageVolumes !== undefined && started.some(({ record }) => record.image === undefined);
    return isUnknown ? [`if the image of ${id} has a VOLUME, this update may delete its data. Upgrade the agents, which then report it`] : [];
  });
  return warnings.slice(0, MAX_WARNINGS);
}

/** An agent sends TASK_STARTING if a pull waits for others (6.14), and otherwise only for an instance whose volumes have snapshots. */
function waitNotices({ instances, volumes }: Service): Notice[] {
  const waiting = [...instances.values()].filter(
    ({ phase, status, record }) => phase === "staging" && status?.state === TaskState.TASK_STARTING && volumes.get(record.index)?.set === undefined,
  );
  const message = waiting[0]?.status?.message;
  return message ? [{ code: "image_waiting", message, indexes: [...new Set(waiting.map(({ record }) => record.index))] }] : [];
}

/** The instances of a service have the same paths, except during an update or if a tag has moved. */
function pathsOf(instances: readonly Instance[]): string {
  return [...new Set(instances.flatMap(({ record }) => record.image?.volumes ?? []))].slice(0, FACT_LIMITS.entries).join(", ");
}
