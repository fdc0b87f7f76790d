/** Planted bugs in the layout and the history of the registry. */
import type { PlantedBug } from "./planted-bug.ts";

export const registryBugs: readonly PlantedBug[] = [
  {
    name: "a leader knows the age of its own revisions only",
    file: "src/master/leading/housekeeping.ts",
    find: "this.#samples = beginnings(options.tables, options.clock.now())",
    replace: "this.#samples = beginnings(options.tables, options.clock.now()).slice(1_000)",
    breaks: ["end"],
    seeds: 40,
    minutes: 20,
  },
  {
    name: "a store that was set back is taken on trust",
    file: "src/core/master/state/lineage.ts",
    find: "if (meta === undefined || generation < meta.generation) return false;",
    replace: "if (meta === undefined || generation <= meta.generation) return false;",
    breaks: ["I8", "complaints"],
    seeds: 10,
    firstSeed: 21,
  },
  {
    name: "4.6 a load ignores the state row of a task",
    file: "src/master/registry-reader.ts",
    find: "else this.#apply(changeOf(task, decoded.state!));",
    replace: "else this.#pending = task;",
    breaks: ["end"],
    seeds: 1,
  },
  {
    name: "4.6 a deleted task leaves its state row behind",
    file: "src/master/registry-writer.ts",
    find: "return [this.#whole(change, false), deletion(stateKey(id))];",
    replace: "return [this.#whole(change, false)];",
    breaks: ["end"],
    seeds: 1,
    firstSeed: 4,
  },
  {
    name: "3.10 a head counts the deletion of a state row",
    file: "src/core/registry/state-rows.ts",
    find: "if (value !== undefined || launchOfStateKey(key) === undefined) countedOps",
    replace: "countedOps",
    breaks: ["I1"],
    seeds: 1,
    firstSeed: 4,
  },
  {
    name: "13.1 a feature converts the registry without a command",
    file: "src/core/master/state/format.ts",
    find: "{ ...tables.meta!, format }",
    replace: "{ ...tables.meta!, format: 4 }",
    breaks: ["end"],
    seeds: 1,
    firstSeed: 11,
  },
];
