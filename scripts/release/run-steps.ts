/** Runs steps one at a time, because the time bounds of the chaos run hold only on an idle machine. */
import { spawnSync } from "node:child_process";
import { root } from "../install/tools.ts";

export interface Step {
  readonly name: string;
  readonly command: readonly [program: string, ...args: string[]];
}

export interface Result {
  readonly step: Step;
  readonly hasPassed: boolean;
  readonly minutes: number;
}

export const ALLOWED_SKIPS: readonly string[] = ["--allowed-skips", ".ci/allowed-skips"];

export function npm(script: string, ...args: readonly (string | number)[]): Step["command"] {
  return ["npm", "run", "--silent", script, "--", ...args.map(String)];
}

export function runStep(step: Step): Result {
  const [program, ...args] = step.command;
  console.log(`\n# ${step.name}: ${step.command.join(" ")}`);
  const startedAt = performance.now();
  const { status, error } = spawnSync(program, args, { cwd: root, stdio: "inherit" });
  if (error !== undefined) console.log(error.message);
  return { step, hasPassed: status === 0, minutes: (performance.now() - startedAt) / 60_000 };
}

export function summarize(results: readonly Result[]): string {
  const lines = results.map(
    ({ step, hasPassed, minutes }) => `${hasPassed ? "passed" : "FAILED"}  ${step.name.padEnd(20)} ${minutes.toFixed(1).padStart(6)} min`,
  );
  const passed = results.filter(({ hasPassed }) => hasPassed).length;
  const total = results.reduce((sum, { minutes }) => sum + minutes, 0);
  return ["", ...lines, `${passed} of ${results.length} steps passed in ${total.toFixed(0)} min`].join("\n");
}
