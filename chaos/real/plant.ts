/** `npm run chaos:bugs`: plants each known bug in a copy of the source, and expects a run of real processes to find it. */
import { spawn } from "node:child_process";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { withPlanted } from "../plant-bug.ts";
import { frameworkBugs } from "./frameworks/planted-bugs.ts";
import { type PlantedBug, plantedBugs } from "./planted-bugs.ts";
import { userFrameworkBugs } from "./user-framework/planted-bugs.ts";

const USAGE = `usage: npm run chaos:bugs [-- --only TEXT]
  --only TEXT   bugs with TEXT in their names

Exit code 0: all were found. 1: one was missed. 2: usage.`;
const PARTS = ["package.json", "src", "chaos", "scripts"];

process.exitCode = await main(process.argv.slice(2));

async function main(args: readonly string[]): Promise<number> {
  let only: string;
  try {
    const { values } = parseArgs({
      args: [...args],
      options: { only: { type: "string", default: "" }, help: { type: "boolean", short: "h", default: false } },
    });
    if (values.help) {
      console.log(USAGE);
      return 0;
    }
    only = values.only;
  } catch (error) {
    console.error(`${error instanceof Error ? error.message : String(error)}\n${USAGE}`);
    return 2;
  }
  const chosen = [...plantedBugs, ...frameworkBugs, ...userFrameworkBugs].filter(({ name }) => name.includes(only));
  if (chosen.length === 0) {
    console.error(`no planted bug has "${only}" in its name`);
    return 2;
  }
  let missed = 0;
  for (const bug of chosen) {
    const broken = await withPlanted(bug, PARTS, (tree) => brokenIn(tree, bug)).catch((error: unknown) => {
      console.error(error instanceof Error ? error.message : String(error));
      return undefined;
    });
    console.log(broken === undefined ? `MISSED  ${bug.name}` : `found   ${bug.name}: ${broken}`);
    if (broken === undefined) missed += 1;
  }
  console.log(`${chosen.length - missed} of ${chosen.length} planted bugs were found`);
  return missed === 0 ? 0 : 1;
}

/** Returns the expected invariant that was violated, with its first finding. Otherwise it rejects with the run's output. */
async function brokenIn(tree: string, { name, run, breaks }: PlantedBug): Promise<string> {
  const output = await outputOf(tree, ["chaos/real/main.ts", ...run, "--invariants", "--report", join(tree, "report")]);
  if (!/^Verdict /m.test(output)) throw new Error(`"${name}": the run failed:\n${output}`);
  const broken = breaks.find((invariant) => new RegExp(`^RED ${invariant} +violated`, "m").test(output));
  if (broken === undefined) throw new Error(`"${name}": the run did not violate ${breaks.join(" or ")}:\n${output}`);
  const finding = new RegExp(`^Violated +${broken}\\b.*\\n +(.*)`, "m").exec(output)?.[1];
  return `${broken} (${finding})`;
}

function outputOf(tree: string, args: readonly string[]): Promise<string> {
  return new Promise((resolve, reject) => {
    // The command of --framework runs in INIT_CWD, which npm has set to the original checkout.
    const env = { ...process.env, INIT_CWD: tree };
    const child = spawn(process.execPath, ["--disable-warning=ExperimentalWarning", ...args], { cwd: tree, env, stdio: ["ignore", "pipe", "pipe"] });
    let output = "";
    for (const stream of [child.stdout, child.stderr]) stream.setEncoding("utf8").on("data", (text: string) => (output += text));
    child.once("error", reject);
    child.once("close", () => resolve(output));
  });
}
