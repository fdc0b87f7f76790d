/** `npm run sim:bugs`: plants each known bug in a copy of the source, and expects a red run within its seeds. */
import { spawn } from "node:child_process";
import { mkdtempDisposableSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { withPlanted } from "../plant-bug.ts";
import type { PlantedBug } from "./bugs/planted-bug.ts";
import { plantedBugs } from "./planted-bugs.ts";
import { bugsForCommit, sampleOfBugs } from "./rotation.ts";
import { BUGS_USAGE, type Hunt, parseHunt } from "./usage.ts";

/** All that the simulation reads. */
const PARTS = ["src", "chaos", "test/support", "package.json"];

interface Found {
  /** The first flaw, as the run told it; undefined: not found. */
  readonly flaw: string | undefined;
  readonly seconds: number;
}

process.exitCode = await main(process.argv.slice(2));

async function main(args: readonly string[]): Promise<number> {
  let hunt: Hunt;
  try {
    hunt = parseHunt(args);
  } catch (error) {
    console.error(error instanceof Error ? error.message : String(error));
    console.error(BUGS_USAGE);
    return 2;
  }
  const chosen = candidatesOf(hunt).filter(({ name }) => name.includes(hunt.only));
  if (hunt.help) console.log(BUGS_USAGE);
  else if (chosen.length === 0) console.error(`no planted bug has "${hunt.only}" in its name`);
  else return huntFor(chosen, hunt.jobs);
  return hunt.help ? 0 : 2;
}

function candidatesOf({ commit, sample }: Hunt): readonly PlantedBug[] {
  if (sample !== undefined) return sampleOfBugs(commit ?? "0", sample);
  return commit === undefined ? plantedBugs : bugsForCommit(commit);
}

async function huntFor(bugs: readonly PlantedBug[], jobs: number): Promise<number> {
  const missed: string[] = [];
  using directory = mkdtempDisposableSync(join(tmpdir(), "mesarch-planted-"));
  for (const bug of bugs) {
    // One that could not be looked for must not hide what became of the others.
    const { flaw, seconds } = await find(bug, jobs, directory.path).catch((error: unknown): Found => {
      console.error(error instanceof Error ? error.message : String(error));
      return { flaw: undefined, seconds: 0 };
    });
    console.log(`${flaw === undefined ? "MISSED" : "found "}  ${bug.name} (${seconds.toFixed(0)} s, within ${bug.seeds} seeds)${flaw === undefined ? "" : `: ${flaw}`}`);
    if (flaw === undefined) missed.push(bug.name);
  }
  console.log(`${bugs.length - missed.length} of ${bugs.length} planted bugs were found`);
  return missed.length === 0 ? 0 : 1;
}

/** Every bug is planted at the same path, so Node's compile cache has all other files. Compiling them takes longer than most searches. */
async function find(bug: PlantedBug, jobs: number, directory: string): Promise<Found> {
  const startedAt = performance.now();
  const output = await withPlanted(bug, PARTS, (tree) => simulate(tree, bug, jobs, join(directory, "compiled")), join(directory, "tree"));
  const flaw = /^seed \d+ is red: .*$/m.exec(output)?.[0];
  // What did not get to its end has not missed the bug.
  if (flaw === undefined && !/: 0 red$/m.test(output)) throw new Error(`"${bug.name}": the simulation failed:\n${output}`);
  return { flaw, seconds: (performance.now() - startedAt) / 1_000 };
}

function simulate(tree: string, { seeds, firstSeed = 1, minutes, plan, flag, breaks }: PlantedBug, jobs: number, cache: string): Promise<string> {
  return new Promise((resolve, reject) => {
    const args = ["--disable-warning=ExperimentalWarning", "chaos/sim/main.ts", "--seeds", String(seeds), "--seed-base", String(firstSeed), "--jobs", String(jobs), "--quick", "--only", breaks.join(), ...(minutes === undefined ? [] : ["--minutes", String(minutes)]), ...(plan === undefined ? [flag ?? "--tasks-only"] : ["--plan", `chaos/sim/plans/${plan}.json`])];
    const child = spawn(process.execPath, args, { cwd: tree, env: { ...process.env, NODE_COMPILE_CACHE: cache }, stdio: ["ignore", "pipe", "pipe"] });
    let output = "";
    child.stdout.setEncoding("utf8").on("data", (text: string) => (output += text));
    child.stderr.setEncoding("utf8").on("data", (text: string) => (output += text));
    child.once("error", reject);
    child.once("close", () => resolve(output));
  });
}
