/** Installs the tools that the selected tests need, and runs AVA. Ends with a summary, whose last line is "N passed, N failed[, N skipped]". */
import { spawn, spawnSync } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { createInterface } from "node:readline";
import { root } from "../install/tools.ts";
import { parseOptions, type Plan, planRun } from "./plan.ts";
import { Results } from "./results.ts";
import { toolsFor } from "./tiers.ts";

/** Faster files are not listed. */
const SLOW_SECONDS = 10;

/** Environment variables that reduce the CPU usage of tests without changing their behaviour. */
const CPU_SAVING_ENV = {
  // Many processes load the same files, so compile them only once.
  NODE_COMPILE_CACHE: join(root, "node_modules/.cache/tests"),
  // Forking copies the parent's page tables, which are smaller with huge pages.
  GLIBC_TUNABLES: "glibc.malloc.hugetlb=1",
};

process.exitCode = await main().catch((error: Error) => {
  console.error(`error: ${error.message}`);
  return 2;
});

async function main(): Promise<number> {
  const options = parseOptions(process.argv.slice(2));
  const allowedSkips = options.allowedSkipsFile === undefined ? undefined : readFileSync(options.allowedSkipsFile, "utf8");
  const plan = planRun(options);
  const tools = toolsFor(plan.files);
  if (tools.length > 0) spawnSync(join(root, "scripts/install/test-tools.sh"), tools, { stdio: ["ignore", 2, 2] });

  const directory = mkdtempSync(join(tmpdir(), "mesarch-times-"));
  process.on("exit", () => rmSync(directory, { recursive: true }));
  const times = resolve(options.timesFile ?? join(directory, "times"));
  writeFileSync(times, "");
  const results = new Results(console.log, allowedSkips);
  const firstCode = await run(plan, times, results);
  const laterCode = plan.laterArgs === undefined ? 0 : await run({ ...plan, args: plan.laterArgs }, times, results);

  for (const [seconds, busy, file] of slowest(times)) console.log(`${seconds!.padStart(8)} s, busy for ${busy!.padStart(6)} s  ${file}`);
  results.finish(firstCode || laterCode);
  if (plan.leftOut > 0) console.log(`This was the first tier. scripts/test --all adds ${plan.leftOut} files that are slow or need more tools.`);
  console.log(results.totals);
  return results.hasFailed ? 1 : 0;
}

/** Resolves with the exit code. */
async function run({ args, env }: Plan, times: string, results: Results): Promise<number> {
  const ava = spawn(process.execPath, [join(root, "node_modules/ava/entrypoints/cli.js"), "--tap", ...args], {
    cwd: root,
    env: { ...CPU_SAVING_ENV, ...process.env, ...env, TEST_TIMES: times },
    stdio: ["ignore", "pipe", "inherit"],
  });
  const ended = new Promise<number>((done) => ava.on("close", (exit) => done(exit ?? 1)));
  for await (const line of createInterface({ input: ava.stdout })) results.add(line);
  return ended;
}

/** Returns the slowest files from the list that file-times.ts writes. */
function slowest(times: string): string[][] {
  const files = readFileSync(times, "utf8").trimEnd().split("\n");
  const slow = files.map((line) => line.split("\t")).filter(([seconds]) => Number(seconds) >= SLOW_SECONDS);
  return slow.sort(([a], [b]) => Number(b) - Number(a)).slice(0, 20);
}
