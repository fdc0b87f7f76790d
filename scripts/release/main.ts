/** The program behind `scripts/release-check`. */
import { spawnSync } from "node:child_process";
import { randomInt } from "node:crypto";
// Puts the programs in .tools on the PATH of the steps.
import "../../test/support/hosts/host-programs.ts";
import { root } from "../install/tools.ts";
import { PassedSteps } from "./passed-steps.ts";
import { runSteps } from "./run-steps.ts";
import { parseReleaseCheck, USAGE } from "./steps.ts";

process.exitCode = main(process.argv.slice(2));

function main(args: readonly string[]): number {
  const passedSteps = new PassedSteps(root);
  const { commit } = passedSteps;
  // Each commit gets new seeds, and a check that continues gets the same ones.
  const seed = 1_000_000 + (commit === undefined ? randomInt(2 ** 28) : Number.parseInt(commit.slice(0, 7), 16));
  let request: ReturnType<typeof parseReleaseCheck>;
  try {
    request = parseReleaseCheck(args, seed);
  } catch (error) {
    console.error(`${error instanceof Error ? error.message : String(error)}\n${USAGE}`);
    return 2;
  }
  const { action, steps } = request;
  if (action === "run") {
    spawnSync("scripts/install/test-tools.sh", ["programs"], { cwd: root, stdio: "inherit" });
    if (commit === undefined) console.log("The checkout has uncommitted changes, so the steps that pass are not remembered.");
    return runSteps(steps, passedSteps, console.log) ? 0 : 1;
  }
  if (action === "help") console.log(`${USAGE}\n`);
  for (const step of steps) console.log(`${step.name.padEnd(20)}  ${step.command.join(" ")}${passedSteps.has(step) ? "  (passed)" : ""}`);
  return 0;
}
