/**
 * Decides the size of a disk's reserve: a file that holds the space which is promised to plain volumes and to etcd, so that other
 * writers find the disk full first. A released block is free for any writer, so the reserve is released in small parts, and not while
 * a fast writer would take them.
 *
 * Example: a disk of 100 GiB keeps no blocks for root, and its volumes may still write 10,240 MiB. The figures are MiB.
 *
 *   event                             available   new reserve
 *   the agent starts                     60,000        10,240   it holds all that is promised
 *   a fast writer fills the disk              0        10,240   the writer would take any release
 *   nothing is written for 200 ms             0        10,224   a probe of 16 shows whether the writer still retries
 *   nor for another 200 ms                   16        10,112   128 are now available for small writes
 *   a volume writes 32                       96        10,080   the reserve releases as much as the volume has used
 */
import type { StatsFs } from "node:fs";
import { WORKING_ROOM_BYTES } from "../util/free-space.ts";

const MIB = 1024 ** 2;
const GIB = 1024 ** 3;
/** Smaller differences do not change the file. */
export const STEP_BYTES = 16 * MIB;
/** Below this, the free space is raised to `WORKING_ROOM_BYTES`. etcd needs 64 MB for each segment of its log. */
const LOW_BYTES = 96 * MIB;
/** ext4 keeps 5 % for root by default, and a little for itself. */
const MAX_ROOT_SHARE = 0.06;
const FAST_BYTES_PER_MS = (8 * MIB) / 1_000;
/** How long a fast writer must have paused before a release. It grows whenever one takes what was released. */
const QUIET_MS = { min: 200, max: 30_000, factor: 4 };

export interface DiskSpace {
  readonly total: number;
  /** Includes the blocks that only root may use. */
  readonly free: number;
  readonly available: number;
}

export function diskSpaceOf({ blocks, bfree, bavail, bsize }: StatsFs): DiskSpace {
  return { total: blocks * bsize, free: bfree * bsize, available: bavail * bsize };
}

/** Below this, the agent removes old sandboxes immediately, and stops tasks that fill the disk. */
export function floorBytes({ total }: DiskSpace): number {
  return Math.min(GIB, Math.max(384 * MIB, total / 50));
}

/** The reserve grows only while this much stays available. At a tenth, the agent would warn, and delete logs and images. */
function marginBytes(disk: DiskSpace): number {
  return Math.max(2 * floorBytes(disk), 0.15 * disk.total);
}

/** Below this, the agent watches who fills the disk. */
export function tightBytes(disk: DiskSpace): number {
  return Math.min(10 * GIB, marginBytes(disk));
}

export interface ReserveFacts {
  readonly disk: DiskSpace;
  readonly heldBytes: number;
  /** The bytes that the volumes and etcd may still write. */
  readonly promisedBytes: number;
  /** False while some promises may be unknown. */
  readonly isComplete: boolean;
  readonly now: number;
}

export interface ReserveDecision {
  readonly bytes: number;
  /** The part of the promised space that the reserve lacks. */
  readonly missingBytes: number;
}

export class ReservePolicy {
  /** The facts of the previous decision. The difference shows how fast the disk fills. */
  #last: ReserveFacts | undefined;
  /** The space that is kept for root, as last seen. A disk without available blocks does not show it. */
  #rootBytes: number | undefined;
  /** The time of the last fast write or probe. */
  #quietSince = -Infinity;
  /** How long after `#quietSince` the next release must wait. */
  #quietMs = QUIET_MS.min;
  /** Working room was released since the last fast write. Another fast write then lengthens `#quietMs`. */
  #hasReleased = false;
  /** A probe was released since the last fast write, so the next release can be a full one. */
  #hasProbed = false;

  decide(facts: ReserveFacts): ReserveDecision {
    const { disk, heldBytes, promisedBytes, isComplete } = facts;
    const usedBytes = inSteps(this.#last?.promisedBytes ?? 0) - inSteps(promisedBytes);
    this.#observe(facts);
    // After root has filled the disk, its own blocks must be freed before other users can write.
    const rootBytes = Math.min(this.#rootBytes ?? Infinity, MAX_ROOT_SHARE * disk.total);
    const wanted = promisedBytes === 0 ? 0 : inSteps(promisedBytes) + inSteps(rootBytes);
    const spare = disk.available - marginBytes(disk);
    let bytes = heldBytes;
    if (spare >= 0) bytes += Math.max(0, Math.min(wanted - heldBytes, spare - (spare % STEP_BYTES)));
    else bytes -= Math.max(0, usedBytes) + this.#workingRoom(facts);
    bytes = Math.max(0, isComplete ? Math.min(bytes, wanted) : bytes);
    return { bytes, missingBytes: Math.max(0, wanted - bytes) };
  }

  #observe(facts: ReserveFacts): void {
    const { disk, heldBytes, now } = facts;
    const last = this.#last ?? facts;
    this.#last = facts;
    if (disk.available > 0) this.#rootBytes = disk.free - disk.available;
    const written = last.disk.free + last.heldBytes - disk.free - heldBytes;
    if (written > FAST_BYTES_PER_MS * (now - last.now)) {
      if (this.#hasReleased) this.#quietMs = Math.min(QUIET_MS.max, this.#quietMs * QUIET_MS.factor);
      this.#hasReleased = false;
      this.#hasProbed = false;
      this.#quietSince = now;
    }
    if (disk.available >= floorBytes(disk) || now - this.#quietSince > 2 * QUIET_MS.max) {
      this.#quietMs = QUIET_MS.min;
      this.#hasReleased = false;
    }
  }

  /** Returns the bytes to release so that small writes succeed. */
  #workingRoom({ disk, now }: ReserveFacts): number {
    if (disk.available >= LOW_BYTES || now - this.#quietSince < this.#quietMs) return 0;
    this.#hasReleased = true;
    if (!this.#hasProbed && disk.available === 0) {
      // A small part shows whether a writer is still retrying. Otherwise it would take all of root's share each time.
      this.#hasProbed = true;
      this.#quietSince = now;
      return STEP_BYTES;
    }
    const owedToRoot = Math.max(0, (this.#rootBytes ?? 0) - disk.free);
    return owedToRoot + WORKING_ROOM_BYTES - disk.available;
  }
}

function inSteps(bytes: number): number {
  return Math.ceil(bytes / STEP_BYTES) * STEP_BYTES;
}
