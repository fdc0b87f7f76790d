/** Mistakes in telling an agent from its clone (8.6, 8.22). */
import type { PlantedBug } from "./planted-bug.ts";

const SUCCESSION = "src/core/master/agents/succession.ts";
const search = { breaks: ["I91"], flag: "--clones", seeds: 5 } as const;

export const cloneBugs: readonly PlantedBug[] = [
  {
    name: "a refused clone is admitted once its original is off",
    file: SUCCESSION,
    find: 'if (machine === "refused") return "refusedBefore";',
    replace: "",
    ...search,
  },
  {
    name: "a refused clone is not stored",
    file: "src/core/master/agents/duplicates.ts",
    find: "if (isRecorded || others.length >= MAX_DUPLICATES) return;",
    replace: "return;",
    ...search,
  },
  {
    name: "a clone with a higher start counter counts as current",
    file: SUCCESSION,
    find: "past.nonce !== recorded.nonce || ",
    replace: "",
    ...search,
  },
  {
    name: "a clone of a running host counts as current",
    file: SUCCESSION,
    find: " || past.diskChecks < recordedDiskChecks",
    replace: "",
    ...search,
  },
  {
    name: "a clone need not wait for its original",
    file: SUCCESSION,
    find: 'return "succeedsAfterWait";',
    replace: 'return "succeeds";',
    firstSeed: 3,
    ...search,
  },
  {
    name: "a moved disk is taken for a clone",
    file: SUCCESSION,
    find: 'return "succeedsAfterWait";',
    replace: 'return "outdatedCopy";',
    firstSeed: 2,
    ...search,
  },
];
