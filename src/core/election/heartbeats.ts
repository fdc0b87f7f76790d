/** Records what this master has received from the other masters (2.9). verdict.ts draws the conclusions. */
import { type Pace, REST_MS } from "./pace.ts";
import type { Heard, PeerFacts, VerdictKind } from "./verdict.ts";

/** A key in the queue of candidates. */
export interface Suspect {
  readonly key: string;
  readonly master: string;
  /** Identifies the process that has put the key. */
  readonly incarnation: string;
  /** How often that master has recently lost a key although it was alive (2.12). */
  readonly deposals: number;
}

export interface HeardHeartbeat {
  readonly master: string;
  readonly incarnation: string;
  /** Empty while the sender has no key. */
  readonly candidateKey: string;
  readonly leading: boolean;
  /** How long the sender's transaction has been unanswered. */
  readonly stuckMs: number;
  /** How long it may be unanswered at the sender's distance from etcd (3.23). */
  readonly distanceAllowanceMs?: number;
  readonly handingOver: boolean;
  /** By default `alert`. */
  readonly pace?: Pace | undefined;
  /** The sender's verdicts on the other candidates, by key. */
  readonly verdicts: ReadonlyMap<string, VerdictKind>;
}

/** The number of intervals between heartbeats that are kept for their 99th percentile. */
const MAX_INTERVALS = 100;
/** The number of intervals of the default length that one rest lasts. */
const INTERVALS_PER_REST = 10;
/** The number of earlier incarnations that are remembered for each name. */
const MAX_REPLACED = 16;
/** Names beyond those of the candidates belong to masters that are about to enqueue. They are bounded, because a sender chooses its name. */
const MAX_OTHER_NAMES = 32;
/** A heartbeat with more verdicts counts as having none. There are never so many candidates. */
const MAX_VERDICTS = 256;

const NO_VERDICTS: ReadonlyMap<string, VerdictKind> = new Map();

/** One process of another master. */
export class Peer implements PeerFacts {
  readonly incarnation: string;
  key = "";
  heartbeatAt: number;
  silentSince: number;
  /** Until when its silence was a rest that this master accepted (2.24). */
  restedUntil = -Infinity;
  pace: Pace = "alert";
  isLeading = false;
  refusedAt: number | undefined;
  stuckSince: number | undefined;
  isHandingOver = false;
  /** The last key whose handover it has announced. */
  handedOverKey: string | undefined;
  verdicts = NO_VERDICTS;
  readonly #intervals: number[] = [];
  #slowIntervalMs: number | undefined;

  constructor(incarnation: string, now: number) {
    this.incarnation = incarnation;
    this.heartbeatAt = now;
    this.silentSince = now;
  }

  get slowIntervalMs(): number {
    this.#slowIntervalMs ??= ninetyNinthPercentile(this.#intervals);
    return this.#slowIntervalMs;
  }

  addInterval(ms: number): void {
    if (this.pace === "resting") return this.#forgetIntervals();
    const dropped = this.#intervals.push(ms) > MAX_INTERVALS ? this.#intervals.shift()! : Infinity;
    // Usually one short interval replaces another, which leaves the percentile as it is.
    if (Math.max(ms, dropped) >= (this.#slowIntervalMs ?? 0)) this.#slowIntervalMs = undefined;
  }

  /** A rest is no interval. It displaces old ones nevertheless, or a standby that was slow at its start would keep a long timeout. */
  #forgetIntervals(): void {
    this.#intervals.splice(0, INTERVALS_PER_REST);
    this.#slowIntervalMs = undefined;
  }
}

export class Heartbeats {
  /** The latest process of each master, by name. */
  readonly #peers = new Map<string, Peer>();
  /** The incarnations before that one, by name, oldest first. */
  readonly #replaced = new Map<string, string[]>();

