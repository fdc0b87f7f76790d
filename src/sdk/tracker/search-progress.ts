/**
 * Spreads the comparison of one owner's waiting tasks over several offers, if it costs too much for one.
 *
 * Example: an owner has the queues 1 to 900, and one offer's budget covers 400. The first offer of an agent is compared with 1 to 400.
 * Then queue 901 is added. That agent's second offer is compared with 901, then with 401 to 799, and its third with the rest. Each agent
 * and role has a cursor of its own, so every queue meets every agent, in whatever order the offers arrive.
 */

/** Estimated microseconds for the comparisons of one owner that launch nothing, on one offer. */
const SEARCH_BUDGET = 2_000;
/** Launches count only beyond this, which takes a single very large task. */
const LAUNCH_ALLOWANCE = 20_000;
const MAX_DEBT = 50 * SEARCH_BUDGET;
/** An unfinished search resumes after this long for each of the owner's cursors, so that all of them use about 4 % of the time. */
const PAUSE_SECONDS_PER_CURSOR = 0.05;
/** The cursor of an agent that is never offered again stays until the owner has no waiting task, or until this limit. */
const MAX_CURSORS = 50_000;

interface Cursor {
  /** The position of the first queue that was not compared. */
  readonly next: number;
  /** Queues behind this position were added since the agent's last offer. */
  readonly newest: number;
}

export class SearchProgress {
  /** By agent and role, oldest first. */
  readonly #cursors: Map<string, Cursor> = new Map();
  #credit: number = 0;

  get hasCredit(): boolean {
    return this.#credit > 0;
  }

  get pauseSeconds(): number {
    return this.#cursors.size * PAUSE_SECONDS_PER_CURSOR;
  }

  /** As in deficit round robin, a comparison that exceeded the budget is paid for by the next offers. */
  beginOffer(): void {
    this.#credit = Math.min(this.#credit, 0) + SEARCH_BUDGET;
  }

  spend(cost: number, hasLaunched: boolean): void {
    const charged = hasLaunched ? Math.max(0, cost - LAUNCH_ALLOWANCE) : cost;
    this.#credit = Math.max(-MAX_DEBT, this.#credit - charged);
  }

  /** Returns the order for this source's offer. Queues that its earlier offers were compared with come last, for any budget that is left. */
  order<Queue extends { readonly position: number }>(source: string, byPosition: ReadonlySet<Queue>): Iterable<Queue> {
    const cursor = this.#cursors.get(source);
    if (cursor === undefined) return byPosition;
    const [added, remaining, compared]: [Queue[], Queue[], Queue[]] = [[], [], []];
    for (const queue of byPosition) {
      if (queue.position > cursor.newest) added.push(queue);
      else if (queue.position >= cursor.next) remaining.push(queue);
      else compared.push(queue);
    }
    return added.concat(remaining, compared);
  }

  /** Records that the search stopped before the queue at `position`, or at the end. Returns whether the search is unfinished. */
  stop(source: string, position: number | undefined, newest: number): boolean {
    const earlier = this.#cursors.get(source) ?? { next: 0, newest };
    if (position === undefined || position < earlier.next) {
      this.#cursors.delete(source);
      return false;
    }
    this.#cursors.set(source, { next: position > earlier.newest ? earlier.next : position, newest });
    if (this.#cursors.size > MAX_CURSORS) this.#cursors.delete(this.#cursors.keys().next().value!);
    return true;
  }
}
