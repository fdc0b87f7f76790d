/**
 * Finds the persistent volumes without a chosen size. A definition does not record that, and a new field would restart every stored
 * service at its next change. So a generated volume counts if it has exactly the default size, or has a part that does.
 */
import { DEFAULT_VOLUME_MIB, isGeneratedVolume } from "../../../core/model/volumes/default-volumes.ts";
import { type App, persistentVolumes } from "./app.ts";
import { addedVolumeOf } from "./image-volumes.ts";

/** Lists the Compose volumes that are parts of a service's persistent volumes. */
export const VOLUMES_LABEL = "compose.volumes";

export interface StoredVolume {
  /** In MiB. */
  readonly size: number;
  /** The fingerprint of the local files with which it started. */
  readonly content?: string | undefined;
  /** Set if the size is above the default only because those files were large. */
  readonly isEstimated?: true | undefined;
}

/** The entries of the label, by their keys. A key is a path that starts with a persistent volume, or is inside the first one. */
export function listedVolumesOf(app: App | undefined): Map<string, StoredVolume> {
  try {
    const entries = Object.entries(JSON.parse(app?.labels[VOLUMES_LABEL] ?? "{}") as Record<string, StoredVolume>);
    return new Map(entries.filter(([, { size }]) => Number.isInteger(size)));
  } catch {
    return new Map();
  }
}

/** Returns their container paths. */
export function defaultSizedVolumes(app: App): Set<string> {
  const volumes = persistentVolumes(app);
  const names = volumes.map(({ containerPath }) => containerPath);
  const parts = Map.groupBy(listedVolumesOf(app), ([key]) => names.find((name) => key.startsWith(`${name}/`)) ?? names[0]);
  const found = volumes.filter((volume) => {
    const { containerPath, persistent } = volume;
    if (persistent.type === "mount" || !isGeneratedVolume(containerPath)) return false;
    const listed = parts.get(containerPath)?.map(([, part]) => part) ?? [];
    const ownSize = listed.reduce((rest, { size }) => rest - size, persistent.size);
    // The added volume has the sum of the named volumes that were moved into it.
    const isSum = volume === addedVolumeOf(app) && (app.imageVolumes || {}).size === undefined && ownSize % DEFAULT_VOLUME_MIB === 0;
    return isSum || ownSize === DEFAULT_VOLUME_MIB || listed.some(({ size, isEstimated }) => size === DEFAULT_VOLUME_MIB || isEstimated === true);
  });
  return new Set(found.map(({ containerPath }) => containerPath));
}
