/**
 * Runs AVA, shows its own output, and closes with "N passed, N failed" for machine readers, and how many were skipped if
 * any were. Before that it lists the files that took longest, and tells each failure once more: of a long output often only
 * the end is kept. A run of no tests fails.
 */
import { spawn } from "node:child_process";
import { existsSync, globSync, mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";

const root = join(import.meta.dirname, "../..");
/** What has a process for each file: it builds a world that would stay, starts whole clusters, measures its CPU time, or changes its process. */
const APART = /^test\/(chaos\/sim\/seeds|containers\/inheritance|core\/master\/short-steps|cost|e2e|hostile\/volume|released|sdk\/tracing)/;
/** Of the files that share processes, what each has, so that all take about as much of a processor; the last one has the rest. */
const SHARES = [
  /^test\/(containers|images|master|networks)\//,
  /^test\/(agent|checkpoint|cli|examples|fetcher|identity|telemetry)\//,
  /^test\/(etcd|hostile)\//,
  /^test\/(chaos|core|grpc)\//,
  /./,
];
/** Where they are loaded, in the same order. */
const SHARED = ["", "-2", "-3", "-4", "-5"].map((number) => `scripts/runner/together${number}.ts`);
/** What AVA puts before a title, where the file's own name does not follow from it. */
const PREFIX = /^(scripts › runner › )?together(-\d)? › |^test › /;
/** In TAP, where what tests log is a comment, too, but indented. */
const PASSED_HOOK = /^# \S.* › /;
/** Files that took less are not worth a line. */
const SLOW_SECONDS = 10;
/** Of one failure, when it is told again. */
const FAILURE_MAX_LINES = 40;

/** Variables by which tests take less of the processors, and do the same. */
const CHEAPER = {
  // Many processes load the same files, which are compiled once.
  NODE_COMPILE_CACHE: join(root, "node_modules/.cache/tests"),
  // Who starts a process copies the table of its own pages for it, which are fewer if they are large.
  GLIBC_TUNABLES: "glibc.malloc.hugetlb=1",
};

/** Of AVA. */
interface Run {
  readonly args: readonly string[];
  readonly env?: NodeJS.ProcessEnv;
}

const directory = mkdtempSync(join(tmpdir(), "mesarch-times-"));
const times = join(directory, "times");
let passed = 0;
let failed = 0;
let skipped = 0;
/** Each with its title first. */
const failures: string[][] = [];
const code = await run(wanted());
for (const [seconds, busy, file] of slowest()) console.log(`${seconds!.padStart(8)} s, busy for ${busy!.padStart(6)} s  ${file}`);
rmSync(directory, { recursive: true });
for (const failure of failures) console.log(failure.slice(0, FAILURE_MAX_LINES).join("\n"));
if (passed + failed + skipped === 0) failed = 1;
else if (code !== 0 && failed === 0) failed = 1;
console.log(`${passed} passed, ${failed} failed${skipped > 0 ? `, ${skipped} skipped` : ""}`);
process.exitCode = failed === 0 ? 0 : 1;

/** All files, or those of the patterns named: most of them share processes (together.ts). With flags AVA gets what is given. */
function wanted(): Run {
  const args = process.argv.slice(2);
  if (args.some((arg) => arg.startsWith("-"))) return { args };
  const patterns = args.length === 0 ? ["test"] : args;
  const files = globSync(
    patterns.flatMap((pattern) => [pattern, `${pattern}/**`]),
    { cwd: root },
  )
    .filter((file) => file.endsWith(".test.ts"))
    .sort();
  // What a file hides is hidden from its whole process. Snapshots lie beside the file that AVA was given.
  const isApart = (file: string): boolean =>
    APART.test(file) || /^import ".*without-proc|^ +t\.snapshot\(/m.test(readFileSync(join(root, file), "utf8"));
  const apart = files.filter(isApart);
  const together = files.filter((file) => !isApart(file));
  if (together.length < 2) return { args };
  const lists = SHARES.map((share) => together.filter((file) => SHARES.find((each) => each.test(file)) === share));
  const shared = SHARED.filter((_, index) => lists[index]!.length > 0);
  const env = { TEST_FILES: lists.map((files) => files.join("\n")).join("\n\n") };
  return { args: ["--config", "tests.config.js", ...shared, ...apart], env };
}

/** Resolves with the exit code. */
async function run({ args, env }: Run): Promise<number> {
  const ava = spawn(process.execPath, [join(root, "node_modules/ava/entrypoints/cli.js"), "--tap", ...args], {
    cwd: root,
    env: { ...CHEAPER, ...process.env, ...env, TEST_TIMES: times },
    stdio: ["ignore", "pipe", "inherit"],
  });
  const ended = new Promise<number>((resolve) => ava.on("close", (exit) => resolve(exit ?? 1)));
  let failing = false;
  for await (const line of createInterface({ input: ava.stdout })) {
    const [, not, whole = "", skip] = /^(not )?ok \d+ - (.*?)( # SKIP)?$/.exec(line) ?? [];
    const title = whole.replace(PREFIX, "");
    if (title === "") {
      if (line.startsWith("#") ? !PASSED_HOOK.test(line) : failing) console.log(line);
      if (failing && !line.startsWith("#")) failures.at(-1)!.push(line);
      continue;
    }
    failing = not !== undefined;
    if (failing) {
      failed += 1;
      failures.push([`  FAILED  ${title}`]);
    } else if (skip !== undefined) skipped += 1;
    else passed += 1;
    console.log(`  ${failing ? "FAILED" : skip === undefined ? "ok" : "SKIPPED"}  ${title}`);
  }
  return ended;
}

/** Written by file-times.ts. */
function slowest(): string[][] {
  const files = existsSync(times) ? readFileSync(times, "utf8").trimEnd().split("\n") : [];
  const slow = files.map((line) => line.split("\t")).filter(([seconds]) => Number(seconds) >= SLOW_SECONDS);
  return slow.sort(([a], [b]) => Number(b) - Number(a)).slice(0, 20);
}
