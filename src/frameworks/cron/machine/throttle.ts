/**
 * Limits how fast one principal's jobs write. Even a skipped run is stored, so thousands of jobs that are due every second would use up
 * the write rate that the masters allow cron. The jobs of a principal that is over its budget wait in a queue, as in a short outage.
 */
import { WriteBudget } from "../../common/write-budget.ts";
import type { Job } from "./state.ts";

export class Throttle {
  /** By principal, like the queues. */
  readonly #budgets: Map<string, WriteBudget> = new Map();
  readonly #queues: Map<string, Set<Job>> = new Map();

  /** Returns when the principal may write again. Without authentication, there is no limit. */
  charge(principal: string, bytes: number, now: number): number {
    const budget = this.#budgets.getOrInsertComputed(principal, () => new WriteBudget(principal !== ""));
    budget.queued(bytes, now);
    // `Cron` bounds the pending bytes itself.
    budget.stored(bytes);
    return budget.availableAt;
  }

  /** Queues the job and returns true if it must wait. */
  defer(job: Job, now: number): boolean {
    const { principal } = job.definition.owner;
    const queue = this.#queues.get(principal);
    if (queue === undefined && this.#availableAt(principal) <= now) return false;
    this.#queues.set(principal, (queue ?? new Set<Job>()).add(job));
    return true;
  }

  /** Takes a job whose turn has come. It may have been removed meanwhile. */
  next(now: number): Job | undefined {
    for (const [principal, queue] of this.#queues) {
      if (this.#availableAt(principal) > now) continue;
      const job = queue.values().next().value!;
      queue.delete(job);
      if (queue.size === 0) this.#queues.delete(principal);
      return job;
    }
    return undefined;
  }

  wakeAt(): number {
    return Math.min(...this.#queues.keys().map((principal) => this.#availableAt(principal)));
  }

  #availableAt(principal: string): number {
    return this.#budgets.get(principal)?.availableAt ?? -Infinity;
  }
}
