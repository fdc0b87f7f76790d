/** Tasks that a master ended and reported to their framework. Their rows stay until the report has surely arrived (4.5). */
import type { SubscriptionId } from "../step/input.ts";

export interface Telling {
  readonly subscription: SubscriptionId;
  /** In listening time. */
  readonly at: number;
}

export class EndingsTold {
  readonly #waiting = new Map<string, Telling>();

  /** By launch id, oldest first. */
  get waiting(): ReadonlyMap<string, Telling> {
    return this.#waiting;
  }

  /** Only the first report on a stream counts. Otherwise a framework that reconciles often would keep the row forever. */
  note(launchId: string, subscription: SubscriptionId, at: number): void {
    if (this.#waiting.get(launchId)?.subscription === subscription) return;
    // Deleting first moves it to the end.
    this.#waiting.delete(launchId);
    this.#waiting.set(launchId, { subscription, at });
  }

  forget(launchId: string): void {
    this.#waiting.delete(launchId);
  }
}
