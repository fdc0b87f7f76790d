/** Follows the policies of the services framework with one long poll (25.5). While no container needs them, it is idle. */
import { NETWORK_POLICIES_PATH, type NetworkPolicy, type PoliciesRequest } from "../../../core/model/network/network-policy.ts";
import type { Clock } from "../../../util/async/clock.ts";
import { Follower, type FollowerOptions } from "../../services-api/follower.ts";
import { parsePolicies } from "./policies.ts";

export interface PolicyConsumer {
  receive(policies: ReadonlyMap<string, NetworkPolicy>): void;
  /** Resolves when the received policies are in effect. */
  apply(): Promise<void>;
}

const WAIT_MS = 2_000;
const RETRY_MS = 1_000;

export class PolicyFeed {
  readonly #clock: Clock;
  readonly #follower: Follower<PoliciesRequest>;
  readonly #consumer: PolicyConsumer;
  readonly #waiters = new Set<() => void>();
  #isNeeded = false;

  constructor(options: FollowerOptions, consumer: PolicyConsumer) {
    this.#clock = options.clock;
    this.#follower = new Follower(options, { path: NETWORK_POLICIES_PATH, retryMs: RETRY_MS });
    this.#consumer = consumer;
  }

  setNeeded(isNeeded: boolean): void {
    if (isNeeded === this.#isNeeded) return;
    this.#isNeeded = isNeeded;
    this.#follower.endOutage();
    this.#follower.interrupt();
  }

  /** Resolves when `isListed` holds, when a poll has failed, or after two seconds. */
  async waitUntil(isListed: () => boolean): Promise<void> {
    const { promise, resolve } = Promise.withResolvers<void>();
    const check = (): void => void ((this.#follower.isFailing || isListed()) && resolve());
    const cancel = this.#clock.after(WAIT_MS, resolve);
    this.#waiters.add(check);
    check();
    await promise;
    cancel();
    this.#waiters.delete(check);
  }

  /** Rejects when the signal fires. */
  run(signal: AbortSignal): Promise<never> {
    let revision: string | undefined;
    return this.#follower.run(signal, async (interruption) => {
      if (!this.#isNeeded) {
        revision = undefined;
        return this.#follower.idle(interruption);
      }
      revision = await this.#follower.poll({ revision }, (reply) => this.#apply(reply), interruption);
      if (revision !== undefined || interruption.aborted) return;
      for (const check of this.#waiters) check();
      await this.#follower.pause(interruption);
    });
  }

  /** Returns the reply's revision. */
  async #apply(reply: unknown): Promise<string> {
    const { revision, policies } = parsePolicies(reply);
    if (policies !== undefined) {
      this.#consumer.receive(policies);
      for (const check of this.#waiters) check();
      await this.#consumer.apply();
    }
    return revision;
  }
}
