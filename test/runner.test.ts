import { spawnSync } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import test from "ava";
import { root } from "../scripts/install/tools.ts";
import { formatCosts, parseCosts } from "../scripts/runner/costs.ts";
import { parseOptions, planRun } from "../scripts/runner/plan.ts";
import { Results, totals } from "../scripts/runner/results.ts";
import { nextJob, runScheduled } from "../scripts/runner/schedule.ts";
import { SLOW_GATE_FILES } from "../scripts/runner/slow-gate-files.ts";
import { describeLeftOut, isFirstTier, isInGate, TIER_ENTRIES, toolsFor } from "../scripts/runner/tiers.ts";

const recorded = parseCosts(readFileSync(join(root, "test/times.tsv"), "utf8"));
const plan = (...args: string[]) => planRun(parseOptions(args), recorded);

function totalsOf(lines: string[], allowedSkips?: string, exitCode = 0): string {
  const results = new Results(() => {}, { allowedSkips });
  for (const line of lines) results.add(line);
  results.finish(exitCode);
  return totals([results]);
}

test("each file is in one tier, and the first has unit tests, seeds and a real failover, and installs nothing", (t) => {
  const [first, rest, all] = [plan(), plan("--rest"), plan("--all")];
  t.deepEqual([...first.files, ...rest.files].sort(), all.files);
  t.deepEqual([first.leftOut, rest.leftOut, all.leftOut], [rest.files, [], []]);
  t.deepEqual(toolsFor(first.files), []);
  for (const name of ["core/master/scheduler/accept", "chaos/sim/seeds-quick", "e2e/failover/default-failover"]) {
    t.true(first.files.includes(`test/${name}.test.ts`), name);
  }
  const candidates = plan("--all", "--budget", "1").files;
  const outdated = TIER_ENTRIES.filter((entry) => !candidates.some((file) => file.startsWith(`test/${entry}`)));
  t.deepEqual(outdated, []);
});

test("the gate has the first tier, the slow files that need only etcd, three files of whole clusters, and each new file", (t) => {
  const gate = plan("--gate");
  const clusters = ["test/e2e/quickstart.test.ts", "test/e2e/on-one-cluster.test.ts", "test/released/released.test.ts"];
  t.deepEqual(gate.files, [...plan().files, ...SLOW_GATE_FILES, ...clusters].sort());
  t.notRegex(gate.leftOut.join("\n"), /^test\/(core|frameworks|sdk|chaos\/sim|e2e\/failover\/faults)/m);
  t.deepEqual(toolsFor(SLOW_GATE_FILES), []);
  t.true(isFirstTier("test/core/new.test.ts") && isInGate("test/core/new.test.ts"));
});

test("the first tier and the gate report how many files they left out, and which command runs them", (t) => {
  const [first, gate] = [plan().leftOut, plan("--gate").leftOut];
  const others = `  ${gate.length} .* scripts/test --all runs every file`;
  const inGate = `  ${first.length - gate.length} that CI always runs.* scripts/test --gate adds them.`;
  t.regex(describeLeftOut(first).join("\n"), new RegExp(`^This was the first tier. It left out ${first.length} test files:\n${inGate}\n${others}`));
  t.regex(describeLeftOut(gate).join("\n"), new RegExp(`^This was the gate. It left out ${gate.length} test files:\n${others}`));
  t.deepEqual(describeLeftOut(plan("test/core").leftOut), []);
});

test("file arguments select from both tiers, and bring the tools that they need", (t) => {
  t.deepEqual(toolsFor(plan("./test/ui", "--match", "*").files), ["browser"]);
  t.deepEqual(toolsFor(plan(join(root, "test/agent/networks/networks.test.ts:20")).files), ["programs"]);
  t.deepEqual(plan("test/absent", "--serial").jobs[0].args, ["test/absent", "--serial"]);
});

test("a skip is allowed only if both its title and its reason are on the list", (t) => {
  const list = "# comment\n\na › b — needs ruby\n";
  t.is(totalsOf(["ok 1 - a › b › c — needs ruby # SKIP"], list), "0 passed, 0 failed, 1 skipped");
  for (const title of ["a › b › c — needs root", "a › c — needs ruby", "a › b › c"]) {
    t.is(totalsOf([`ok 1 - ${title} # SKIP`], list), "0 passed, 1 failed", title);
  }
  t.is(totalsOf(["ok 1 - a › b", "#   skipped: needs root"], list), "0 passed, 1 failed");
});

