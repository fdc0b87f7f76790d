/** Turns the arguments of `scripts/release-check` into steps. */
import { hash, randomInt } from "node:crypto";
import { parseArgs } from "node:util";
import { PASSED_STEPS_FILE } from "./passed-steps.ts";
import { checkSteps, otherSteps, searchSteps, type Step } from "./steps.ts";

export const USAGE = `usage: scripts/release-check [--search] [--only STEP,...] [--seeds N] [--chaos-seconds N] [--bugs TEXT] [--list]
Runs the check of about two hours, and then names the other steps that are out of date.
  --search            run new simulation seeds and stories instead, for about half an hour
  --only STEP,...     run only these steps, which may be any that --list shows; "interop" stands for all of interop-*
  --seeds N           the number of seeds (default 150, or 300 for a search); a third as many run with copies, and ten times as many stories
  --chaos-seconds N   how long to inject faults into real processes (default 300)
  --bugs TEXT         plant only the bugs with TEXT in their names
  --list              print all steps with their commands and paths, and run nothing

A step that has passed is not run again until one of its paths changes. To repeat it, delete its line in ${PASSED_STEPS_FILE}.
Exit code 0: every step passed. 1: a step failed. 2: usage error.`;

/** Lower seeds belong to tests and planted bugs. */
const FIRST_SEED = 1_000_000;

export interface Request {
  readonly action: "help" | "list" | "run";
  readonly steps: readonly Step[];
  /** The steps to name if they are out of date. */
  readonly others: readonly Step[];
}

/** Throws for invalid arguments. */
export function parseReleaseCheck(args: readonly string[], version: string): Request {
  const { values } = parseArgs({
    args: [...args],
    options: {
      search: { type: "boolean", default: false },
      only: { type: "string" },
      seeds: { type: "string" },
      "chaos-seconds": { type: "string", default: "300" },
      bugs: { type: "string" },
      list: { type: "boolean", default: false },
      help: { type: "boolean", short: "h", default: false },
    },
  });
  const seeds = positiveInteger("seeds", values.seeds ?? (values.search ? "300" : "150"));
  const chaosSeconds = positiveInteger("chaos-seconds", values["chaos-seconds"]);
  const seed = FIRST_SEED + (values.search ? randomInt(2 ** 28) : Number.parseInt(hash("sha256", version).slice(0, 7), 16));
  const steps = values.search ? searchSteps(seed, seeds) : checkSteps(seed, seeds, chaosSeconds);
  const others = values.search ? [] : otherSteps(values.bugs);
  const action = values.help ? "help" : values.list ? "list" : "run";
  if (values.only === undefined) return { action, steps, others };
  return { action, steps: select([...steps, ...others], values.only.split(",")), others: [] };
}

function positiveInteger(flag: string, text: string): number {
  if (!/^[1-9]\d*$/.test(text)) throw new Error(`--${flag} must be a positive integer, not "${text}"`);
  return Number(text);
}

function select(all: readonly Step[], wanted: readonly string[]): Step[] {
  const names = all.map(({ name }) => name);
  const selected = wanted.flatMap((each) => {
    const matches = names.includes(each) ? [each] : names.filter((name) => name.startsWith(`${each}-`));
    if (matches.length === 0) throw new Error(`--only: there is no step "${each}"; the steps are ${names.join(", ")}`);
    return matches;
  });
  return all.filter(({ name }) => selected.includes(name));
}
