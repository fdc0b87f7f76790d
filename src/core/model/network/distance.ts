/**
 * The waits that grow with the round trip between a master and etcd (3.23).
 *
 *   master ---> etcd's leader ---> a follower      A commit takes two round trips, or three through another member.
 *   master <--- etcd's leader <--- a follower      A call waits for the commit in flight, and then for its own.
 *
 * The round trip comes from polls that touch neither Raft nor a disk. So a slow disk lengthens no wait.
 */

const ROUND_TRIPS = {
  /** Until a transaction is sent again, to another member (3.4). */
  resend: 4,
  /** Until the leader is stalled or stuck (2.11, 3.6, 5.10). */
  stall: 6,
  /** For the refusal that proves a crash (2.9). */
  probe: 2,
  /** Until a new leader's first transaction, which then also serves the agents and frameworks of other hosts. */
  firstTransaction: 1.25,
  /** Until the record of a failover is written, which would otherwise delay the first launch (5.2). */
  record: 16,
} as const;

/** A shorter round trip is that of a LAN, and changes no wait. */
export const LAN_ROUND_TRIP_MS = 10;
const DEFAULT_LEASE_MS = 5_000;

/** Returns the wait, which is at least `lanMs`. The round trip counts only so far that a stall is noticed within half of the lease. */
export function waitOverDistance(wait: keyof typeof ROUND_TRIPS, lanMs: number, roundTripMs: number, leaseMs: number = DEFAULT_LEASE_MS): number {
  if (roundTripMs < LAN_ROUND_TRIP_MS) return lanMs;
  return Math.max(lanMs, ROUND_TRIPS[wait] * Math.min(roundTripMs, leaseMs / 2 / ROUND_TRIPS.stall));
}

/** Keeps the latest round trips to one member. The shortest counts, because a busy or paused process only ever adds time. */
export class RoundTrips {
  static readonly #SAMPLES = 5;
  #samples: readonly number[] = [];

  /** Undefined at first, because the first samples include the handshakes and the start of this process. */
  get ms(): number | undefined {
    return this.#samples.length < 3 ? undefined : Math.min(...this.#samples);
  }

  /** `idleMs` is the part of `ms` in which this process had nothing to do. A busy process reads its response late, which is no distance. */
  add(ms: number, idleMs: number): void {
    const wasBusy = ms >= LAN_ROUND_TRIP_MS && idleMs < LAN_ROUND_TRIP_MS;
    if (wasBusy && ms >= (this.ms ?? Infinity)) return;
    const sample = wasBusy && this.ms === undefined ? idleMs : ms;
    this.#samples = [...this.#samples, sample].slice(-RoundTrips.#SAMPLES);
  }
}

/** A commit needs etcd's leader and a majority. So a distant member that is neither does not count. A member without a round trip is down. */
export function roundTripToQuorum(members: readonly { readonly roundTripMs: number | undefined; readonly isLeader: boolean }[]): number {
  const measured = members.flatMap(({ roundTripMs }) => roundTripMs ?? []).sort((a, b) => a - b);
  const toMajority = measured[Math.min(Math.floor(members.length / 2), measured.length - 1)] ?? 0;
  return Math.max(toMajority, members.find(({ isLeader }) => isLeader)?.roundTripMs ?? 0);
}
