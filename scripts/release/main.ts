/** The program behind `scripts/release-check`. */
import { spawnSync } from "node:child_process";
import manifest from "../../package.json" with { type: "json" };
// Puts the programs in .tools on the PATH of the steps.
import "../../test/support/hosts/host-programs.ts";
import { root } from "../install/tools.ts";
import { parseReleaseCheck, type Request, USAGE } from "./options.ts";
import { PassedSteps } from "./passed-steps.ts";
import { describeOutdated, runSteps } from "./run-steps.ts";

process.exitCode = main(process.argv.slice(2));

function main(args: readonly string[]): number {
  const passedSteps = new PassedSteps(root);
  let request: Request;
  try {
    request = parseReleaseCheck(args, manifest.version);
  } catch (error) {
    console.error(`${error instanceof Error ? error.message : String(error)}\n${USAGE}`);
    return 2;
  }
  const { action, steps, others } = request;
  if (action === "run") {
    spawnSync("scripts/install/test-tools.sh", ["programs"], { cwd: root, stdio: "inherit" });
    const hasPassed = runSteps(steps, passedSteps, console.log);
    for (const line of describeOutdated(others, passedSteps)) console.log(line);
    return hasPassed ? 0 : 1;
  }
  if (action === "help") console.log(`${USAGE}\n`);
  for (const step of [...steps, ...others]) {
    if (step === others[0]) console.log("\nThe other steps:");
    console.log(`${step.name.padEnd(20)}  ${step.command.join(" ")}${passedSteps.has(step) ? "  (passed)" : ""}`);
    if (step.paths !== undefined) console.log(`${"".padEnd(20)}  paths: ${step.paths.join(" ")}`);
  }
  return 0;
}
