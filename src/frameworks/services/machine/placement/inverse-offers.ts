/** The latest inverse offer for each agent, and the framework's response to it. Nothing is stored: each subscription gets them again. */
import type { InverseOfferResponse } from "../../../common/machine-runner.ts";

/** `window` is also a drain of an older master, whose inverse offers do not name a mode. */
export type DrainMode = "window" | "deadline" | "safe" | "safe_stop_immovable";

export interface Announcement {
  readonly mode: DrainMode;
  readonly start: number;
  /** Infinity for a drain, and for a window without a duration. */
  readonly end: number;
}

interface Entry extends Announcement {
  /** Undefined once the inverse offer is answered or rescinded. */
  outstandingId: string | undefined;
  wasAccepted: boolean | undefined;
}

/**
 * The master rescinds only unanswered inverse offers, and that is the only sign that a drain was cancelled. So a response asks for
 * the inverse offer again after this time, and the repeated one stays unanswered until the response changes.
 */
const REFUSE_SECONDS = 1;

export class InverseOffers {
  /** The agents whose response may have changed. */
  readonly dirty = new Set<string>();
  readonly #byAgent = new Map<string, Entry>();
  readonly #agentsById = new Map<string, string>();

  get agentIds(): Iterable<string> {
    return this.#byAgent.keys();
  }

  get(agentId: string): Announcement | undefined {
    return this.#byAgent.get(agentId);
  }

  agentOf(offerId: string): string | undefined {
    return this.#agentsById.get(offerId);
  }

  add(agentId: string, offerId: string, { mode, start, end }: Announcement): void {
    const before = this.#byAgent.get(agentId);
    const isRepeated = before?.mode === mode && before.start === start && before.end === end;
    this.#close(agentId);
    this.#byAgent.set(agentId, { mode, start, end, outstandingId: offerId, wasAccepted: isRepeated ? before.wasAccepted : undefined });
    this.#agentsById.set(offerId, agentId);
  }

  /** Returns the call to make, unless no inverse offer is outstanding or the master already has this response. */
  respond(agentId: string, accepts: boolean): InverseOfferResponse | undefined {
    const entry = this.#byAgent.get(agentId);
    if (entry?.outstandingId === undefined || entry.wasAccepted === accepts) return undefined;
    const inverseOfferId = entry.outstandingId;
    this.#close(agentId);
    entry.wasAccepted = accepts;
    return { type: accepts ? "acceptInverseOffers" : "declineInverseOffers", inverseOfferId, refuseSeconds: REFUSE_SECONDS };
  }

  delete(agentId: string): void {
    this.#close(agentId);
    this.#byAgent.delete(agentId);
  }

  #close(agentId: string): void {
    const entry = this.#byAgent.get(agentId);
    if (entry?.outstandingId === undefined) return;
    this.#agentsById.delete(entry.outstandingId);
    entry.outstandingId = undefined;
  }
}
