/** Checks and describes what a change of definitions does to persistent volumes. */
import { MesarchError, type Owner } from "../../../../sdk/index.ts";
import { sameContent } from "../../../../util/base/same-content.ts";
import { type App, persistentVolumes, roleOf } from "../../definitions/app.ts";
import { addedVolumeOf, keptImagePaths, storedNamesOf, unmountedImagePaths } from "../../definitions/image-volumes.ts";
import type { ServiceChange, VolumeView } from "../../views.ts";
import { currentVersion, isRemoving, type Service, type State } from "../state.ts";
import { persistenceId } from "./volume-resources.ts";
import type { VolumeHolder } from "./volume-state.ts";

/** Throws "invalid" unless the service's volumes can serve the new definition. A rollback leaves them as large as they have grown. */
export function checkStorageChange(service: Service, after: App, isRollback: boolean): void {
  checkVolumesFit(service, currentVersion(service).app, after, isRollback);
}

/** `before` is the definition that has used the volumes last. */
export function checkVolumesFit({ volumes }: VolumeHolder, before: App, after: App, isRollback: boolean): void {
  if (volumes.size === 0) return;
  const startAgain = `To start with empty volumes, copy out the data that you need, run mesarch service remove ${after.id}, and apply the change with --start-empty.`;
  if (addedVolumeOf(before) !== undefined && !hasSameStorage(before, after)) {
    const kept = `${after.id} keeps its image's volume ${keptImagePaths(before).join(", ")} in a persistent volume`;
    throw new MesarchError("invalid", `${kept}, so it cannot change its role, run on every host, get a separate volume, or give this one up`, {
      remedy: startAgain,
    });
  }
  if (!hasSameStorage(before, after)) {
    throw new MesarchError(
      "invalid",
      `${after.id} has persistent volumes, so its role, the size of a mount disk, and the names and types of these volumes cannot change`,
      { remedy: `Define a new service and copy the data. ${startAgain}` },
    );
  }
  if (isRollback) return;
  const unmounted = unmountedImagePaths(before, after);
  if (unmounted.length > 0) {
    throw new MesarchError("invalid", `${after.id} keeps its image's volume ${unmounted.join(", ")}, and this change would unmount that data`, {
      remedy: "Do not set imageVolumes to false, or mount something else there, such as a tmpfs.",
    });
  }
  const [dropped] = storedNamesOf(before).difference(storedNamesOf(after));
  if (dropped !== undefined) {
    throw new MesarchError("invalid", `${after.id} has data in the volume ${dropped}, and this change would leave that data behind`, {
      remedy: `Keep the name and the mount of that volume. ${startAgain}`,
    });
  }
  for (const [position, { containerPath, persistent }] of persistentVolumes(after).entries()) {
    const largest = Math.max(...volumes.values().map(({ disks }) => disks[position]!.size));
    if (persistent.size >= Math.min(largest, persistentVolumes(before)[position]!.persistent.size)) continue;
    throw new MesarchError("invalid", `the volume ${containerPath} of ${after.id} has ${largest} MiB, and cannot shrink`, {
      remedy: `Set its size to ${largest} or more, or define a new service and copy the data.`,
    });
  }
}

export function hasSameStorage(a: App, b: App): boolean {
  return sameContent(fixedPartOf(a), fixedPartOf(b));
}

function fixedPartOf(app: App): unknown {
  const volumes = persistentVolumes(app).map(({ containerPath, persistent }) => [
    containerPath,
    persistent.type === "mount" ? persistent : persistent.type,
  ]);
  return [roleOf(app), volumes];
}

/** Ordered by index. */
export function volumesOf({ volumes }: VolumeHolder): VolumeView[] {
  const records = [...volumes.values()].sort((a, b) => a.index - b.index);
  return records.flatMap((record) => {
    const { index, host, role } = record;
    return record.disks.map(({ containerPath, size, source }, position) => ({
      index,
      host,
      containerPath,
      size,
      persistenceId: persistenceId(record, position),
      role,
      source,
    }));
  });
}

/** For the services that were asked to start empty or from a backup. */
export function keptVolumeWarnings(state: State, changes: readonly ServiceChange[], creator: Owner | undefined): string[] {
  const recreated = changes.filter(({ id, after }) => {
    const service = state.services.get(id);
    const isNew = after !== undefined && (service === undefined || isRemoving(service));
    return (
      isNew &&
      state.volumes.removalsById
        .get(id)
        .values()
        .some(({ record }) => record.owner.principal === creator?.principal)
    );
  });
  return recreated.slice(0, 50).map(({ id }) => `${id} starts without the data that is kept from its removal; see mesarch data kept`);
}
