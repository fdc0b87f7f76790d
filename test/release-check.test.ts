import { globSync, readFileSync } from "node:fs";
import { join } from "node:path";
import test from "ava";
import { root } from "../scripts/install/tools.ts";
import { afterStep, CHECK_STEPS, EVERYTHING, stepsFor } from "../scripts/release/check-steps.ts";
import { fits, formatLastRuns, LAST_RUNS_FILE, oldestFirst, parseLastRuns } from "../scripts/release/last-runs.ts";
import { summarize } from "../scripts/release/run-steps.ts";
import { searchSteps, selectSteps } from "../scripts/release/search-steps.ts";
import { compactionDeadline } from "../scripts/release/soak/compaction.ts";
import { findGrowth } from "../scripts/release/soak/growth.ts";

const namesOf = (steps) => steps.map(({ name }) => name);
const commandsOf = (steps) => steps.map(({ command }) => command.join(" "));
const only = (...names) => selectSteps(searchSteps(1), names);

/** Runs a check in which the given steps fail, each with these test files. Returns what remains. */
const check = (remaining, failures = {}) =>
  stepsFor(remaining).reduce((rest, { name }) => afterStep(rest, name, !(name in failures), failures[name] ?? []), remaining);

test("after a fix, only lint, the gate and what has failed run again", (t) => {
  t.deepEqual(stepsFor(EVERYTHING), CHECK_STEPS);
  const first = check(EVERYTHING, { packages: [], tests: ["a.test.ts", "b.test.ts"] });
  t.deepEqual(namesOf(stepsFor(first)), ["lint", "packages", "failed-files", "gate"]);
  t.regex(commandsOf(stepsFor(first))[2], /^scripts\/test a.test.ts b.test.ts --/);
  const second = check(first, { "failed-files": ["b.test.ts"], gate: ["c.test.ts"] });
  t.deepEqual(second, { steps: [], files: ["b.test.ts", "c.test.ts"] });
  t.deepEqual(namesOf(stepsFor(check(second))), ["lint", "gate"]);
});

test("a run of tests that ends without naming its failures is repeated whole", (t) => {
  t.deepEqual(namesOf(stepsFor(check(EVERYTHING, { tests: [] }))), ["lint", "tests"]);
  t.deepEqual(check({ steps: [], files: ["a.test.ts"] }, { "failed-files": [] }).files, ["a.test.ts"]);
});

test("the search begins with what ran longest ago, and starts only what fits", (t) => {
  const runs = parseLastRuns("seeds\ta\t2027-02-01T00:00Z\tpassed\t20\nsoak\ta\t2027-01-01T00:00Z\tFAILED\t90\n");
  const steps = oldestFirst(only("seeds", "soak", "restores"), runs);
  t.deepEqual(namesOf(steps), ["restores", "soak", "seeds"]);
  t.deepEqual(namesOf(steps.filter((step) => fits(step, runs, 60))), ["restores", "seeds"]);
  t.deepEqual(namesOf(steps.filter((step) => fits(step, runs, -1))), []);
  t.deepEqual(parseLastRuns(formatLastRuns(runs)), runs);
});

test("a name selects a step or its family, and the table has no other names", (t) => {
  t.deepEqual(commandsOf(only("etcd")), ["scripts/test --etcd 3.5", "scripts/test --etcd 3.6", "scripts/test --etcd 3.7"]);
  t.throws(() => only("seed"), { message: /there is no step "seed"/ });
  t.notThrows(() => only(...parseLastRuns(readFileSync(join(root, LAST_RUNS_FILE), "utf8")).keys()));
});

test("each suite of scripts/interop is in one step, which accepts no skipped test", (t) => {
  const commands = commandsOf([...CHECK_STEPS, ...searchSteps(1)]).filter((command) => command.startsWith("scripts/interop"));
  const suites = commands.flatMap((command) => command.split(" --")[0].split(" ").slice(1));
  t.deepEqual(suites.map((suite) => `test/interop/${suite}.interop.ts`).sort(), globSync("test/interop/*.interop.ts", { cwd: root }).sort());
  for (const command of commands) t.regex(command, / --allowed-skips \.ci\/allowed-skips$/);
});

test("the soak reports a rising floor as a leak, and ignores peaks and noise", (t) => {
  const heaps = {
    peaks: [50, 90, 50, 50, 90, 50, 50, 90, 90],
    noise: [50, 50, 50, 50, 51, 50, 51, 51, 51],
    leak: [50, 90, 51, 51, 91, 52, 52, 92, 53],
  };
  const rounds = heaps.leak.map((_, round) =>
    Object.entries(heaps).map(([owner, sizes]) => ({ owner, quantity: "heap KiB", value: sizes[round] * 1_024 })),
  );
  t.deepEqual(
    findGrowth(rounds).filter(({ isLeak }) => isLeak),
    [{ name: "leak: heap KiB", before: 51_200, after: 53_248, isLeak: true, series: heaps.leak.map((size) => size * 1_024).join(" ") }],
  );
  t.throws(() => findGrowth(rounds.slice(0, 2)), { message: /three rounds/ });
});

test("the soak lets one later failover for each master delay compaction, and no more", (t) => {
  const toMs = (minutes) => minutes * 60_000;
  const deadline = (...failovers) => compactionDeadline(0, failovers.map(toMs), 3);
  t.is(deadline(), toMs(12));
  t.is(deadline(1, 2, 3, 10), toMs(12));
  t.is(deadline(11, 15, 19), toMs(12));
  t.is(deadline(-4, 4, 8, 12, 16), toMs(19));
});

test("no program that needs its libraries is also unpacked without them, which would hide it on the check's PATH", (t) => {
  const script = readFileSync(join(root, "scripts/install/test-tools.sh"), "utf8");
  const withLibraries = [...script.matchAll(/ ([\w-]+):(?:usr\/)?s?bin\//g)].map(([, name]) => name);
  t.true(withLibraries.includes("btrfs-progs"));
  t.deepEqual(
    withLibraries.filter((name) => new RegExp(`[ "]${name}[ "]`).test(script)),
    [],
  );
});

test("each file of the guest's tests has a step", (t) => {
  const files = globSync("test/guest/*.guest.ts", { cwd: root });
  t.deepEqual(commandsOf(only("guest")).sort(), files.map((file) => `scripts/guest ${file}`).sort());
});

test("the summary names each step's result, and adds up the times", (t) => {
  const result = (name, hasPassed, minutes) => ({ step: { name, command: ["true"] }, hasPassed, minutes });
  const summary = summarize([result("lint", true, 1.5), result("tests", false, 40.5)]);
  t.regex(summary, /passed +lint +1\.5 min\nFAILED +tests +40\.5 min\n1 of 2 steps passed in 42 min$/);
});
