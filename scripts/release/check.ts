/** The program behind `scripts/release-check`. It writes no tracked file. */
import { existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { root } from "../install/tools.ts";
import { afterStep, CHECK_STEPS, EVERYTHING, FAILED_FILES, type Remaining, stepsFor } from "./check-steps.ts";
import { runStep, summarize } from "./run-steps.ts";

const USAGE = `usage: scripts/release-check [--again]
Checks a release in about two hours. Run it as root, on an idle machine. Its steps are:
${CHECK_STEPS.map(({ name, command }) => `  ${name.padEnd(12)}${command.join(" ")}`).join("\n")}

  --again   after a fix or an interruption: run lint, the gate, and the steps and test files that have not passed

Exit code 0: every step passed. 1: a step failed. 2: usage error.`;

const failedFilesPath = join(root, FAILED_FILES);
const remainingPath = join(dirname(failedFilesPath), "remaining.json");

process.exitCode = main(process.argv.slice(2).join(" "));

function main(option: string): number {
  if (option === "") return check(EVERYTHING);
  if (option !== "--again") {
    console.log(USAGE);
    return option === "--help" || option === "-h" ? 0 : 2;
  }
  if (existsSync(remainingPath)) return check(JSON.parse(readFileSync(remainingPath, "utf8")) as Remaining);
  console.error("This checkout has no earlier check. Run scripts/release-check without --again.");
  return 2;
}

function check(remaining: Remaining): number {
  mkdirSync(dirname(remainingPath), { recursive: true });
  writeFileSync(remainingPath, JSON.stringify(remaining));
  const results = stepsFor(remaining).map((step) => {
    writeFileSync(failedFilesPath, "");
    const result = runStep(step);
    remaining = afterStep(remaining, step.name, result.hasPassed, readFileSync(failedFilesPath, "utf8").split("\n").filter(Boolean));
    writeFileSync(remainingPath, JSON.stringify(remaining));
    return result;
  });
  console.log(summarize(results));
  if (results.every(({ hasPassed }) => hasPassed)) return 0;
  console.log("After a fix, run: scripts/release-check --again");
  return 1;
}
