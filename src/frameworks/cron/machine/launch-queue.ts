/**
 * Decides which waiting runs are compared with offers. Principals take turns, and each has a rate limit. Only a few runs are offered
 * at a time, so an offer costs the same however many runs wait.
 *
 *     queued (by principal and lane)  --next-->  offered  --delete-->  launched or ended
 *        ^                                          |
 *        +------------- stalled --------------------+   it fitted no offer during its turn
 */
import { takeTokens } from "../../../util/base/token-bucket.ts";
import type { Settings } from "./settings.ts";

/** In the order in which they are served. */
const LANES = ["high", "normal", "stalled"] as const;
export type Lane = (typeof LANES)[number];

/** A token bucket that holds the launches of a quarter of a second. */
class RateLimit {
  readonly #intervalMs: number;
  /** The time at which the bucket is full again. */
  #fullAt = -Infinity;
  pausedUntil = -Infinity;

  constructor(perSecond: number) {
    this.#intervalMs = 1_000 / perSecond;
  }

  get availableAt(): number {
    return Math.max(this.#fullAt - 250, this.pausedUntil);
  }

  take(now: number): void {
    this.#fullAt = takeTokens(this.#fullAt, this.#intervalMs, now);
  }
}

interface Share {
  readonly lanes: Record<Lane, Set<string>>;
  readonly rate: RateLimit;
  readonly maxOffered: number;
  offered: number;
}

export class LaunchQueue {
  readonly #settings: Settings;
  readonly #rate: RateLimit;
  /** By principal. They are kept for the term, so that an empty queue does not reset its rate limit. */
  readonly #shares = new Map<string, Share>();
  /** The shares with queued runs, in the order of their turns. */
  readonly #turns = new Set<Share>();
  readonly #queued = new Map<string, Share>();
  /** Oldest first. */
  readonly #offered = new Map<string, { readonly share: Share; readonly since: number }>();

  constructor(settings: Settings) {
    this.#settings = settings;
    this.#rate = new RateLimit(settings.launchRate);
  }

  has(key: string): boolean {
    return this.#queued.has(key) || this.#offered.has(key);
  }

  isOffered(key: string): boolean {
    return this.#offered.has(key);
  }

  offeredKeys(): string[] {
    return [...this.#offered.keys()];
  }

  add(key: string, principal: string, lane: Lane): void {
    const share = this.#shares.get(principal) ?? this.#addShare(principal);
    share.lanes[lane].add(key);
    this.#queued.set(key, share);
    this.#turns.add(share);
  }

  delete(key: string): void {
    const [share, offered] = [this.#queued.get(key), this.#offered.get(key)];
    if (offered !== undefined) offered.share.offered -= 1;
    this.#offered.delete(key);
    if (share === undefined) return;
    this.#queued.delete(key);
    for (const lane of LANES) share.lanes[lane].delete(key);
    if (LANES.every((lane) => share.lanes[lane].size === 0)) this.#turns.delete(share);
  }

  pauseUntil(principal: string, time: number): void {
    const share = this.#shares.get(principal);
    if (share !== undefined) share.rate.pausedUntil = time;
  }

  /** Marks the next run as offered and returns its key, if the limits allow one now. */
  next(now: number): string | undefined {
    if (this.#offered.size >= this.#settings.maxOffered || this.#rate.availableAt > now) return undefined;
    const share = this.#turns.values().find(({ offered, maxOffered, rate }) => offered < maxOffered && rate.availableAt <= now);
    if (share === undefined) return undefined;
    const key = share.lanes[LANES.find((lane) => share.lanes[lane].size > 0)!].values().next().value!;
    this.delete(key);
    if (this.#turns.delete(share)) this.#turns.add(share);
    for (const rate of [this.#rate, share.rate]) rate.take(now);
    share.offered += 1;
    this.#offered.set(key, { share, since: now });
    return key;
  }

  /** Returns an offered run whose turn is over and whose place a queued run needs. */
  stalled(now: number): string | undefined {
    const [key, entry] = this.#blocking() ?? [];
    return entry !== undefined && entry.since + this.#settings.offerTurnMs <= now ? key : undefined;
  }

  /** When `next` or `stalled` will return a key, if nothing changes before. */
  wakeAt(): number {
    const turnEndsAt = (this.#blocking()?.[1].since ?? Infinity) + this.#settings.offerTurnMs;
    if (this.#offered.size >= this.#settings.maxOffered) return turnEndsAt;
    let earliest = Infinity;
    for (const { offered, maxOffered, rate } of this.#turns) {
      if (offered < maxOffered) earliest = Math.min(earliest, rate.availableAt);
      if (earliest <= this.#rate.availableAt) break;
    }
    return Math.min(turnEndsAt, Math.max(earliest, this.#rate.availableAt));
  }

  #blocking(): [string, { readonly since: number }] | undefined {
    if (this.#turns.size === 0) return undefined;
    const isFull = this.#offered.size >= this.#settings.maxOffered;
    return this.#offered.entries().find(([, { share }]) => isFull || (share.offered >= share.maxOffered && this.#turns.has(share)));
  }

  #addShare(principal: string): Share {
    const part = principal === "" ? 1 : 0.5;
    const share = {
      lanes: { high: new Set<string>(), normal: new Set<string>(), stalled: new Set<string>() },
      rate: new RateLimit(this.#settings.launchRate * part),
      maxOffered: Math.ceil(this.#settings.maxOffered * part),
      offered: 0,
    };
    this.#shares.set(principal, share);
    return share;
  }
}
