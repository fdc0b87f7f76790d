/**
 * Finds the gaps inside one leadership, which are called stalls (5.10). It is pure.
 *
 *   answered      sent                    answered    the row is stored
 *   ---|-----------|=========================|---------------|--->
 *      | uncertain |                         |
 *      |<------------- the stall ----------->|
 *
 *   the leader                                a stall begins             and ends
 *   waits too long for a transaction          at the previous answer     at its answer
 *   lets all calls of a transaction wait      when the last one arrived  at its answer
 *   is refused a write for lack of space      at the previous answer     at the next commit
 *   does not run for too long                 when it last ran           when it runs again
 *
 * A starved leader has quick transactions, but its calls wait for their step and for the transaction before theirs. So an answer is quick
 * only if it is quick for a caller. Stalls with no quick answer between them are one.
 *
 * Until a gap is stored, `state` includes it, so that a successor can record it instead.
 */
import type { ServingState } from "../../wire/gen/mesarch/v1/peers.ts";
import type { UnstoredGap } from "../../wire/gen/mesarch/v1/registry.ts";
import { RecentStalls, type StallCause } from "./recurring-stalls.ts";

/** All times count in milliseconds from the beginning of the leadership. */
export interface Gap extends UnstoredGap {
  readonly toMs: number;
}

export interface StallTrackerOptions {
  /** The beginning of the leadership, on the clock of each `now`. */
  readonly beganAt: number;
  readonly stallAfterMs: number;
  /** How long a call may wait for its transaction, if the distance to etcd allows more than `stallAfterMs` (3.23). */
  readonly waitLimitMs?: () => number;
  /** The gap before this leadership, if a successor must continue it unless this leadership's row is stored. */
  readonly failover: UnstoredGap | undefined;
  /** The stall must be stored. One that grows is passed again, with the same `fromMs`. */
  readonly onStall: (stall: Gap) => void;
  /** All stalls so far are over and stored. */
  readonly onRecovered: () => void;
}

/** The longest interval between two calls of `tick` in a process that runs. */
export const TICK_MS = 100;
/** On a slow etcd, storing a stall prolongs it. So a growing stall is stored only this often. */
const STORE_INTERVAL_MS = 5_000;

export class StallTracker {
  readonly recent = new RecentStalls();
  readonly #options: StallTrackerOptions;
  #ranMs = 0;
  #servedMs = 0;
  /** When the last call of the transaction in flight arrived, or else when it was sent. In a full store, that of the first refused one. */
  #waitingSinceMs: number | undefined;
  /** When the last call for the next transaction arrived. */
  #lastCallMs: number | undefined;
  /** When the transaction in flight was sent, unless the process has paused since. */
  #sentMs: number | undefined;
  #isStoreFull = false;
  #isStopped = false;
  /** The latest stall, until a quick answer follows it. */
  #growing: Gap | undefined;
  /** The end of the last stall that was passed to `onStall`. */
  #passedUntilMs = 0;
  #unstored: Gap | undefined;
  #isRecovering = false;

  constructor(options: StallTrackerOptions) {
    this.#options = options;
    this.#unstored = options.failover && { ...options.failover, toMs: 0 };
  }

