/** Mistakes that let a version pass its canary unjudged. */
import type { PlantedBug } from "./planted-bug.ts";

const search = { breaks: ["I93"], flag: "--releases", firstSeed: 1_000 } as const;

export const canaryBugs: readonly PlantedBug[] = [
  {
    name: "canaries: a ready canary makes its version the one that has worked",
    file: "src/frameworks/services/machine/rules/canary.ts",
    find: "if (!isUnpromoted(service)) markProven(state, service);",
    replace: "markProven(state, service);",
    seeds: 10,
    ...search,
  },
  {
    name: "canaries: a takeover forgets that a version is unpromoted",
    file: "src/frameworks/services/machine/load.ts",
    find: "awaitDependencies(state, service);",
    replace: "service.record = { ...service.record, unpromoted: undefined }; awaitDependencies(state, service);",
    seeds: 30,
    ...search,
  },
];
