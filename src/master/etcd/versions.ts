/** Which releases of etcd will do. */

/** By minor version. Before these a full store refuses even what only deletes, so nobody can lead on it (2.4, 2.6). */
const FIRST_PATCHES: ReadonlyMap<number, number> = new Map([
  [4, 20],
  [5, 7],
]);
const FIRST_MINOR = Math.min(...FIRST_PATCHES.keys());

/** For people who have to install one. */
export const NEEDED_VERSIONS = `${[...FIRST_PATCHES].map(([minor, patch]) => `3.${minor}.${patch} or newer of 3.${minor}`).join(", ")}, or 3.${Math.max(...FIRST_PATCHES.keys()) + 1} or newer`;

/** False for a version that is not understood: nobody is turned away for that. */
export function isTooOld(version: string): boolean {
  const [major, minor, patch] = (/^(\d+)\.(\d+)\.(\d+)/.exec(version) ?? []).slice(1).map(Number);
  if (major === undefined || minor === undefined || patch === undefined) return false;
  if (major !== 3) return major < 3;
  return minor < FIRST_MINOR || patch < (FIRST_PATCHES.get(minor) ?? 0);
}

/** By minor version. Before these, a member can be corrupted if it receives a snapshot while it is being defragmented. */
const SAFE_DEFRAGMENTATION_PATCHES: ReadonlyMap<number, number> = new Map([
  [4, 38],
  [5, 23],
  [6, 5],
]);

export const SAFE_DEFRAGMENTATION_VERSIONS: string = Array.from(SAFE_DEFRAGMENTATION_PATCHES, ([minor, patch]) => `3.${minor}.${patch}`).join(", ");

export function hasUnsafeDefragmentation(version: string): boolean {
  const [, minor, patch] = /^3\.(\d+)\.(\d+)/.exec(version) ?? [];
  return Number(patch) < (SAFE_DEFRAGMENTATION_PATCHES.get(Number(minor)) ?? 0);
}
