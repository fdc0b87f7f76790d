/** Tests which files a run with a budget selects. The runs use the recorded times of the real files, on a virtual clock. */
import { execFileSync, spawnSync } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import test from "ava";
import { root } from "../scripts/install/tools.ts";
import { Budget } from "../scripts/runner/budget.ts";
import { parseCosts, totalCost } from "../scripts/runner/costs.ts";
import { parseOptions, planRun } from "../scripts/runner/plan.ts";
import { recentChanges } from "../scripts/runner/recent-changes.ts";
import { shuffled } from "../scripts/runner/selection.ts";
import { needsOnlyEtcd } from "../scripts/runner/tiers.ts";

const CORES = 2;
/** What is left of 45 minutes after the setup and the checks. */
const BUDGET_SECONDS = 41 * 60;
/** The processor time of the files that need only Node and etcd, and of the others, at the speed 1. */
const TIER_SECONDS = { onlyEtcd: 1_090, other: 6_550 };
const table = parseCosts(readFileSync(join(root, "test/times.tsv"), "utf8"));
const recorded = atFixedSpeed(table);
const planFor = (paths = [], commit = "0") => planRun(parseOptions(["--all", "--budget", "1"]), recorded, { commit, paths });
const filesOf = (jobs) => jobs.flatMap(({ files }) => files);

/** Makes the table independent of the speed of the machine that has recorded each group. A wait for a timeout is the same on any machine. */
function atFixedSpeed(costs) {
  const scaled = new Map();
  for (const [tier, rows] of Map.groupBy(costs, ([file]) => (needsOnlyEtcd(file) ? "onlyEtcd" : "other"))) {
    const factor = TIER_SECONDS[tier] / totalCost(rows.map(([, cost]) => cost)).busySeconds;
    for (const [file, { seconds, busySeconds }] of rows) {
      const working = Math.min(seconds, busySeconds);
      scaled.set(file, { seconds: seconds - working + working * factor, busySeconds: busySeconds * factor });
    }
  }
  return scaled;
}

/** A job advances at `speed` times its recorded rate, and more slowly while the running jobs need more than the cores. */
function simulate(jobs, speed, seconds = BUDGET_SECONDS) {
  let now = 0;
  const budget = new Budget(seconds, () => now);
  const [running, started] = [new Map(), []];
  let waiting = jobs;
  for (;;) {
    const job = budget.next(jobs, waiting, [...running.keys()], CORES);
    if (job !== undefined) {
      waiting = waiting.filter((each) => each !== job);
      started.push(job);
      running.set(job, { left: job.cost.seconds, end: budget.measure(job) });
      continue;
    }
    if (running.size === 0) return { seconds: now, started, leftOut: waiting };
    const demand = [...running.keys()].reduce((sum, { cost }) => sum + cost.busySeconds / Math.max(cost.seconds, 1), 0);
    const step = Math.min(...[...running.values()].map(({ left }) => left));
    now += (step / speed) * Math.max(1, demand / CORES);
    for (const [each, progress] of running) {
      progress.left -= step;
      if (progress.left > 0) continue;
      progress.end();
      running.delete(each);
    }
  }
}

/** The order of another commit. Planning it would read every test file again. */
function reordered(jobs, commit) {
  const { gate, optional } = Object.groupBy(jobs, ({ isOptional }) => (isOptional ? "optional" : "gate"));
  return [...gate, ...shuffled(optional, ({ files }) => files[0], String(commit))];
}

test("a run uses most of its budget and ends within it, also on a machine of half the speed", (t) => {
  const { jobs } = planFor();
  for (let commit = 0; commit < 10; commit++) {
    const [usual, slow] = [1, 0.5].map((speed) => simulate(reordered(jobs, commit), speed));
    for (const { seconds, leftOut } of [usual, slow]) {
      t.true(seconds <= BUDGET_SECONDS && seconds > 0.9 * BUDGET_SECONDS, `commit ${commit} took ${seconds} s`);
      t.true(leftOut.every(({ isOptional }) => isOptional));
    }
    t.true(slow.started.length < usual.started.length);
  }
  t.deepEqual(simulate(jobs, 4).leftOut, []);
});

test("the same clusters are large, whatever the speed of the machine that recorded the table", (t) => {
  const halved = new Map([...recorded].map(([file, { seconds, busySeconds }]) => [file, { seconds, busySeconds: busySeconds / 2 }]));
  const largeBy = (costs) => filesOf(planRun(parseOptions(["test/e2e"]), costs).jobs.filter(({ isLarge }) => isLarge));
  t.true(largeBy(recorded).includes("test/e2e/services/compose.test.ts"));
  t.deepEqual(largeBy(halved), largeBy(recorded));
});

test("the gate runs even without any time, and has exactly the files of --gate", (t) => {
  const expected = planRun(parseOptions(["--gate"]), recorded).files;
  t.deepEqual(filesOf(simulate(planFor().jobs, 1, 0).started).sort(), expected);
});

