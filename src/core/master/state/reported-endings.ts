/** Tasks that a master ended and reported to their framework. Their rows stay until the report has surely arrived (4.5). */
import type { SubscriptionId } from "../step/input.ts";

export interface EndingReport {
  readonly subscription: SubscriptionId;
  /** In listening time. */
  readonly at: number;
}

export class ReportedEndings {
  readonly #waiting = new Map<string, EndingReport>();

  /** By launch id, oldest first. */
  get waiting(): ReadonlyMap<string, EndingReport> {
    return this.#waiting;
  }

  /** Only the first report on a stream counts. Otherwise a framework that reconciles often would keep the row forever. */
  record(launchId: string, subscription: SubscriptionId, at: number): void {
    if (this.#waiting.get(launchId)?.subscription === subscription) return;
    // Deleting first moves it to the end.
    this.#waiting.delete(launchId);
    this.#waiting.set(launchId, { subscription, at });
  }

  forget(launchId: string): void {
    this.#waiting.delete(launchId);
  }
}
