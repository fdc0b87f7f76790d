/**
 * Decides when the next transaction starts (3.20). A transaction costs etcd and every master about as much for one row
 * as for twenty, so a busy leader spaces small transactions and lets them fill. This is a token bucket with exemptions.
 */
import type { Input } from "../../core/master/step/input.ts";
import { nextTokenAt, takeTokens } from "../../util/base/token-bucket.ts";

export interface PacingSettings {
  /** The time between the starts of paced transactions. The bucket gains one token in this time. */
  readonly intervalMs: number;
  /** The size of the bucket: the transactions that may follow a rest without a pause. */
  readonly burst: number;
}

export const defaultPacing: PacingSettings = Object.freeze({ intervalMs: 20, burst: 32 });

/** A caller counts as concurrent for this long after two of its calls were unanswered at the same time. */
const CONCURRENT_FOR_MS = 1_000;

/** The senders of these inputs do not wait for a response before they send more. */
const ASYNCHRONOUS: ReadonlySet<Input["kind"]> = new Set(["agentUpdate", "agentForgot", "agentPong", "agentMessage", "deadline"]);

export class Pacer {
  readonly #settings: PacingSettings;
  /** The time at which the bucket is full again. */
  #fullAt = -Infinity;
  #isUrgent = false;
  /** A caller is a subscription and a type of call: a scheduler may await each ACKNOWLEDGE while it launches concurrently. */
  #queuedCallers = new Set<string>();
  #inFlightCallers = new Set<string>();
  readonly #concurrentUntil = new Map<string, number>();

  constructor(settings: PacingSettings) {
    this.#settings = settings;
  }

  /** Records an input whose step has queued writes or messages. */
  queued(input: Input, now: number): void {
    if (ASYNCHRONOUS.has(input.kind)) return;
    if (input.kind !== "call") return this.expedite();
    const caller = `${input.call.type}/${input.subscription}`;
    if (this.#queuedCallers.has(caller) || this.#inFlightCallers.has(caller)) this.#concurrentUntil.set(caller, now + CONCURRENT_FOR_MS);
    // A pause would limit a caller that waits for each reply to one call per interval.
    else if (!this.#concurrentUntil.has(caller)) this.expedite();
    this.#queuedCallers.add(caller);
  }

  /** Exempts the next transaction from the pause. */
  expedite(): void {
    this.#isUrgent = true;
  }

  /** The earliest time at which a transaction that is not full may start. */
  get dueAt(): number {
    if (this.#isUrgent || this.#concurrentUntil.size === 0) return -Infinity;
    const { intervalMs, burst } = this.#settings;
    return nextTokenAt(this.#fullAt, burst, intervalMs);
  }

  started(now: number): void {
    const { intervalMs, burst } = this.#settings;
    // The bucket never goes into debt, so that no pause is longer than one interval.
    this.#fullAt = Math.min(takeTokens(this.#fullAt, intervalMs, now), now + burst * intervalMs);
    this.#isUrgent = false;
    this.#inFlightCallers = this.#queuedCallers;
    this.#queuedCallers = new Set();
    for (const [caller, until] of this.#concurrentUntil) if (until <= now) this.#concurrentUntil.delete(caller);
  }

  /** Records that the transaction in flight was answered. */
  finished(): void {
    this.#inFlightCallers.clear();
  }
}
