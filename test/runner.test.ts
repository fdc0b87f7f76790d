import { spawnSync } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { availableParallelism, tmpdir } from "node:os";
import { join } from "node:path";
import test from "ava";
import { root } from "../scripts/install/tools.ts";
import { parseOptions, planRun } from "../scripts/runner/plan.ts";
import { Results } from "../scripts/runner/results.ts";
import { TIER_ENTRIES, toolsFor } from "../scripts/runner/tiers.ts";

const plan = (...args: string[]) => planRun(parseOptions(args));

function totalsOf(lines: string[], allowedSkips?: string, exitCode = 0): string {
  const results = new Results(() => {}, allowedSkips);
  for (const line of lines) results.add(line);
  results.finish(exitCode);
  return results.totals;
}

test("each file is in one tier, and the first has the core, the frameworks, seeds and failovers, and installs nothing", (t) => {
  const [first, rest, all] = [plan(), plan("--rest"), plan("--all")];
  t.deepEqual([...first.files, ...rest.files].sort(), all.files);
  t.deepEqual([first.leftOut, rest.leftOut, all.leftOut], [rest.files.length, 0, 0]);
  t.deepEqual(toolsFor(first.files), []);
  t.notRegex(rest.files.join("\n"), /^test\/(core|frameworks|sdk|chaos\/sim|e2e\/faults)/m);
  const outdated = TIER_ENTRIES.filter((entry) => !all.files.some((file) => file.startsWith(`test/${entry}`)));
  t.deepEqual(outdated, []);
});

test("file arguments select from both tiers, and bring the tools that they need", (t) => {
  t.deepEqual(toolsFor(plan("./test/ui", "--match", "*").files), ["browser"]);
  t.deepEqual(toolsFor(plan(join(root, "test/agent/networks/networks.test.ts:20")).files), ["programs"]);
  t.deepEqual(plan("test/absent", "--serial").args, ["test/absent", "--serial"]);
});

test("a skip is allowed only if both its title and its reason are on the list", (t) => {
  const list = "# comment\n\na › b — needs ruby\n";
  t.is(totalsOf(["ok 1 - together-2 › a › b › c — needs ruby # SKIP"], list), "0 passed, 0 failed, 1 skipped");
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

test("the summary lists declared and late skips by reason, and --times has every file", (t) => {
  const directory = mkdtempSync(join(tmpdir(), "mesarch-runner-"));
  t.teardown(() => rmSync(directory, { recursive: true }));
  const source = `import test from "ava";
    import { skip } from "${root}/test/support/prerequisites.ts";
    test.skipIf(undefined)("runs", (t) => t.pass());
    test.serial.skipIf("a tape drive")("declared", (t) => t.fail());
    test("late", (t) => skip(t, "a modem"));`;
  for (const name of ["a", "b"]) writeFileSync(join(directory, `${name}.test.ts`), source);
  writeFileSync(join(directory, "package.json"), '{ "type": "module" }');
  const times = join(directory, "times");
  const { stdout } = spawnSync(process.execPath, ["scripts/runner/main.ts", "--times", times, directory], { cwd: root, encoding: "utf8" });
  t.regex(stdout, /^2 skipped: needs a tape drive\n +1 .* › a\n +1 .* › b\n2 skipped: needs a modem\n/m);
  t.regex(stdout, /\n2 passed, 0 failed, 4 skipped\n$/);
  t.regex(readFileSync(times, "utf8"), / › a\n.* › b\n/);
});

test("files that run applications on several hosts come after the others, one for each core", (t) => {
  const { args, laterArgs = [] } = plan("--all");
  t.true(laterArgs.includes("test/e2e/patroni.test.ts"));
  t.is(laterArgs[laterArgs.indexOf("--concurrency") + 1], String(availableParallelism()));
  t.false(args.includes("test/e2e/patroni.test.ts"));
  t.is(plan().laterArgs, undefined);
});
