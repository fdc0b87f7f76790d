/** Follows the policies of the services framework with one long poll (25.5). While no container needs them, it is idle. */
import type { ServicesApi } from "../../../core/interfaces/services-api.ts";
import { NETWORK_POLICIES_PATH, type NetworkPolicy, type PoliciesRequest } from "../../../core/model/network-policy.ts";
import { abortable, anySignal, delay, withDeadline } from "../../../util/async/abort.ts";
import type { Clock } from "../../../util/async/clock.ts";
import { parsePolicies } from "./policies.ts";

export interface PolicyFeedOptions {
  readonly api: Pick<ServicesApi, "call">;
  readonly agentId: () => string;
  readonly clock: Clock;
  /** Called once for as long as the framework does not respond. */
  readonly onUnreachable: (error: unknown) => void;
}

export interface PolicyConsumer {
  receive(policies: ReadonlyMap<string, NetworkPolicy>): void;
  /** Resolves when the received policies are in effect. */
  apply(): Promise<void>;
}

const WAIT_MS = 2_000;
/** Longer than the framework holds a poll. */
const POLL_TIMEOUT_MS = 30_000;
const RETRY_MS = 1_000;
/** A takeover by a standby takes less than this, and is not reported. */
const QUIET_MS = 15_000;

export class PolicyFeed {
  readonly #options: PolicyFeedOptions;
  readonly #consumer: PolicyConsumer;
  readonly #waiters = new Set<() => void>();
  #isNeeded = false;
  #changed = new AbortController();
  #outage: { readonly since: number; isReported: boolean } | undefined;

  constructor(options: PolicyFeedOptions, consumer: PolicyConsumer) {
    this.#options = options;
    this.#consumer = consumer;
  }

  setNeeded(isNeeded: boolean): void {
    if (isNeeded === this.#isNeeded) return;
    this.#isNeeded = isNeeded;
    this.#outage = undefined;
    this.#changed.abort();
  }

  /** Resolves when `isListed` holds, when a poll has failed, or after two seconds. */
  async waitUntil(isListed: () => boolean): Promise<void> {
    const { promise, resolve } = Promise.withResolvers<void>();
    const check = (): void => void ((this.#outage !== undefined || isListed()) && resolve());
    const cancel = this.#options.clock.after(WAIT_MS, resolve);
    this.#waiters.add(check);
    check();
    await promise;
    cancel();
    this.#waiters.delete(check);
  }

  /** Rejects when the signal fires. */
  async run(signal: AbortSignal): Promise<never> {
    for (let revision: string | undefined; ;) {
      signal.throwIfAborted();
      this.#changed = new AbortController();
      using round = anySignal([signal, this.#changed.signal]);
      try {
        revision = await (this.#isNeeded ? this.#poll(revision, round.signal) : abortable(new Promise<never>(() => {}), round.signal));
      } catch (error) {
        revision = undefined;
        if (round.signal.aborted) continue;
        this.#noteFailure(error);
        await delay(RETRY_MS, round.signal, this.#options.clock).catch(() => {});
      }
    }
  }

  async #poll(known: string | undefined, signal: AbortSignal): Promise<string> {
    const { api, agentId, clock } = this.#options;
    const body: PoliciesRequest = { agentId: agentId(), revision: known };
    using deadline = withDeadline(signal, POLL_TIMEOUT_MS, clock);
    const { revision, policies } = parsePolicies(await api.call({ method: "POST", path: NETWORK_POLICIES_PATH, body, signal: deadline.signal }));
    if (policies !== undefined) {
      this.#consumer.receive(policies);
      for (const check of this.#waiters) check();
      await this.#consumer.apply();
    }
    this.#outage = undefined;
    return revision;
  }

  #noteFailure(error: unknown): void {
    const now = this.#options.clock.now();
    this.#outage ??= { since: now, isReported: false };
    for (const check of this.#waiters) check();
    // A framework of an earlier release has no policies.
    const isMissing = (error as { readonly code?: unknown }).code === "not_found";
    if (isMissing || this.#outage.isReported || now - this.#outage.since < QUIET_MS) return;
    this.#outage.isReported = true;
    this.#options.onUnreachable(error);
  }
}
