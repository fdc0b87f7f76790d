/** Decides which runs give way when their host runs short of memory. */
import type { MemoryClaim, RunLimits } from "../../../core/interfaces/containers.ts";

/** The memory of the host, or of a control group that limits all runs together. */
export interface MemorySupply {
  readonly totalBytes: number;
  /** Includes the caches that the kernel can reclaim, and the swap that runs may use. */
  readonly availableBytes: number;
  /** The host has swap that runs may use. */
  readonly swaps?: boolean;
  /** All swap of the host. The kernel's scores are shares of the memory and the swap together. */
  readonly swapBytes?: number;
}

export interface RunClaim extends MemoryClaim {
  readonly runId: string;
  /** Its limit does not bound its use, because it can swap. */
  readonly swaps?: boolean;
}

export interface MemoryUse extends RunClaim {
  readonly usedBytes: number;
  /** Its weighted part of the memory that was taken last; see memory-growth.ts. */
  readonly growth?: number | undefined;
}

const KILLED_FIRST = 1_000;
/** The victim's lead in the kernel's ranking. A process that grows by more thousandths of the host than this overtakes it. */
const VICTIM_LEAD = 50;
/** For a run that requests no memory. It equals the least reservation of those that do. */
const DEFAULT_RESERVATION_BYTES = 32 * 1024 ** 2;
/** Below this, the kernel would drop the code of the daemons from its cache again and again, long before it kills a process. */
const RESERVE = { bytes: 256 * 1024 ** 2, share: 0.05 } as const;

export function isShort({ totalBytes, availableBytes }: MemorySupply): boolean {
  return availableBytes < Math.min(RESERVE.bytes, RESERVE.share * totalBytes);
}

/** Whether the run's limit, if it has one, lets it use more than its reservation. */
export function mayExceedReservation({ memoryBytes = Infinity, keptMemoryBytes = DEFAULT_RESERVATION_BYTES, swaps }: RunClaim): boolean {
  return swaps === true || keptMemoryBytes < memoryBytes;
}

/** Gives each member of a group the use of the whole group. The largest run comes first, so that it is its group's victim. */
export function sumByGroup(uses: readonly MemoryUse[]): MemoryUse[] {
  const totals = new Map<string, number>();
  for (const { runId, group = runId, usedBytes } of uses) totals.set(group, (totals.get(group) ?? 0) + usedBytes);
  return uses.toSorted((a, b) => b.usedBytes - a.usedBytes).map((use) => ({ ...use, usedBytes: totals.get(use.group ?? use.runId)! }));
}

/** Among the runs beyond their reservations, returns the one that has grown most. If none has, it is the one that is furthest beyond. */
export function chooseVictim(uses: readonly MemoryUse[]): MemoryUse | undefined {
  return uses.filter(exceedsReservation).toSorted((a, b) => (b.growth ?? 0) - (a.growth ?? 0) || excessOf(b) - excessOf(a))[0];
}

/**
 * Returns the `oom_score_adj` with which a run starts. The kernel kills batch tasks first and then, as in Mesos, tasks whose limit exceeds
 * their request. It adds a process's share of `totalBytes` in thousandths, so a task within its request never gets beyond 1000.
 */
export function oomScoreOf({ memoryBytes = Infinity, keptMemoryBytes = memoryBytes, isBatch }: RunLimits, totalBytes: number): number {
  if (isBatch === true) return KILLED_FIRST;
  return keptMemoryBytes < memoryBytes ? Math.max(0, KILLED_FIRST - Math.ceil((KILLED_FIRST * keptMemoryBytes) / totalBytes)) : 0;
}

/**
 * Returns the score that makes the kernel choose as `chooseVictim` does. The kernel adds the size of a single process, so it would kill
 * a steady database before a smaller leak. For a run beyond its reservation, the score cancels the present size of its largest process.
 * All such runs then stand at 1000, ahead of the others, and their further growth decides.
 */
export function rank(use: MemoryUse, victim: MemoryUse | undefined, totalBytes: number, largestProcessBytes: () => number): number {
  if (exceedsReservation(use)) {
    const score = KILLED_FIRST - Math.ceil((KILLED_FIRST * largestProcessBytes()) / totalBytes) + (use === victim ? VICTIM_LEAD : 0);
    return Math.max(0, Math.min(KILLED_FIRST, score));
  }
  // A batch task then ranks as if it had no limit: behind the victim, and still ahead of the daemons.
  return oomScoreOf(victim !== undefined && use.isBatch === true ? { ...use, isBatch: false, memoryBytes: Infinity } : use, totalBytes);
}

/** Whether the run's score can differ from 0. */
export function isRanked(claim: RunClaim): boolean {
  return claim.isBatch === true || mayExceedReservation(claim);
}

export function exceedsReservation(use: MemoryUse): boolean {
  return excessOf(use) > 0;
}

export function reservationOf({ keptMemoryBytes = DEFAULT_RESERVATION_BYTES }: RunClaim): number {
  return keptMemoryBytes;
}

function excessOf(use: MemoryUse): number {
  return mayExceedReservation(use) ? use.usedBytes - reservationOf(use) : 0;
}
