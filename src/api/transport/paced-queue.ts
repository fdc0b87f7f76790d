/** Runs a few pieces of work in each turn of the event loop. Parties take turns, so one that has many delays only itself (13.17). */
import { FairQueue } from "../../util/base/fair-queue.ts";

export class PacedQueue {
  readonly #perTurn: number;
  readonly #schedule: (nextTurn: () => void) => void;
  readonly #waiting = new FairQueue<() => void>();
  /** Pieces that have run since the last turn. A turn is scheduled whenever this is not zero. */
  #started = 0;

  constructor(perTurn: number, schedule: (nextTurn: () => void) => void) {
    this.#perTurn = perTurn;
    this.#schedule = schedule;
  }

  /** Runs `work` immediately if the turn has room. The returned function cancels work that still waits. */
  add(party: string, work: () => void): () => void {
    this.#waiting.add(party, work);
    this.#run();
    return () => this.#waiting.delete(party, work);
  }

  #run(): void {
    while (this.#started < this.#perTurn) {
      const work = this.#waiting.take();
      if (work === undefined) return;
      this.#started += 1;
      if (this.#started === 1) this.#schedule(() => this.#nextTurn());
      work();
    }
  }

  #nextTurn(): void {
    this.#started = 0;
    this.#run();
  }
}
