/** Bugs that only seeds with release steps show. */
import type { PlantedBug } from "./planted-bug.ts";

type Bug = Omit<PlantedBug, "seeds" | "breaks">;

const bugs: readonly Bug[] = [
  {
    name: "a takeover forgets the step that was launched",
    file: "src/frameworks/services/machine/load.ts",
    find: "adoptStep(state, service);",
    replace: "service.record = { ...service.record, step: undefined };",
  },
  {
    name: "a step with an unknown outcome is launched again",
    file: "src/frameworks/services/machine/rollout/release-steps.ts",
    find: "if (step?.attemptId === attemptOf(service))",
    replace: 'if (step?.attemptId === attemptOf(service) && step.state !== "unknown")',
  },
  {
    name: "a step that was waiting in a restored backup is repeated",
    file: "src/frameworks/services/machine/rollout/release-steps.ts",
    find: "if (predatesRestore(state, attemptOf(service)))",
    replace: "if (false)",
  },
  {
    name: "the success of an earlier step counts for the current version",
    file: "src/frameworks/services/machine/rollout/release-steps.ts",
    find: "pendingSteps?.filter((each) => each !== runVersion)",
    replace: "[]",
  },
  {
    name: "a repeated request begins another attempt",
    file: "src/frameworks/services/machine/changes/commit.ts",
    find: "unlessRepeated(state, edit, options)",
    replace: "edit",
  },
];

export const releaseBugs: readonly PlantedBug[] = bugs.map((bug) => ({
  ...bug,
  name: `releases: ${bug.name}`,
  breaks: ["I58"],
  flag: "--releases",
  seeds: 60,
}));
