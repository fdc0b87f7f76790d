/** The inverse offers of this leadership. Like offers, they exist only in the leader's memory (17.3). */
import type { InverseOffer } from "../../../wire/gen/mesos/v1/mesos.ts";
import type { SubscriptionId } from "../step/input.ts";

/** The latest inverse offer to one framework for one agent. */
export interface SentInverseOffer {
  readonly id: string;
  readonly frameworkId: string;
  readonly agentId: string;
  readonly subscription: SubscriptionId;
  readonly message: InverseOffer;
  /** False once the framework has responded. */
  readonly isOutstanding: boolean;
  /** When its timeout or the framework's filter ends, in monotonic milliseconds. */
  readonly repeatAt: number;
  /** Identifies the safe drain that it was sent for. Each one needs a new response, even if the unavailability is the same. */
  readonly safeDrainStartedMs: number | undefined;
}

export class InverseOffers {
  readonly #byAgent = new Map<string, Map<string, SentInverseOffer>>();
  readonly #byFramework = new Map<string, Map<string, SentInverseOffer>>();

  get isEmpty(): boolean {
    return this.#byAgent.size === 0;
  }

  get agentIds(): Iterable<string> {
    return this.#byAgent.keys();
  }

  onAgent(agentId: string): SentInverseOffer[] {
    return [...(this.#byAgent.get(agentId)?.values() ?? [])];
  }

  ofFramework(frameworkId: string): Iterable<SentInverseOffer> {
    return this.#byFramework.get(frameworkId)?.values() ?? [];
  }

  byId(frameworkId: string, id: string): SentInverseOffer | undefined {
    return this.#byFramework.get(frameworkId)?.get(id);
  }

  byAgent(frameworkId: string, agentId: string): SentInverseOffer | undefined {
    return this.#byAgent.get(agentId)?.get(frameworkId);
  }

  /** Replaces the framework's previous inverse offer for the same agent. */
  put(offer: SentInverseOffer): void {
    const { id, frameworkId, agentId } = offer;
    this.remove(frameworkId, agentId);
    this.#byAgent.set(agentId, (this.#byAgent.get(agentId) ?? new Map<string, SentInverseOffer>()).set(frameworkId, offer));
    this.#byFramework.set(frameworkId, (this.#byFramework.get(frameworkId) ?? new Map<string, SentInverseOffer>()).set(id, offer));
  }

  remove(frameworkId: string, agentId: string): void {
    const offer = this.byAgent(frameworkId, agentId);
    if (offer === undefined) return;
    deleteFrom(this.#byAgent, agentId, frameworkId);
    deleteFrom(this.#byFramework, frameworkId, offer.id);
  }
}

function deleteFrom(index: Map<string, Map<string, SentInverseOffer>>, outer: string, inner: string): void {
  const offers = index.get(outer)!;
  offers.delete(inner);
  if (offers.size === 0) index.delete(outer);
}
