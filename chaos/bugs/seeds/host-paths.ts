/** Mistakes that keep an instance with host paths from starting. */
import type { PlantedBug } from "./planted-bug.ts";

export const hostPathBugs: readonly PlantedBug[] = [
  {
    name: "an instance with a log directory waits for its full host",
    file: "src/frameworks/services/machine/tasks/full-homes.ts",
    find: "return this.#lack.ms >= FULL_HOME_MS;",
    replace: "return false;",
    breaks: ["I92"],
    plan: "full-home",
    seeds: 3,
  },
];
