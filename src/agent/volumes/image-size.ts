/**
 * Decides how large the image of a set is, and how much of it is allocated on the host's disk (21.11).
 *
 *     |----- allocated: the reservation, or more as it fills -----|----- sparse: what the host has free, up to the ceiling -----|
 *
 * Btrfs fills a device from its start, so the allocated part is the one in use. The sparse part is there before it is needed, because
 * no periodic check could keep ahead of a fast writer. It shrinks as the host's disk fills, so that writes fail with ENOSPC and not EIO.
 */
import { headroomFor } from "../../core/model/volumes/copy-tasks.ts";

export const MEBIBYTE = 1024 * 1024;
/** One chunk of data and one of metadata, which Btrfs may begin at any time in a large file system. */
const CHUNKS_BYTES = 1_280 * MEBIBYTE;
/** Far below the largest file of ext4. */
const MAX_SPARSE_BYTES = 1024 * 1024 * MEBIBYTE;
/** An allocation leaves this share of the host's disk free. At a tenth, the agent would warn, and delete logs and images. */
const HOST_SHARE = 0.15;

export interface ImageLimits {
  readonly reservedBytes: number;
  /** Infinite for a set that grows. */
  readonly ceilingBytes: number;
}

export interface ImageFacts {
  /** The size of the file system. */
  readonly bytes: number;
  readonly usedBytes: number;
  /** The blocks that the file has on the host's disk. */
  readonly allocatedBytes: number;
  /** The free bytes of that disk that the agent may use. Negative if it is almost full. */
  readonly hostFreeBytes: number;
  readonly hostBytes: number;
}

/** The bytes that the masters reserve for volumes of this total size. */
export function reservationFor(volumeBytes: number): number {
  const mebibytes = Math.ceil(volumeBytes / MEBIBYTE);
  return (mebibytes + headroomFor(mebibytes)) * MEBIBYTE;
}

/**
 * Btrfs frees an extent only when all of it has been overwritten, so scattered writes make files take up to twice their size.
 * Two snapshots of differences, or one complete transfer, come on top of that.
 */
export function ceilingFor(volumeBytes: number): number {
  return reservationFor(2 * volumeBytes);
}

/** Returns the size that the file system should get, or undefined if its present one will do. */
export function nextSize(facts: ImageFacts, { reservedBytes, ceilingBytes }: ImageLimits): number | undefined {
  const { bytes, usedBytes, allocatedBytes, hostFreeBytes } = facts;
  const sparseBytes = Math.min(Math.max(0, hostFreeBytes), MAX_SPARSE_BYTES);
  const sizeWith = (share: number): number => Math.max(reservedBytes, Math.min(ceilingBytes, roundDown(allocatedBytes + share * sparseBytes)));
  // Between these shares nothing changes, so that other writers on the host do not cause a resize at each check.
  const [least, wanted, most] = [sizeWith(0.8), sizeWith(0.9), sizeWith(1)];
  if (bytes < least) return wanted;
  const fits = wanted - usedBytes >= Math.min(CHUNKS_BYTES, wanted / 10);
  return bytes > most && fits ? wanted : undefined;
}

/** Returns the length of the part to allocate, or undefined if enough is allocated or the host has no room for more. */
export function nextAllocation(facts: ImageFacts, limits: ImageLimits): number | undefined {
  const { bytes, allocatedBytes } = facts;
  const needed = neededBytes(facts, limits);
  if (allocatedBytes >= Math.min(bytes, needed)) return undefined;
  const choices = [withMargin(needed, limits), limits.reservedBytes].map((each) => Math.min(bytes, each));
  return choices.find((each) => each > allocatedBytes && each - allocatedBytes <= spareBytes(facts));
}

/** Returns the length to which the image is cut after many files were deleted, so that the host gets their space back. */
export function nextCut(facts: ImageFacts, limits: ImageLimits): number | undefined {
  const kept = withMargin(neededBytes(facts, limits), limits);
  // Snapshots make the use of a busy set swing by a factor of two, and a cut moves data.
  const factor = spareBytes(facts) < 0 ? 1.25 : 3;
  return facts.allocatedBytes > factor * kept ? kept : undefined;
}

/** The free bytes of the host's disk, less the share that allocations leave. */
export function spareBytes({ hostFreeBytes, hostBytes }: ImageFacts): number {
  return hostFreeBytes - HOST_SHARE * hostBytes;
}

function neededBytes({ usedBytes }: ImageFacts, { reservedBytes, ceilingBytes }: ImageLimits): number {
  if (ceilingBytes === Infinity) return Math.max(reservedBytes, usedBytes + Math.max(CHUNKS_BYTES, usedBytes / 4));
  return usedBytes <= 0.9 * reservedBytes ? reservedBytes : 1.25 * usedBytes;
}

/** The margin saves a step at each check of a set that fills slowly. */
function withMargin(bytes: number, { reservedBytes }: ImageLimits): number {
  return bytes === reservedBytes ? bytes : roundDown(1.125 * bytes);
}

function roundDown(bytes: number): number {
  return Math.floor(bytes / MEBIBYTE) * MEBIBYTE;
}