  /**
   * Returns undefined for a late heartbeat of a replaced process, which is ignored.
   *
   * @param stuckAfterMs how long a leader's transaction must have been unanswered to be recorded.
   */
  record(now: number, beat: HeardHeartbeat, stuckAfterMs: number, candidates: readonly Suspect[]): Peer | undefined {
    if (this.#isReplaced(beat)) return undefined;
    let peer = this.#peers.get(beat.master);
    if (peer?.incarnation === beat.incarnation) peer.addInterval(now - peer.silentSince);
    else peer = this.#add(now, beat, candidates);

    peer.key = beat.candidateKey;
    peer.heartbeatAt = now;
    peer.silentSince = now;
    peer.pace = beat.pace ?? "alert";
    peer.isLeading = beat.leading;
    peer.refusedAt = undefined;
    peer.verdicts = beat.verdicts.size <= MAX_VERDICTS ? beat.verdicts : NO_VERDICTS;
    peer.isHandingOver = beat.handingOver;
    if (beat.handingOver) peer.handedOverKey = beat.candidateKey;

    // Between two slow heartbeats, one stall may have ended and another begun.
    const isStuck = beat.leading && beat.stuckMs >= stuckAfterMs;
    peer.stuckSince = isStuck ? Math.max(peer.stuckSince ?? now, now - beat.stuckMs) : undefined;
    return peer;
  }

  recordRefusal(now: number, master: string, incarnation: string): void {
    const peer = this.#peers.get(master);
    if (peer?.incarnation === incarnation) peer.refusedAt ??= now;
  }

  restartSilence(now: number): void {
    for (const peer of this.#peers.values()) {
      if (peer.refusedAt === undefined) peer.silentSince = now;
    }
  }

  /** The time until now is no silence of the peers that have announced a rest, as long as that rest lasts (2.24). */
  acceptRest(now: number): void {
    for (const peer of this.#peers.values()) {
      if (peer.pace !== "resting") continue;
      peer.restedUntil = Math.min(now, peer.heartbeatAt + REST_MS);
      peer.silentSince = Math.max(peer.silentSince, peer.restedUntil);
    }
  }

  /** The latest process with this name, whichever key it has. */
  named(master: string): Peer | undefined {
    return this.#peers.get(master);
  }

  /** Returns undefined unless the latest heartbeat named this key. So two masters that are cut off from each other stop swapping (2.12). */
  holderOf({ master, incarnation, key }: Suspect): Peer | undefined {
    const peer = this.#peers.get(master);
    return peer?.incarnation === incarnation && peer.key === key && key !== "" ? peer : undefined;
  }

  heardFrom(suspect: Suspect): Heard {
    return this.holderOf(suspect) ?? (this.#isReplaced(suspect) ? "replacement" : "nothing");
  }

  #isReplaced({ master, incarnation }: Suspect | HeardHeartbeat): boolean {
    return this.#replaced.get(master)?.includes(incarnation) === true;
  }

  #add(now: number, { master, incarnation }: HeardHeartbeat, candidates: readonly Suspect[]): Peer {
    const previous = this.#peers.get(master);
    if (previous === undefined) this.#makeRoom(candidates);
    else this.#replaced.set(master, [...(this.#replaced.get(master) ?? []), previous.incarnation].slice(-MAX_REPLACED));
    const peer = new Peer(incarnation, now);
    this.#peers.set(master, peer);
    return peer;
  }

  /** If too many names are known, forgets the one that has been silent for longest and is not a candidate. */
  #makeRoom(candidates: readonly Suspect[]): void {
    if (this.#peers.size < candidates.length + MAX_OTHER_NAMES) return;
    const queued = new Set(candidates.map(({ master }) => master));
    let oldest: string | undefined;
    for (const [master, { silentSince }] of this.#peers) {
      if (queued.has(master)) continue;
      if (oldest === undefined || silentSince < this.#peers.get(oldest)!.silentSince) oldest = master;
    }
    if (oldest === undefined) return;
    this.#peers.delete(oldest);
    this.#replaced.delete(oldest);
  }
}

/** Makes one pass, which keeps the few largest values. Sorting them all would be half of an idle standby's work. */
function ninetyNinthPercentile(values: readonly number[]): number {
  const above = values.length - 1 - Math.floor((values.length - 1) * 0.99);
  const largest: number[] = [];
  for (const value of values) {
    if (largest.length > above && value <= largest[above]!) continue;
    let at = Math.min(largest.length, above);
    for (; at > 0 && largest[at - 1]! < value; at -= 1) largest[at] = largest[at - 1]!;
    largest[at] = value;
  }
  return largest[above] ?? 0;
}