  ledMs(now: number): number {
    return Math.floor(now - this.#options.beganAt);
  }

  state(now: number): ServingState {
    const ledMs = this.ledMs(now);
    return { ledMs, gap: this.#unstored ?? this.#longWait(ledMs) ?? this.#pause(ledMs) };
  }

  tick(now: number): void {
    const ledMs = this.ledMs(now);
    // A pause during a transaction is part of the wait for it.
    const pause = this.#waitingSinceMs === undefined ? this.#pause(ledMs) : undefined;
    if (this.#pause(ledMs) !== undefined) this.#sentMs = undefined;
    this.#ranMs = ledMs;
    if (pause !== undefined && !this.#isStopped) this.#add({ ...pause, toMs: ledMs }, "processor");
  }

  /** A call that arrived at that time now waits for the next transaction. Pass calls in the order of their arrival. */
  queued(arrivedAt: number): void {
    this.#lastCallMs = this.ledMs(arrivedAt);
  }

  sent(now: number): void {
    this.tick(now);
    this.#waitingSinceMs ??= this.#lastCallMs ?? this.ledMs(now);
    this.#lastCallMs = undefined;
    this.#sentMs = this.ledMs(now);
  }

  answered(result: "committed" | "passed" | "noSpace", now: number): void {
    // Barriers pass in a full store, too.
    if (result !== "passed") this.#isStoreFull = result === "noSpace";
    if (this.#isStoreFull || this.#isStopped) return;
    const ledMs = this.ledMs(now);
    const wait = this.#longWait(ledMs);
    const isSlowCommit = this.#pause(ledMs) === undefined && ledMs - (this.#sentMs ?? ledMs) >= this.#waitLimitMs() / 2;
    this.#waitingSinceMs = undefined;
    this.#ranMs = ledMs;
    this.#servedMs = ledMs;
    if (wait === undefined) this.#recover();
    else this.#add({ ...wait, toMs: ledMs }, isSlowCommit ? "etcd" : "processor");
  }

  /** This leadership's row has been committed with the gaps up to that time. */
  stored(untilMs: number): void {
    const gap = this.#unstored;
    if (gap === undefined || untilMs <= gap.fromMs) return;
    this.#unstored = untilMs >= gap.toMs ? undefined : { fromMs: untilMs, uncertainMs: 0, toMs: gap.toMs };
  }

  /** The leader admits no more calls. If etcd has rejected its transaction, it may have lost its key at any time since the previous one. */
  stop(now: number, wasRejected: boolean): void {
    const { ledMs, gap = wasRejected ? this.#wait() : undefined } = this.state(now);
    this.#unstored = { fromMs: ledMs, uncertainMs: 0, ...gap, toMs: Infinity };
    this.#isStopped = true;
  }

  #add(part: Gap, cause: StallCause): void {
    const { toMs } = part;
    this.recent.add(this.#options.beganAt + toMs, cause);
    const isNew = this.#growing === undefined;
    this.#growing = { ...(this.#growing ?? part), toMs };
    this.#unstored = { ...(this.#unstored ?? part), toMs };
    this.#servedMs = toMs;
    this.#isRecovering = true;
    if (isNew || toMs - this.#passedUntilMs >= STORE_INTERVAL_MS) this.#pass(this.#growing);
  }

  #recover(): void {
    if (this.#growing !== undefined && this.#growing.toMs > this.#passedUntilMs) this.#pass(this.#growing);
    this.#growing = undefined;
    if (!this.#isRecovering || this.#unstored !== undefined) return;
    this.#isRecovering = false;
    this.#options.onRecovered();
  }

  #pass(stall: Gap): void {
    this.#passedUntilMs = stall.toMs;
    this.#options.onStall(stall);
  }

  #wait(): UnstoredGap | undefined {
    if (this.#waitingSinceMs === undefined) return undefined;
    // A call can have arrived before the previous answer, and even during the previous stall.
    const fromMs = Math.max(this.#passedUntilMs, Math.min(this.#servedMs, this.#waitingSinceMs));
    return { fromMs, uncertainMs: Math.max(0, this.#waitingSinceMs - fromMs) };
  }

  #longWait(ledMs: number): UnstoredGap | undefined {
    return ledMs - (this.#waitingSinceMs ?? ledMs) >= this.#waitLimitMs() ? this.#wait() : undefined;
  }

  #waitLimitMs(): number {
    return this.#options.waitLimitMs?.() ?? this.#options.stallAfterMs;
  }

  #pause(ledMs: number): UnstoredGap | undefined {
    return ledMs - this.#ranMs >= this.#options.stallAfterMs + TICK_MS ? { fromMs: this.#ranMs, uncertainMs: TICK_MS } : undefined;
  }
}
