/** Frameworks that are subscribed: one subscription each. */
import type { Caller } from "../../model/access/caller.ts";
import type { FrameworkConstraints } from "../../model/offers/offer-constraints.ts";
import type { FrameworkRecord } from "../../../wire/gen/mesarch/v1/registry.ts";
import type { SubscriptionId } from "../step/input.ts";

/** Calls that name it may come on any connection. */
export interface Subscription {
  readonly id: SubscriptionId;
  readonly frameworkId: string;
  /** The credentials of the SUBSCRIBE, or of the latest call that needed permissions (1.7). */
  readonly caller: Caller;
  /** Capabilities as the framework announced them, by name: "PARTITION_AWARE", "MULTI_ROLE", "GPU_RESOURCES", … */
  readonly capabilities: ReadonlySet<string>;
  /** In this leader's memory only, as its next SUBSCRIBE brings them again. */
  readonly constraints: FrameworkConstraints;
  readonly offers: Set<string>;
  /** A framework is unresponsive from when an old offer of it is rescinded until it answers any offer (10.2). */
  readonly answers: { isUnresponsive: boolean };
  /** When it began, monotonic milliseconds: from then on it heard everything (7.5). */
  readonly since: number;
}

export class Subscriptions {
  readonly #unwritten = new Map<string, FrameworkRecord>();
  readonly #byId = new Map<SubscriptionId, Subscription>();
  readonly #byFramework = new Map<string, Subscription>();

  get byId(): ReadonlyMap<SubscriptionId, Subscription> {
    return this.#byId;
  }

  get byFramework(): ReadonlyMap<string, Subscription> {
    return this.#byFramework;
  }

  /** Rows of frameworks that came while the registry took no writes, as they are to be (3.5); also of those that left since. */
  get unwritten(): ReadonlyMap<string, FrameworkRecord> {
    return this.#unwritten;
  }

  /** Keeps a framework's row until the registry takes writes again. */
  deferWrite(frameworkId: string, record: FrameworkRecord): void {
    this.#unwritten.set(frameworkId, record);
  }

  /** The deferred row was written, or a newer one replaces it. */
  forgetWrite(frameworkId: string): void {
    this.#unwritten.delete(frameworkId);
  }

  /** Also in place of one with the same ids. */
  put(subscription: Subscription): void {
    this.#byId.set(subscription.id, subscription);
    this.#byFramework.set(subscription.frameworkId, subscription);
  }

  remove({ id, frameworkId }: Subscription): void {
    this.#byId.delete(id);
    this.#byFramework.delete(frameworkId);
  }
}
