/** Checks the invariants after steps. A check takes longer with more rows, so with many tasks it runs only after some steps. */
import { type Violation, violations } from "../../../../src/core/master/invariants.ts";
import type { MasterState } from "../../../../src/core/master/state/state.ts";

/** The interval between checks grows by one step for every this many tasks. */
const TASKS = 32;

export class Recounts {
  #steps = 0;

  after(state: MasterState): readonly Violation[] {
    this.#steps += 1;
    return this.#steps % (1 + Math.floor(state.tables.tasks.size / TASKS)) === 0 ? violations(state) : [];
  }
}
