/** The program behind `scripts/release-check`. */
import { spawnSync } from "node:child_process";
import { randomInt } from "node:crypto";
// Puts the programs in .tools on the PATH of the steps.
import "../../test/support/host-programs.ts";
import { root } from "../install/tools.ts";
import { runSteps } from "./run-steps.ts";
import { parseReleaseCheck, USAGE } from "./steps.ts";

process.exitCode = main(process.argv.slice(2));

function main(args: readonly string[]): number {
  let request: ReturnType<typeof parseReleaseCheck>;
  try {
    request = parseReleaseCheck(args, randomInt(1_000_000, 1_000_000_000));
  } catch (error) {
    console.error(`${error instanceof Error ? error.message : String(error)}\n${USAGE}`);
    return 2;
  }
  const { action, steps } = request;
  if (action === "run") {
    spawnSync("scripts/install/test-tools.sh", ["programs"], { cwd: root, stdio: "inherit" });
    return runSteps(steps, console.log) ? 0 : 1;
  }
  if (action === "help") console.log(`${USAGE}\n`);
  for (const { name, command } of steps) console.log(`${name.padEnd(20)}  ${command.join(" ")}`);
  return 0;
}
