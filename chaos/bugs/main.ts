/** `npm run bugs`: plants each known bug in a copy of the source, and expects its search to find it. */
import { spawn, spawnSync } from "node:child_process";
import { mkdtempDisposableSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { KnownBug } from "./known-bug.ts";
import { type Hunt, parseHunt, selectBugs, USAGE } from "./options.ts";
import { withPlanted } from "./plant-bug.ts";
import { searchFor } from "./searches.ts";

const INSTALLER = join(import.meta.dirname, "../../scripts/install/test-tools.sh");

process.exitCode = await main(process.argv.slice(2));

async function main(args: readonly string[]): Promise<number> {
  let hunt: Hunt;
  try {
    hunt = parseHunt(args);
  } catch (error) {
    console.error(`${messageOf(error)}\n${USAGE}`);
    return 2;
  }
  if (hunt.help) {
    console.log(USAGE);
    return 0;
  }
  const bugs = selectBugs(hunt);
  if (bugs.length === 0) {
    console.error(`no planted bug has "${hunt.only}" in its name`);
    return hunt.allowsNone ? 0 : 2;
  }
  if (hunt.printsNames) {
    for (const { list, name } of bugs) console.log(`${list}\t${name}`);
    return 0;
  }
  const needsPrograms = bugs.some(({ foundBy }) => foundBy.kind === "realRun");
  if (needsPrograms && spawnSync(INSTALLER, ["programs"], { stdio: "inherit" }).status !== 0) return 1;
  return plantEach(bugs, hunt);
}

async function plantEach(bugs: readonly KnownBug[], hunt: Hunt): Promise<number> {
  using directory = mkdtempDisposableSync(join(tmpdir(), "mesarch-planted-"));
  let found = 0;
  for (const bug of bugs) {
    const startedAt = performance.now();
    const title = (): string => `${bug.name} (${((performance.now() - startedAt) / 1_000).toFixed(0)} s)`;
    try {
      const finding = await find(bug, hunt, directory.path);
      console.log(`found   ${title()}: ${finding}`);
      found += 1;
    } catch (error) {
      console.error(messageOf(error));
      console.log(`MISSED  ${title()}`);
    }
  }
  console.log(`${found} of ${bugs.length} planted bugs were found`);
  return found === bugs.length ? 0 : 1;
}

/** Returns the finding. Rejects with the search's output, which shows whether the search missed the bug or failed. */
async function find(bug: KnownBug, hunt: Hunt, directory: string): Promise<string> {
  // Every bug is planted at the same path, so Node's compile cache has all other files. Compiling them takes longer than most seeds.
  const tree = join(directory, "tree");
  const { parts, args, findingIn } = searchFor(bug, hunt, tree);
  const cache = bug.foundBy.kind === "seeds" && { NODE_COMPILE_CACHE: join(directory, "compiled") };
  // The harness runs the command of --framework in INIT_CWD, which npm has set to the original checkout.
  const env = { ...process.env, ...cache, INIT_CWD: tree };
  const output = await withPlanted(bug, parts, (cwd) => outputOf(args, cwd, env), tree);
  const finding = findingIn(output);
  if (finding === undefined) throw new Error(`"${bug.name}" was not found by node ${args.join(" ")}:\n${output}`);
  return finding;
}

function outputOf(args: readonly string[], cwd: string, env: NodeJS.ProcessEnv): Promise<string> {
  return new Promise((resolve, reject) => {
    const child = spawn(process.execPath, ["--disable-warning=ExperimentalWarning", ...args], { cwd, env, stdio: ["ignore", "pipe", "pipe"] });
    let output = "";
    for (const stream of [child.stdout, child.stderr]) stream.setEncoding("utf8").on("data", (text: string) => (output += text));
    child.once("error", reject);
    child.once("close", () => resolve(output));
  });
}

function messageOf(error: unknown): string {
  return error instanceof Error ? error.message : String(error);
}