test("a run fails without tests, if AVA fails, and if a test fails before it skips itself", (t) => {
  t.is(totalsOf([]), "0 passed, 1 failed");
  t.is(totalsOf(["ok 1 - a"], undefined, 1), "1 passed, 1 failed");
  t.is(totalsOf(["ok 1 - a", "not ok 2 - b", "#   skipped: needs root"]), "1 passed, 1 failed");
});

/** Runs the runner on test files with these contents. */
function runFiles(t, sources: Record<string, string>, ...flags: string[]) {
  const directory = mkdtempSync(join(tmpdir(), "mesarch-runner-"));
  t.teardown(() => rmSync(directory, { recursive: true }));
  for (const [name, source] of Object.entries(sources)) writeFileSync(join(directory, `${name}.test.ts`), `import test from "ava";\n${source}`);
  writeFileSync(join(directory, "package.json"), '{ "type": "module" }');
  const times = join(directory, "times");
  writeFileSync(times, "test/runner.test.ts\t1\t2\ntest/deleted.test.ts\t1\t2\n");
  const { status, stdout, stderr } = spawnSync(process.execPath, ["scripts/runner/main.ts", ...flags, "--times", times, directory], {
    cwd: root,
    encoding: "utf8",
  });
  return { status, stdout, stderr, times: readFileSync(times, "utf8") };
}

