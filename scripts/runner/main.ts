/** Installs the tools that the selected tests need, and runs them. Ends with a summary, whose last line is "N passed, N failed[, N skipped]". */
import { spawnSync } from "node:child_process";
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { availableParallelism, tmpdir } from "node:os";
import { join } from "node:path";
import { root } from "../install/tools.ts";
import { Budget } from "./budget.ts";
import { type Costs, formatCosts, parseCosts } from "./costs.ts";
import { idleCores } from "./idle-cores.ts";
import { type Job, jobOf, parseOptions, planRun } from "./plan.ts";
import { recentChanges } from "./recent-changes.ts";
import { type Results, summarize, titlePrefix, totals } from "./results.ts";
import { emptyResults, OTHER_JOBS, runJob } from "./run-job.ts";
import { nextJob, runScheduled } from "./schedule.ts";
import { describeLeftOut, DJANGO_FILE, toolsFor } from "./tiers.ts";

/** Faster files are not listed. */
const SLOW_SECONDS = 10;
const SLOW_FILES_LISTED = 20;
/** If more files fail, they probably have a common cause, and repeating them all would only delay the result. */
const MAX_REPEATS = 5;
const PROGRESS_MS = 20_000;

process.exitCode = await main().catch((error: Error) => {
  console.error(`error: ${error.message}`);
  return 2;
});

async function main(): Promise<number> {
  const options = parseOptions(process.argv.slice(2));
  const allowedSkips = options.allowedSkipsFile === undefined ? undefined : readFileSync(options.allowedSkipsFile, "utf8");
  const recorded = parseCosts(readFileSync(join(root, "test/times.tsv"), "utf8"));
  const hasBudget = options.budgetSeconds !== undefined;
  const budget = new Budget(options.budgetSeconds ?? Infinity, () => performance.now() / 1_000);
  const plan = planRun(options, recorded, hasBudget ? recentChanges(root) : undefined);
  if (plan.jobs.length === 0) {
    console.log(`  FAILED  no test file matches ${options.patterns.join(" ")}\n0 passed, 1 failed`);
    return 1;
  }
  const tools = toolsFor(plan.files);
  if (tools.length > 0) spawnSync(join(root, "scripts/install/test-tools.sh"), tools, { stdio: ["ignore", 2, 2] });

  const directory = mkdtempSync(join(tmpdir(), "mesarch-times-"));
  process.on("exit", () => rmSync(directory, { recursive: true }));
  const table = join(directory, "times");
  const results = new Map<Job, Results>();
  const display = { allowedSkips, showsTitles: options.showsTitles };
  let ended = 0;
  const run = async (job: Job): Promise<void> => {
    const endMeasurement = budget.measure(job);
    const own = emptyResults(job, display);
    results.set(job, own);
    await runJob(job, table, own);
    endMeasurement();
    ended += 1;
  };
  if (plan.jobs.length > 1)
    console.log(`# ${plan.files.length} files in ${plan.jobs.length} jobs${options.showsTitles ? "" : "; --titles shows each test"}`);
  const progress = setInterval(() => console.log(describeProgress([...results.values()], ended, plan.jobs.length)), PROGRESS_MS).unref();
  const choose: typeof nextJob = hasBudget ? (waiting, running, cores) => budget.next(plan.jobs, waiting, running, cores) : nextJob;
  const notRun = await runScheduled(plan.jobs, availableParallelism(), run, idleCores, choose);
  clearInterval(progress);
  const measured: Costs = new Map([...parseCosts(readFileSync(table, "utf8"))].filter(([name]) => name !== OTHER_JOBS));
  if (options.timesFile !== undefined) updateTimes(options.timesFile, measured);

  if (options.failedFilesFile !== undefined)
    writeFileSync(options.failedFilesFile, [...results].flatMap(([job, result]) => unfinishedFiles(job, result)).join("\n"));

  // A file that was the only one has already run alone.
  const failed = plan.files.length > 1 ? [...results].flatMap(([job, result]) => failedFiles(job, result)) : [];
  const repeats: string[] = [];
  const notRepeated: string[] = [];
  for (const file of failed) {
    const job = jobOf([file], recorded);
    if (repeats.length === MAX_REPEATS || !budget.fits(job)) {
      notRepeated.push(file);
      continue;
    }
    console.log(`# ${file} failed, and now runs alone`);
    const again = emptyResults(job, display);
    await runJob(job, table, again);
    repeats.push(`${file} failed beside other files. Alone it ${again.failures.length > 0 ? "failed again" : "passed"}: ${totals([again])}`);
  }
  if (notRepeated.length > 0) repeats.push(`These failed files were not run again: ${notRepeated.join(" ")}`);

  const all = [...results.values()];
  for (const line of [...(options.showsTitles ? slowest(measured) : []), ...describeNotRun(notRun), ...summarize(all), ...repeats]) console.log(line);
  for (const line of describeLeftOut(plan.leftOut)) console.log(line);
  console.log(totals(all));
  return all.some(({ failures }) => failures.length > 0) ? 1 : 0;
}

function describeProgress(results: readonly Results[], ended: number, jobs: number): string {
  const elapsed = new Date(performance.now()).toISOString().slice(11, 19);
  const tests = results.reduce((sum, { passed, failures, skips }) => sum + passed + failures.length + skips.length, 0);
  return `# ${elapsed}  ${tests} tests and ${ended} of ${jobs} jobs have ended`;
}

/** Keeps the rows of the test files that did not run, if they still exist. */
function updateTimes(path: string, measured: Costs): void {
  const earlier = existsSync(path) ? [...parseCosts(readFileSync(path, "utf8"))] : [];
  writeFileSync(path, formatCosts(new Map([...earlier.filter(([file]) => existsSync(join(root, file))), ...measured])));
}

/** A crash of a shared process has no test's title, and so belongs to no file. */
function failedFiles({ files }: Job, { failures }: Results): string[] {
  return files.filter((file) => failures.some(({ title }) => title.startsWith(titlePrefix(file))));
}

/** After a crash, none of the job's files counts as passed. */
function unfinishedFiles(job: Job, results: Results): readonly string[] {
  const hasCrashed = results.failures.some(({ title }) => !job.files.some((file) => title.startsWith(titlePrefix(file))));
  return hasCrashed ? job.files : failedFiles(job, results);
}

function describeNotRun(jobs: readonly Job[]): string[] {
  const files = jobs.flatMap((job) => job.files).sort();
  if (files.length === 0) return [];
  const ordinary = files.filter((file) => file !== DJANGO_FILE);
  return [
    `left out: ${files.length} of the files did not fit into the budget, and are not counted below. To run them:`,
    ...(ordinary.length > 0 ? [`  scripts/test ${ordinary.join(" ")}`] : []),
    ...(files.includes(DJANGO_FILE) ? ["  scripts/interop django"] : []),
  ];
}

function slowest(costs: Costs): string[] {
  const slow = [...costs].filter(([, { seconds }]) => seconds >= SLOW_SECONDS).sort(([, a], [, b]) => b.seconds - a.seconds);
  const format = (seconds: number): string => `${seconds.toFixed(1).padStart(6)} s`;
  return slow.slice(0, SLOW_FILES_LISTED).map(([file, { seconds, busySeconds }]) => `  ${format(seconds)}, busy for ${format(busySeconds)}  ${file}`);
}
