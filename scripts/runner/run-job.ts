/** Runs one job in AVA, and measures it. */
import { spawn } from "node:child_process";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { root } from "../install/tools.ts";
import type { Job } from "./plan.ts";
import { type ResultOptions, Results, titlePrefix } from "./results.ts";

/** Environment variables that reduce the CPU usage of tests without changing their behaviour. */
const CPU_SAVING_ENV = {
  // Many processes load the same files, so compile them only once.
  NODE_COMPILE_CACHE: join(root, "node_modules/.cache/tests"),
  // Forking copies the parent's page tables, which are smaller with huge pages.
  GLIBC_TUNABLES: "glibc.malloc.hugetlb=1",
};

/** In the table of costs, this name stands for a job that is not one file. */
export const OTHER_JOBS = "(other jobs)";

const isolatedFileOf = ({ files, args }: Job): string | undefined => (args === undefined ? undefined : files[0]);

export function emptyResults(job: Job, options: ResultOptions): Results {
  const file = isolatedFileOf(job);
  return new Results(console.log, { ...options, prefix: file === undefined ? "" : titlePrefix(file) });
}

/** Fills `results` while the job runs, and appends the costs of its files to `table`. */
export async function runJob(job: Job, table: string, results: Results): Promise<void> {
  const { files, args } = job;
  const ava = [process.execPath, "node_modules/ava/entrypoints/cli.js", "--tap", ...(args ?? ["scripts/runner/together.ts"])];
  const child = spawn(join(root, "scripts/runner/measure"), [table, isolatedFileOf(job) ?? OTHER_JOBS, ...ava], {
    cwd: root,
    env: { ...CPU_SAVING_ENV, ...process.env, TEST_FILES: files.join("\n"), TEST_TIMES: table },
    stdio: ["ignore", "pipe", "pipe"],
  });
  const exitCode = new Promise<number>((resolve) => child.on("close", (code) => resolve(code ?? 1)));
  createInterface({ input: child.stderr }).on("line", (line) => results.addOutput(line));
  for await (const line of createInterface({ input: child.stdout })) results.add(line);
  results.finish(await exitCode);
}
