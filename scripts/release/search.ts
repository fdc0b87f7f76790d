/** The program behind `scripts/search`. */
import { spawnSync } from "node:child_process";
import { randomInt } from "node:crypto";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { parseArgs } from "node:util";
// Puts the programs in .tools on the PATH of the steps.
import "../../test/support/hosts/host-programs.ts";
import { commitOf } from "../build/commit.ts";
import { root } from "../install/tools.ts";
import { fits, formatLastRuns, LAST_RUNS_FILE, oldestFirst, parseLastRuns } from "./last-runs.ts";
import { type Result, runStep, type Step, summarize } from "./run-steps.ts";
import { searchSteps, selectSteps } from "./search-steps.ts";

const USAGE = `usage: scripts/search [--hours N] [--only STEP,...] [--list]
Searches for new faults, beginning with the step that ran longest ago. Run it as root, on an idle machine.
  --hours N         start only the steps whose last duration fits into the time that is left
  --only STEP,...   choose from these steps; "interop" stands for all of interop-*
  --list            print the steps in their order, with their last runs, and run nothing

Give at least one of them. Each run is recorded in ${LAST_RUNS_FILE}.
Exit code 0: every step passed. 1: a step failed, or none has run. 2: usage error.`;

/** Lower seeds belong to tests and planted bugs. */
const FIRST_SEED = 1_000_000;

const path = join(root, LAST_RUNS_FILE);
const lastRuns = parseLastRuns(readFileSync(path, "utf8"));

try {
  process.exitCode = main();
} catch (error) {
  console.error(`${(error as Error).message}\n${USAGE}`);
  process.exitCode = 2;
}

function main(): number {
  const { values } = parseArgs({
    options: { hours: { type: "string" }, only: { type: "string" }, list: { type: "boolean" }, help: { type: "boolean", short: "h" } },
  });
  if (values.help === true) {
    console.log(USAGE);
    return 0;
  }
  if (Object.keys(values).length === 0) throw new Error("an option is needed, because all steps together take more than a day");
  const hours = Number(values.hours ?? Infinity);
  if (!(hours > 0)) throw new Error(`--hours must be a positive number, not "${values.hours}"`);
  const all = searchSteps(FIRST_SEED + randomInt(2 ** 28));
  const steps = oldestFirst(values.only === undefined ? all : selectSteps(all, values.only.split(",")), lastRuns);
  if (values.list !== true) return search(steps, hours);
  for (const step of steps) console.log(describe(step));
  return 0;
}

function search(steps: readonly Step[], hours: number): number {
  spawnSync("scripts/install/test-tools.sh", ["programs"], { cwd: root, stdio: "inherit" });
  const results: Result[] = [];
  const leftOut: string[] = [];
  for (const step of steps) {
    if (fits(step, lastRuns, hours * 60 - performance.now() / 60_000)) results.push(runAndRecord(step));
    else leftOut.push(step.name);
  }
  console.log(summarize(results));
  if (leftOut.length > 0) console.log(`These did not fit into the time: ${leftOut.join(", ")}`);
  return results.length > 0 && results.every(({ hasPassed }) => hasPassed) ? 0 : 1;
}

function runAndRecord(step: Step): Result {
  const commit = commitOf(root) ?? "unknown";
  const result = runStep(step);
  // A step that fails may end early, so its time does not shorten the estimate.
  const minutes = Math.max(Math.ceil(result.minutes), result.hasPassed ? 0 : (lastRuns.get(step.name)?.minutes ?? 0));
  const date = Temporal.Now.instant().toString({ smallestUnit: "minute" });
  lastRuns.set(step.name, { commit, date, result: result.hasPassed ? "passed" : "FAILED", minutes });
  writeFileSync(path, formatLastRuns(lastRuns));
  return result;
}

function describe({ name, command }: Step): string {
  const run = lastRuns.get(name);
  const last = run === undefined ? "no run is recorded" : `${run.result} at ${run.commit} on ${run.date.slice(0, 10)}`;
  return `${name.padEnd(22)}${last.padEnd(40)}${command.join(" ")}`;
}
