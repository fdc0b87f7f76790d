/**
 * Keeps the one lease that this master's candidate keys hang on, and only while it deserves to be kept: a transaction
 * was answered that was sent within a TTL, and the main loop runs (2.7). A keep-alive's answer proves nothing by itself.
 */
import { delay } from "../../util/async/abort.ts";
import type { Clock } from "../../util/async/clock.ts";
import type { Logger } from "../../telemetry/logs/logger.ts";
import type { ElectionPort } from "../../core/interfaces/registry.ts";

/** The share of the TTL for which a standby at rest may go without a transaction. The remainder is for a slow answer. */
const REST_SHARE = 0.7;

export class LeaseKeeper {
  readonly #election: ElectionPort;
  readonly #ttlMs: number;
  /** How long the store keeps the lease without a renewal: it may give more than was asked. */
  #givenMs: number;
  readonly #clock: Clock;
  readonly #log: Logger;
  #provedAt = -Infinity;
  #restedAt = -Infinity;
  /** When the request was sent by which the store last gave the lease its whole TTL. */
  #renewedAt = -Infinity;
  /** A lease was granted, and the store did not say since that it is gone. */
  #granted = false;

  constructor(election: ElectionPort, ttlMs: number, clock: Clock, log: Logger) {
    this.#election = election;
    this.#ttlMs = ttlMs;
    this.#givenMs = ttlMs;
    this.#clock = clock;
    this.#log = log;
  }

  /** A transaction sent at that time was answered. */
  proved(sentAt: number): void {
    this.#provedAt = Math.max(this.#provedAt, sentAt);
  }

  /** When the last transaction was sent that was answered. */
  get provedAt(): number {
    return this.#provedAt;
  }

  /** Returns whether the next transaction can wait for `ms` without endangering a renewal. If so, the caller sends none now. */
  restFor(ms: number): boolean {
    const now = this.#clock.now();
    if (now + ms - this.#provedAt >= REST_SHARE * this.#ttlMs) return false;
    this.#restedAt = now;
    return true;
  }

  /** The last time at which no answer of the store was missing. */
  get answeredUntil(): number {
    return Math.max(this.#provedAt, this.#restedAt);
  }

  /** While false, a key that is gone was deleted: it did not end with its lease. */
  get mayHaveExpired(): boolean {
    return this.#clock.now() - this.#renewedAt >= this.#givenMs;
  }

  /** Grants the lease if there is none. */
  async ensure(signal: AbortSignal): Promise<void> {
    if (this.#granted) return;
    const sentAt = this.#clock.now();
    const asked = this.#ttlMs / 1000;
    const given = await this.#election.grantLease(asked, signal);
    if (given > asked && given * 1000 !== this.#givenMs) {
      this.#log.warn(`etcd grants leases of ${given} s instead of ${asked} s, so some failovers take longer: lower the --election-timeout of etcd`);
    }
    this.#givenMs = given * 1000;
    this.#granted = true;
    this.#renewedAt = sentAt;
    this.proved(sentAt);
  }

  /** The store does not know the lease any more: the next `ensure` grants another. */
  lost(): void {
    if (this.#granted) this.#log.warn("the lease of this master's candidate keys expired");
    this.#granted = false;
  }

  /** Renews until aborted. */
  async run(signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      await delay(this.#ttlMs / 3, signal, this.#clock).catch(() => {});
      const wasGranted = this.#renewedAt !== -Infinity;
      // For no longer than a leadership lasts without an answer (3.6).
      if (signal.aborted || !wasGranted || this.#clock.now() - this.#provedAt >= this.#ttlMs) continue;
      // Not waited for: the next one is due, however slow the store.
      void this.#renew(signal);
    }
  }

  async #renew(signal: AbortSignal): Promise<void> {
    const sentAt = this.#clock.now();
    try {
      // "No" proves as little as "yes": a member may not have heard of the lease yet. So it is asked again, all the same.
      if (await this.#election.keepAlive(signal)) this.#renewedAt = Math.max(this.#renewedAt, sentAt);
      else this.lost();
    } catch (error) {
      if (!signal.aborted) this.#log.debug("a keep-alive got no answer", { error: String(error) });
    }
  }
}
