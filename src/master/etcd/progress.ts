/**
 * Detects etcd members whose disks hang (3.22). Such a member may still report a leader, or that it leads. Both checks compare it
 * with the other members, so a stall of all members triggers neither. Times are monotonic milliseconds.
 */
import type { MemberStatus } from "./status.ts";

/** As long as a request waits for its response. It is less than a lease, which a hung leader does not renew. */
const STALL_MS = 3_000;
/** Three polls. After a longer gap this master was paused, or no member was healthy, which says nothing about etcd's leader. */
const MAX_GAP_MS = 1_500;

/**
 * Follows how far one member has applied the Raft log. The masters' idle barriers extend that log every second.
 *
 *     time   this member   the others
 *     0 s    40            42           behind, but the index is new
 *     1 s    41            47           slow: further behind, but it has moved
 *     4 s    41            56           stalled: behind since 1 s, without a move
 */
export class MemberProgress {
  #appliedIndex = 0;
  #behindSince: number | undefined;

  /** Takes the member's index, and the highest of the other healthy members. Returns whether the member is stalled. */
  observe(appliedIndex: number, appliedElsewhere: number, now: number): boolean {
    if (appliedIndex !== this.#appliedIndex) this.#behindSince = undefined;
    this.#appliedIndex = appliedIndex;
    if (appliedIndex < appliedElsewhere) this.#behindSince ??= now;
    return this.#behindSince !== undefined && now - this.#behindSince >= STALL_MS;
  }
}

/**
 * If only the database of etcd's leader hangs, and not its write-ahead log, it keeps sending heartbeats. No election begins,
 * although it renews no lease.
 */
export class HungLeaderDetector {
  #term = 0;
  #observedAt = -Infinity;
  #followersOnlySince: number | undefined;

  /** Takes the status of a healthy member. Returns true once for each `STALL_MS` in which only followers of one leader were healthy. */
  observe({ term, isLeader }: Pick<MemberStatus, "term" | "isLeader">, now: number): boolean {
    const hasGap = now - this.#observedAt > MAX_GAP_MS;
    if (isLeader || hasGap || term !== this.#term) this.#followersOnlySince = undefined;
    this.#term = term;
    this.#observedAt = now;
    if (isLeader) return false;
    this.#followersOnlySince ??= now;
    if (now - this.#followersOnlySince < STALL_MS) return false;
    this.#followersOnlySince = now;
    return true;
  }
}