test("every file is chosen for some commit, and the same commit chooses the same files", (t) => {
  const { files, jobs } = planFor();
  const missing = new Set(files);
  for (let commit = 0; commit < 100 && missing.size > 0; commit++) {
    for (const file of filesOf(simulate(reordered(jobs, commit), 1).started)) missing.delete(file);
  }
  t.deepEqual([...missing], []);
  t.true(files.includes("test/interop/django.interop.ts"));
  t.deepEqual(planFor().jobs, jobs);
  t.notDeepEqual(planFor([], "1").jobs, jobs);
});

test("changed test files follow the gate, and then those of changed sources, and small clusters do not displace a large one", (t) => {
  const { jobs } = planFor(["test/e2e/services/application.test.ts", "src/agent/copies/lease.ts", "docs/cron/README.md"]);
  const [first, ...related] = filesOf(jobs.filter(({ isOptional }) => isOptional).slice(0, 3));
  t.is(first, "test/e2e/services/application.test.ts");
  t.true(related.includes("test/e2e/data/volume-copies.test.ts") && related.length > 1);
  t.true(
    related.every((file) => file.includes("copies")),
    String(related),
  );
  const started = filesOf(simulate(jobs, 0.8).started);
  t.true([first, ...related].every((file) => started.includes(file)));
});

test("a file that was left out is named, and is not counted as passed", (t) => {
  const args = ["scripts/runner/main.ts", "--titles", "--budget", "0", "test/cli/own-disks.test.ts", "test/release-check.test.ts"];
  const { status, stdout } = spawnSync(process.execPath, args, { cwd: root, encoding: "utf8" });
  t.regex(stdout, /^left out: 1 of the files .*\n {2}scripts\/test test\/cli\/own-disks\.test\.ts$/m);
  t.notRegex(stdout, /cli › own-disks/);
  t.regex(stdout, new RegExp(`\\n${stdout.match(/^ {2}ok {2}release-check › /gm).length} passed, 0 failed\\n$`));
  t.is(status, 0);
});

test("recent changes are those of the six hours up to the latest commit, and uncommitted ones", (t) => {
  const checkout = mkdtempSync(join(tmpdir(), "mesarch-recent-"));
  t.teardown(() => rmSync(checkout, { recursive: true }));
  t.deepEqual(recentChanges(checkout), { commit: "", paths: [] });
  const git = (args, env = {}) => execFileSync("git", args, { cwd: checkout, env: { ...process.env, ...env } });
  git(["init", "--quiet"]);
  for (const [name, time] of Object.entries({ old: "01:00", edited: "02:00", recent: "05:00", latest: "10:00" })) {
    writeFileSync(join(checkout, name), "");
    git(["add", "."]);
    const date = { GIT_COMMITTER_DATE: `2020-01-01T${time}:00Z` };
    git(["-c", "user.name=test", "-c", "user.email=test@example.com", "commit", "--quiet", "--message=change"], date);
  }
  writeFileSync(join(checkout, "edited"), "more");
  t.deepEqual(recentChanges(checkout).paths, ["latest", "recent", "edited"]);
});

test("the shards have each file once, and about the same processor time", (t) => {
  const shards = ["1/3", "2/3", "3/3"].map((shard) => planRun(parseOptions(["--all", "--shard", shard]), recorded));
  t.deepEqual(shards.flatMap(({ files }) => files).sort(), planRun(parseOptions(["--all"]), recorded).files);
  const seconds = shards.map(({ jobs }) => jobs.reduce((sum, { cost }) => sum + cost.busySeconds, 0));
  t.true(Math.max(...seconds) - Math.min(...seconds) < 10, String(seconds));
  for (const shard of ["0/3", "4/3", "2"]) t.throws(() => parseOptions(["--shard", shard]), { message: /--shard needs K\/N/ });
  t.throws(() => parseOptions(["--shard", "1/2", "--match", "*"]), { message: /cannot be combined/ });
});

test("the first tier stays quick: it has a bounded share of the gate's recorded times", (t) => {
  // A share does not depend on the speed of the machine that has recorded the table. A file without a row counts as one second.
  const [first, gate] = [[], ["--gate"]].map((args) => planRun(parseOptions(args), table));
  for (const [time, limit] of Object.entries({ busySeconds: 0.28, seconds: 0.28 })) {
    const [own, all] = [first, gate].map(({ jobs }) => totalCost(jobs.map(({ cost }) => cost))[time]);
    const costliest = first.files.toSorted((a, b) => (table.get(b)?.[time] ?? 0) - (table.get(a)?.[time] ?? 0)).slice(0, 10);
    t.true(own / all < limit, `${time}: ${own} of ${all}. Move files to scripts/runner/slow-gate-files.ts. The costliest:\n${costliest.join("\n")}`);
  }
});
