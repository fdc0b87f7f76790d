import type { TrackerCall } from "./types.ts";

/** Decides when to revive and to suppress offers. */
export class OfferFlow {
  readonly #suppresses: boolean;
  /** `filtered`: some resources were declined since the last revive, perhaps by an earlier process. */
  #state: "open" | "filtered" | "suppressed" = "filtered";
  #wantsOffers: boolean = false;

  constructor(suppresses: boolean) {
    this.#suppresses = suppresses;
  }

  get isSuppressed(): boolean {
    return this.#state === "suppressed";
  }

  requestOffers(): void {
    this.#wantsOffers = true;
  }

  /** The answer to any offer sets a filter. */
  noteOffer(): void {
    if (this.#state === "open") this.#state = "filtered";
  }

  repeatRevive(): void {
    if (this.isSuppressed) return;
    this.#state = "filtered";
    this.#wantsOffers = true;
  }

  nextCall(hasWaitingTasks: boolean): TrackerCall | undefined {
    const wantsOffers = this.#wantsOffers;
    this.#wantsOffers = false;
    if (hasWaitingTasks && wantsOffers && this.#state !== "open") {
      this.#state = "open";
      return { type: "revive" };
    }
    if (!hasWaitingTasks && this.#suppresses && !this.isSuppressed) {
      this.#state = "suppressed";
      return { type: "suppress" };
    }
    return undefined;
  }
}
