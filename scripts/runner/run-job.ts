/** Runs one job in AVA, and measures it. */
import { spawn } from "node:child_process";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { root } from "../install/tools.ts";
import type { Job } from "./plan.ts";
import { Results, titlePrefix } from "./results.ts";

/** Environment variables that reduce the CPU usage of tests without changing their behaviour. */
const CPU_SAVING_ENV = {
  // Many processes load the same files, so compile them only once.
  NODE_COMPILE_CACHE: join(root, "node_modules/.cache/tests"),
  // Forking copies the parent's page tables, which are smaller with huge pages.
  GLIBC_TUNABLES: "glibc.malloc.hugetlb=1",
};

/** In the table of costs, this name stands for a job that is not one file. */
export const OTHER_JOBS = "(other jobs)";

/** Appends the costs of the job's files to `table`. */
export async function runJob({ files, args }: Job, table: string, allowedSkips: string | undefined): Promise<Results> {
  const isolatedFile = args === undefined ? undefined : files[0];
  const ava = [process.execPath, "node_modules/ava/entrypoints/cli.js", "--tap", ...(args ?? ["scripts/runner/together.ts"])];
  const child = spawn(join(root, "scripts/runner/measure"), [table, isolatedFile ?? OTHER_JOBS, ...ava], {
    cwd: root,
    env: { ...CPU_SAVING_ENV, ...process.env, TEST_FILES: files.join("\n"), TEST_TIMES: table },
    stdio: ["ignore", "pipe", "inherit"],
  });
  const exitCode = new Promise<number>((resolve) => child.on("close", (code) => resolve(code ?? 1)));
  const results = new Results(console.log, { prefix: isolatedFile === undefined ? "" : titlePrefix(isolatedFile), allowedSkips });
  for await (const line of createInterface({ input: child.stdout })) results.add(line);
  results.finish(await exitCode);
  return results;
}