test("the summary lists declared and late skips by reason, and --times has every file", (t) => {
  const source = `import { skip } from "${root}/test/support/prerequisites.ts";
    test.skipIf(undefined)("runs", (t) => t.pass());
    test.serial.skipIf("a tape drive")("declared", (t) => t.fail());
    test("late", (t) => skip(t, "a modem"));`;
  const { status, stdout, times } = runFiles(t, { a: source, b: source });
  t.regex(stdout, /^2 skipped: needs a tape drive\n +1 .* › a\n +1 .* › b\n2 skipped: needs a modem\n/m);
  t.regex(stdout, /\n2 passed, 0 failed, 4 skipped\n$/);
  t.is(status, 0);
  t.regex(times, /^#.*\n.*\/a\.test\.ts\t[\d.]+\t[\d.]+\n.*\/b\.test\.ts\t[\d.]+\t[\d.]+\ntest\/runner\.test\.ts\t1.0\t2.0\n$/);
});

test("a failed file is run again alone, both results are printed, and the run fails even if the file then passes", (t) => {
  const { status, stdout } = runFiles(
    t,
    {
      a: 'test("pollutes", (t) => t.truthy((globalThis.polluted = true)));',
      b: 'test("is disturbed", (t) => t.falsy(globalThis.polluted));',
    },
    "--titles",
  );
  t.regex(stdout, /^ {2}FAILED .* › b › is disturbed$.*^ {2}ok .* › b › is disturbed$/ms);
  t.regex(stdout, /b\.test\.ts failed beside other files\. Alone it passed: 1 passed, 0 failed\n1 passed, 1 failed\n$/);
  t.is(stdout.match(/pollutes/g).length, 1);
  t.is(status, 1);
});

test("a job prints neither titles nor output, unless it fails", (t) => {
  const source = (assertion) => `test("title", (t) => { console.error("written"); t.log("logged"); t.${assertion}(); });`;
  const { stdout, stderr } = runFiles(t, { a: source("pass") });
  t.is(stderr + stdout.replaceAll(/^# \d.* have ended\n/gm, ""), "1 passed, 0 failed\n");
  const failed = runFiles(t, { a: source("fail") }).stdout;
  for (const line of [/FAILED .* title$/m, /^written$/m, /^# .*logged$/m]) t.regex(failed, line);
});

test("the processor time of a command includes its children, and its exit code is kept", (t) => {
  const directory = mkdtempSync(join(tmpdir(), "mesarch-measure-"));
  t.teardown(() => rmSync(directory, { recursive: true }));
  const table = join(directory, "times");
  const spin = [process.execPath, "-e", "while (process.cpuUsage().user < 200_000);"];
  t.is(spawnSync(join(root, "scripts/runner/measure"), [table, "spin", "sh", "-c", '"$@"; exit 3', "sh", ...spin]).status, 3);
  t.true(parseCosts(readFileSync(table, "utf8")).get("spin").busySeconds >= 0.2);
});

test("a job that AVA ends without a failed test names the last test that ended", (t) => {
  const results = new Results(() => {});
  for (const line of ["ok 1 - a › first", "ok 2 - b › second"]) results.add(line);
  results.finish(1);
  t.like(results.failures, [{ title: 'AVA exited with code 1 after the test "b › second"' }]);
});

test("the table of costs adds up the lines of a file, and is sorted", (t) => {
  t.regex(formatCosts(parseCosts("# comment\t1\t1\nb\t1\t2\na\t0.5\t0\nb\t2\t0.25\n")), /^#.*\na\t0.5\t0.0\nb\t3.0\t2.3\n$/);
});

test("each file is in one job, clusters have their own process, and the shared processes take about the same time", (t) => {
  const { files, jobs } = plan("--all");
  t.deepEqual(jobs.flatMap((job) => job.files).sort(), files);
  t.like(
    jobs.find((job) => job.files.includes("test/e2e/services/application.test.ts")),
    { files: { length: 1 }, hasCluster: true, isLarge: true },
  );
  const costs = new Map(plan("test/core").files.map((file, index) => [file, { seconds: index % 10, busySeconds: 1 }]));
  const seconds = planRun(parseOptions(["test/core"]), costs).jobs.flatMap((job) => (job.files.length > 1 ? [job.cost.seconds] : []));
  t.true(seconds.length > 3 && Math.max(...seconds) - Math.min(...seconds) < 20, String(seconds));
});

test("a file that fakes a limit of its process does not share that process", (t) => {
  const file = "test/ingress/haproxy/full.test.ts";
  t.deepEqual(plan("test/ingress/haproxy").jobs.find((job) => job.files.includes(file))?.files, [file]);
});

const job = (seconds: number, demand: number, hasCluster = false) => ({ files: [], cost: { seconds, busySeconds: seconds * demand }, hasCluster });

test("the longest job that fits the cores starts next, and two cores run four jobs and three clusters, and a large cluster counts twice", (t) => {
  const [long, idle, short] = [{ ...job(300, 1.2, true), isLarge: true }, job(100, 0.2, true), job(50, 0.9)];
  const large = { ...job(600, 0.5, true), isLarge: true };
  const waiting = [short, idle, long];
  t.is(nextJob(waiting, [], 2), long);
  t.is(nextJob(waiting, [job(9, 2)], 2), idle);
  t.is(nextJob(waiting, [job(9, 3)], 2), undefined);
  t.is(nextJob(waiting, [idle, idle, idle], 2), short);
  t.is(nextJob(waiting, [large], 2), idle);
  t.is(nextJob(waiting, [large, idle], 2), short);
  t.is(nextJob(waiting, [large, idle, job(9, 0.1)], 2), undefined);
  const tooLarge = job(10, 5);
  t.is(nextJob([tooLarge], [], 1), tooLarge);
});

test("every job runs once, also if none fits beside another", async (t) => {
  const jobs = [job(1, 4), job(3, 4), job(2, 4)];
  const events = [];
  const run = async ({ cost }) => {
    events.push(`start ${cost.seconds}`);
    await Promise.resolve();
    events.push(`end ${cost.seconds}`);
  };
  await runScheduled(jobs, 2, run, async () => 2);
  t.is(events.join(), "start 3,end 3,start 2,end 2,start 1,end 1");
});

test("beyond one job for each core, a job starts only while the machine has idle time", async (t) => {
  const [events, samples, end] = [[], [0, 0.1, 1], Promise.withResolvers()];
  const run = async ({ cost }) => {
    events.push(`start ${cost.seconds}`);
    if (cost.seconds === 1) end.resolve();
    await end.promise;
  };
  const idleCores = async () => {
    events.push(`idle ${samples[0]}`);
    return samples.shift();
  };
  await runScheduled([job(1, 0.1), job(2, 0.1), job(3, 0.1)], 2, run, idleCores);
  t.is(events.join(), "start 3,start 2,idle 0,idle 0.1,idle 1,start 1");
});
