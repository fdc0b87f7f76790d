/** When a host's disk counts as filling or full, and how that is described. */
import type { DiskUse } from "../../../wire/gen/mesarch/v1/overview.ts";

export type DiskSpace = Pick<DiskUse, "path" | "freeBytes" | "usedPercent" | "inodesPercent">;

const FILLING_PERCENT = 90;
const FULL_PERCENT = 99;
/** The last tenth of a large disk is still a lot of room. */
const AMPLE_BYTES = { filling: 64 * 1024 ** 3, full: 1024 ** 3 };
/** On a full disk, the agent releases its reserve so that up to 128 MiB stay free. */
const FULL_BYTES = 160 * 1024 ** 2;
const MAX_REPORTED = 8;
const MAX_PATH_LENGTH = 200;

export function fullnessOf({ usedPercent, inodesPercent }: DiskSpace): number {
  return Math.max(usedPercent, inodesPercent);
}

export function isFilling(disk: DiskSpace): boolean {
  return isUsed(disk, FILLING_PERCENT, AMPLE_BYTES.filling);
}

/** Writes fail now, or will very soon. */
export function isFull(disk: DiskSpace): boolean {
  return isUsed(disk, FULL_PERCENT, AMPLE_BYTES.full) || (isFilling(disk) && disk.freeBytes < FULL_BYTES);
}

function isUsed({ usedPercent, inodesPercent, freeBytes }: DiskSpace, percent: number, ampleBytes: number): boolean {
  return inodesPercent >= percent || (usedPercent >= percent && freeBytes < ampleBytes);
}

/** Selects what a daemon reports to the leader. The size of the result is bounded, so the receiver applies it too. */
export function fillingDisks(disks: readonly DiskSpace[]): DiskSpace[] {
  return disks
    .filter(isFilling)
    .slice(0, MAX_REPORTED)
    .map(({ path, freeBytes, usedPercent, inodesPercent }) => ({ path: path.slice(0, MAX_PATH_LENGTH), freeBytes, usedPercent, inodesPercent }));
}

/** Such as "the disk /var on h1 is 98 % full, with 160 MiB free". */
export function describeDisk({ path, freeBytes, usedPercent, inodesPercent }: DiskSpace, host: string): string {
  const disk = `the disk ${path} on ${host}`;
  if (inodesPercent > usedPercent) return `${disk} is ${inodesPercent} % full by its number of files (inodes)`;
  const free = freeBytes < 1024 ** 3 ? `${Math.floor(freeBytes / 1024 ** 2)} MiB` : `${(freeBytes / 1024 ** 3).toFixed(1)} GiB`;
  return `${disk} is ${usedPercent} % full, with ${free} free`;
}
