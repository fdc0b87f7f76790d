/**
 * Detects etcd members whose disks hang (3.22). Such a member may still report a leader, or that it leads. Two checks compare it
 * with the other members. The third finds that all members stand still together. Times are monotonic milliseconds.
 */
import type { MemberStatus } from "./status.ts";

/** As long as a request waits for its response. It is less than a lease, which a hung leader does not renew. */
const STALL_MS = 3_000;
/** Three polls of a master whose requests fail. After a longer gap, it was paused or at rest, or no member was healthy. */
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

export interface PolledMember {
  readonly address: string;
  /** From its last good poll. */
  readonly status: Pick<MemberStatus, "term" | "isLeader"> | undefined;
  /** When a poll last found that it has a leader. */
  readonly servedAt: number;
}

export interface CommitStall {
  /** The endpoint of etcd's leader, if this master can identify it. */
  readonly leader: string | undefined;
}

/** If only large packets are lost, heartbeats keep etcd's leader in its term, while its log entries reach no majority. */
export class CommitProgress {
  #term: number = 0;
  #appliedIndex: number = 0;
  #movedAt: number = 0;

  /** Takes the status of a healthy member. */
  observe({ term, appliedIndex }: Pick<MemberStatus, "term" | "appliedIndex">, now: number): void {
    if (term === this.#term && appliedIndex <= this.#appliedIndex) return;
    this.#term = term;
    this.#appliedIndex = appliedIndex;
    this.#movedAt = now;
  }

  /** A minority of followers proves nothing, because the others may be committing without them. */
  stall(members: readonly PolledMember[], now: number): CommitStall | undefined {
    const witnesses = members.filter(({ status, servedAt }) => status !== undefined && servedAt > Math.max(this.#movedAt + STALL_MS, now - STALL_MS));
    const others = members.filter((member) => !witnesses.includes(member));
    const leads = ({ status }: PolledMember): boolean => status?.isLeader === true && status.term === this.#term;
    if (witnesses.length <= others.length && !witnesses.some(leads)) return undefined;
    const leader = members.find(leads) ?? (others.length === 1 ? others[0] : undefined);
    return { leader: leader?.address };
  }
}
