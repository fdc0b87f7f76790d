/** Runs steps one at a time, because the time bounds of the chaos run hold only on an idle machine. */
import { spawnSync } from "node:child_process";
import { root } from "../install/tools.ts";
import type { PassedSteps } from "./passed-steps.ts";
import type { Step } from "./steps.ts";

/** Leaves out the steps that have passed earlier, continues after a failure, and ends with a summary. Returns whether every step passed. */
export function runSteps(steps: readonly Step[], passedSteps: PassedSteps, print: (line: string) => void): boolean {
  const results = steps.map((step, index) => {
    const { name, command } = step;
    const result = (passed: boolean, time: string): { passed: boolean; line: string } => ({
      passed,
      line: `${passed ? "passed" : "FAILED"}  ${name.padEnd(20)} ${time.padStart(8)}  ${command.join(" ")}`,
    });
    if (passedSteps.has(step)) return result(true, "earlier");
    const [program, ...args] = command;
    print(`\n[${index + 1}/${steps.length}] ${name}: ${command.join(" ")}`);
    const digest = passedSteps.digestOf(step);
    if (step.paths !== undefined && digest === undefined) print("Its files have uncommitted changes, so its result is not recorded.");
    const startedAt = performance.now();
    const { status, error } = spawnSync(program, args, { cwd: root, stdio: "inherit" });
    if (error !== undefined) print(error.message);
    if (status === 0) passedSteps.add(step, digest);
    return result(status === 0, `${((performance.now() - startedAt) / 1_000).toFixed(0)} s`);
  });
  print("");
  for (const { line } of results) print(line);
  const passedCount = results.filter(({ passed }) => passed).length;
  print(`${passedCount} of ${steps.length} steps passed`);
  return passedCount === steps.length;
}

export function describeOutdated(steps: readonly Step[], passedSteps: PassedSteps): string[] {
  const names = steps.filter((step) => !passedSteps.has(step)).map(({ name }) => name);
  if (names.length === 0) return [];
  return ["These other steps have not passed since their paths changed. To run them:", `  scripts/release-check --only ${names.join()}`];
}
