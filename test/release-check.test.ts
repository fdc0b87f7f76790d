import { execFileSync } from "node:child_process";
import { globSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import test from "ava";
import { PassedSteps } from "../scripts/release/passed-steps.ts";
import { describeOutdated, runSteps } from "../scripts/release/run-steps.ts";
import { compactionDeadline } from "../scripts/release/soak/compaction.ts";
import { findGrowth } from "../scripts/release/soak/growth.ts";
import { parseReleaseCheck } from "../scripts/release/options.ts";
import { root } from "../scripts/install/tools.ts";

const commandsOf = (version, ...args) => parseReleaseCheck(args, version).steps.map(({ command }) => command.join(" "));

test("options select the steps and set their amounts", (t) => {
  t.regex(
    commandsOf("1.0.0", "--only", "chaos,seeds,copy-seeds", "--seeds", "3").join("\n"),
    /^.*--seeds 3 .*\n.*--seeds 1 .*--copies\n.*--time 300 .*$/,
  );
  t.deepEqual(commandsOf("1.0.0", "--only", "etcd"), ["scripts/test --etcd 3.5", "scripts/test --etcd 3.6"]);
  t.throws(() => commandsOf("1.0.0", "--only", "seed"), { message: /there is no step "seed"/ });
  t.throws(() => commandsOf("1.0.0", "--seeds", "0"), { message: /positive integer/ });
});

test("the check has the same seeds for a whole version, and each search has new ones", (t) => {
  t.deepEqual(commandsOf("1.0.0"), commandsOf("1.0.0"));
  t.notDeepEqual(commandsOf("1.0.0"), commandsOf("1.1.0"));
  t.notDeepEqual(commandsOf("1.0.0", "--search"), commandsOf("1.0.0", "--search"));
});

test("the paths of all steps exist, and each suite of scripts/interop is in one step", (t) => {
  const { steps, others } = parseReleaseCheck([], "1.0.0");
  const paths = [...steps, ...others].flatMap((step) => step.paths ?? []).filter((path) => path !== "." && !path.startsWith(":!"));
  t.deepEqual(
    paths.filter((path) => globSync(path, { cwd: root }).length === 0),
    [],
  );
  const suites = commandsOf("1.0.0", "--only", "interop").flatMap((command) => command.split(" --")[0].split(" ").slice(1));
  t.deepEqual(suites.map((suite) => `test/interop/${suite}.interop.ts`).sort(), globSync("test/interop/*.interop.ts", { cwd: root }).sort());
});

test("no step of scripts/interop accepts a skipped test", (t) => {
  for (const command of commandsOf("1.0.0", "--only", "interop")) t.regex(command, / --allowed-skips \.ci\/allowed-skips$/);
});

test("a failed step fails the check, and the remaining steps still run", (t) => {
  const lines = [];
  const print = (line) => lines.push(line);
  const good = { name: "good", command: ["true"] };
  t.false(runSteps([{ name: "bad", command: ["false"] }, good], new PassedSteps(root), print));
  t.regex(lines.slice(-3).join("\n"), /^FAILED +bad .*\npassed +good .*\n1 of 2 steps passed$/);
  t.true(runSteps([good], new PassedSteps(root), print));
});

test("a step that has passed runs again only after a change to its paths or its command", (t) => {
  const checkout = mkdtempSync(join(tmpdir(), "mesarch-release-"));
  t.teardown(() => rmSync(checkout, { recursive: true }));
  const git = (...args) => execFileSync("git", ["-c", "user.name=test", "-c", "user.email=test@example.com", ...args], { cwd: checkout });
  const commit = () => (git("add", "."), git("commit", "--quiet", "--message=change"));
  git("init", "--quiet");
  writeFileSync(join(checkout, ".gitignore"), "log\n");
  mkdirSync(join(checkout, "scripts/release"), { recursive: true });
  commit();
  const log = join(checkout, "log");
  const stepOf = (script) => ({
    name: script.split(" ")[0],
    command: ["sh", "-c", `cd "$0"; echo "$1" >> log; eval "$1"`, checkout, script],
    paths: [".", ":!manual"],
  });
  /** Runs a step for each script, and returns the scripts that were run. */
  const check = (...scripts) => {
    writeFileSync(log, "");
    runSteps(scripts.map(stepOf), new PassedSteps(checkout), () => {});
    return readFileSync(log, "utf8").split("\n").slice(0, -1);
  };
  t.deepEqual(check("true", "false"), ["true", "false"]);
  t.deepEqual(check("true", "false", "true more"), ["false", "true more"]);
  t.deepEqual(check("true"), ["true"]);
  writeFileSync(join(checkout, "manual"), "");
  commit();
  t.deepEqual(check("true"), []);
  t.regex(describeOutdated(["true", "false"].map(stepOf), new PassedSteps(checkout)).at(-1), /--only false$/);

  // A step that ends on a changed checkout, or begins on one, has not tested the commit.
  t.deepEqual(check("touch new"), ["touch new"]);
  t.deepEqual(check("true", "rm new"), ["true", "rm new"]);
  t.deepEqual(check("true", "touch new"), ["touch new"]);
  commit();
  t.deepEqual(check("true"), ["true"]);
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
  t.deepEqual(commandsOf("1.0.0", "--only", "guest").sort(), files.map((file) => `scripts/guest ${file}`).sort());
});
