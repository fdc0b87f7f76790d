/** The invariants after each step. A recount takes longer the more rows there are, so with many it comes after some steps only. */
import { type Violation, violations } from "../../../../src/core/master/invariants.ts";
import type { MasterState } from "../../../../src/core/master/state/state.ts";

/** So many more tasks leave out one more step. */
const TASKS = 32;

export class Recounts {
  #steps = 0;

  after(state: MasterState): readonly Violation[] {
    this.#steps += 1;
    return this.#steps % (1 + Math.floor(state.tables.tasks.size / TASKS)) === 0 ? violations(state) : [];
  }
}
