/** An agent's report of its failed disks (8.17). */
import type { DiskReport } from "../../../wire/gen/mesarch/v1/agents.ts";
import { limits } from "../bounds/limits.ts";
import type { ResourceEntry } from "../resources/resource-entries.ts";

/** In place of a root: the volumes of the ROOT disk, whose directory may be a mount of its own. */
export const ROOT_VOLUMES = "";

const MAX_TEXT_LENGTH = 100;

export function boundedDisks({ volumeDisks, failingLaunchIds, killedLaunchIds }: DiskReport): DiskReport {
  return {
    volumeDisks: volumeDisks.slice(0, limits.failedDisks).map(({ root, directory, failure }) => ({
      root: root.slice(0, limits.failedDiskPathLength),
      directory: directory.slice(0, limits.failedDiskPathLength),
      failure: failure.slice(0, MAX_TEXT_LENGTH),
    })),
    failingLaunchIds: boundedIds(failingLaunchIds),
    killedLaunchIds: boundedIds(killedLaunchIds),
  };
}

function boundedIds(launchIds: readonly string[]): string[] {
  return launchIds.slice(0, limits.failingTasks).map((id) => id.slice(0, MAX_TEXT_LENGTH));
}

export function failedRootsOf(report: DiskReport | undefined): string[] {
  return report?.volumeDisks.map(({ root }) => root) ?? [];
}

/** Whether the resource is space or a volume on one of these disks. Plain space of the ROOT disk never is, because sandboxes use it too. */
export function isOnDisks({ traits }: ResourceEntry, roots: readonly string[]): boolean {
  return (traits?.source ?? traits?.volume) !== undefined && roots.includes(traits?.source?.root ?? ROOT_VOLUMES);
}
