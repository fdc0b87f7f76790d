/** The API's view of how full a volume is. */
import { formatBytes } from "../../util/base/units.ts";

const MEBIBYTE = 1024 * 1024;
const FILLING_SHARE = 0.9;

export interface VolumeUsageView {
  readonly index: number;
  readonly host: string;
  readonly containerPath: string;
  /** In MiB. */
  readonly size: number;
  /** The disk space of its files at the last measurement, without snapshots. */
  readonly usedBytes: number;
  /** It has the default size, and only the disks of its hosts limit it. */
  readonly grows: boolean;
  /** Its host lets writes fail, or stops the instance, at some point beyond its size. */
  readonly isLimited: boolean;
  /** Its host's disk has no room to allocate its image, so other files can take its space. */
  readonly isUnreserved?: true;
}

export function shareUsed({ usedBytes, size }: Pick<VolumeUsageView, "usedBytes" | "size">): number {
  return usedBytes / (size * MEBIBYTE);
}

/** Rounded up to MiB, the unit of sizes in definitions. */
export function mebibytesText(bytes: number): string {
  return formatBytes(Math.max(1, Math.ceil(bytes / MEBIBYTE)) * MEBIBYTE);
}

/** For example, "300MiB of 1GiB (29 %)". */
export function usageText(usage: Pick<VolumeUsageView, "usedBytes" | "size">): string {
  return `${mebibytesText(usage.usedBytes)} of ${mebibytesText(usage.size * MEBIBYTE)} (${Math.floor(100 * shareUsed(usage))} %)`;
}

/** A size in MiB that leaves the files as much room again. */
function ampleSize({ usedBytes }: Pick<VolumeUsageView, "usedBytes">): number {
  return Math.ceil((2 * usedBytes) / MEBIBYTE);
}

/** Returns undefined while the volume has enough room. */
export function fillingVolume(serviceId: string, usage: VolumeUsageView): { readonly cause: string; readonly remedy: string } | undefined {
  const { index, host, containerPath, grows, isLimited } = usage;
  if (grows || shareUsed(usage) < FILLING_SHARE) return undefined;
  const effect = isLimited ? "Writes can fail beyond its size" : "No disk space is reserved beyond its size";
  return {
    cause: `the volume ${containerPath} of ${serviceId} (instance ${index} on ${host}) holds ${usageText(usage)}. ${effect}`,
    remedy: `Delete files, or apply the service with a larger size, such as ${ampleSize(usage)} MiB.`,
  };
}
