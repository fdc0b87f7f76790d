/** Runs steps one at a time, because the time bounds of the chaos run hold only on an idle machine. */
import { spawnSync } from "node:child_process";
import { root } from "../install/tools.ts";
import type { Step } from "./steps.ts";

/** Continues after a failure and ends with a summary. Returns whether every step passed. */
export function runSteps(steps: readonly Step[], print: (line: string) => void): boolean {
  const results = steps.map(({ name, command }, index) => {
    const [program, ...args] = command;
    print(`\n[${index + 1}/${steps.length}] ${name}: ${command.join(" ")}`);
    const startedAt = performance.now();
    const { status, error } = spawnSync(program, args, { cwd: root, stdio: "inherit" });
    if (error !== undefined) print(error.message);
    const seconds = ((performance.now() - startedAt) / 1_000).toFixed(0);
    const passed = status === 0;
    return { passed, line: `${passed ? "passed" : "FAILED"}  ${name.padEnd(10)} ${seconds.padStart(6)} s  ${command.join(" ")}` };
  });
  print("");
  for (const { line } of results) print(line);
  const passedCount = results.filter(({ passed }) => passed).length;
  print(`${passedCount} of ${steps.length} steps passed`);
  return passedCount === steps.length;
}
