/**
 * The steps of `scripts/release-check`, and those that run again after a fix.
 *
 *     in the last check                    --again runs
 *     a step has failed or has not ended   that step
 *     test files have failed               those files, instead of both tiers
 *     in every case                        lint and the gate, because a fix can break something else
 */
import { ALLOWED_SKIPS, npm, type Step } from "./run-steps.ts";

/** The steps and test files that have not passed yet. */
export interface Remaining {
  readonly steps: readonly string[];
  readonly files: readonly string[];
}

/** `scripts/test` writes the names of the failed files here. Git ignores the folder. */
export const FAILED_FILES = ".tools/release-check/failed-files";

const LINT: Step = { name: "lint", command: npm("check") };
const GATE = testStep("gate", "--gate");

/** The quick steps come first. */
export const CHECK_STEPS: readonly Step[] = [
  LINT,
  { name: "packages", command: npm("package", "deb", "npm") },
  { name: "quickstart", command: ["scripts/quickstart"] },
  { name: "upgrade", command: ["scripts/interop", "roll", "upgrade", ...ALLOWED_SKIPS] },
  testStep("tests", "--all"),
];

export const EVERYTHING: Remaining = { steps: CHECK_STEPS.map(({ name }) => name), files: [] };

export function stepsFor({ steps, files }: Remaining): Step[] {
  const unfinished = CHECK_STEPS.filter((step) => step === LINT || steps.includes(step.name));
  if (steps.includes("tests")) return unfinished;
  return [...unfinished, ...(files.length > 0 ? [testStep("failed-files", ...files)] : []), GATE];
}

/** `failedFiles` is empty unless the step is a run of tests that has ended with failures. */
export function afterStep({ steps, files }: Remaining, name: string, hasPassed: boolean, failedFiles: readonly string[]): Remaining {
  if (!hasPassed && failedFiles.length === 0) return { steps, files };
  const earlier = name === "failed-files" ? [] : files;
  return { steps: steps.filter((each) => each !== name), files: [...new Set([...earlier, ...failedFiles])] };
}

function testStep(name: string, ...selection: readonly string[]): Step {
  return { name, command: ["scripts/test", ...selection, ...ALLOWED_SKIPS, "--failed-files", FAILED_FILES] };
}
