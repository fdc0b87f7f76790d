import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { open } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { inspect } from "node:util";
import test from "ava";
import { exists } from "../../../src/agent/containers/host/process-table.ts";
import { runHostCommand } from "../../../src/cli/host/programs.ts";
import { SYSTEM_PATH } from "../../../src/util/programs/environment.ts";
import { failureReason, runProgram, runProgramSync, TOOL_TIMEOUT_MS } from "../../../src/util/programs/run-program.ts";
import { eventually } from "../../support/time/eventually.ts";
import { ManualClock } from "../../support/time/manual-clock.ts";
import { Linux } from "../../support/prerequisites.ts";

const timeoutMs = TOOL_TIMEOUT_MS;
const shell = (script: string, options = {}) => runProgram("sh", ["-c", script], { timeoutMs, ...options });
/** Runs until the test removes the file, or its whole directory. */
const HOLD = "while [ -e hold ]; do sleep 0.1; done";

function workDirectory(t): string {
  const directory = mkdtempSync(join(tmpdir(), "mesarch-program-"));
  t.teardown(() => rmSync(directory, { recursive: true }));
  writeFileSync(join(directory, "hold"), "");
  return directory;
}

test("a program receives its input, and both of its outputs are returned", async (t) => {
  t.deepEqual(await shell("cat; echo warning >&2", { input: "é" }), { status: 0, stdout: "é", stderr: "warning\n" });
  t.is((await shell("cat")).stdout, "");
  t.is((await shell("true", { input: "x".repeat(1_000_000) })).status, 0);
});

test("a program inherits no variable", async (t) => {
  const options = { timeoutMs, env: { NAME: "value" } };
  const expected = `PATH=${SYSTEM_PATH}\nNAME=value\n`;
  t.is((await runProgram("env", [], options)).stdout, expected);
  t.is(runProgramSync("env", [], options).toString(), expected);
});

test("an error has the status and the program's message, and reveals neither arguments nor output", async (t) => {
  const error = await t.throwsAsync(shell("echo hunter2; echo broken >&2; exit 3"), { message: "sh exited with status 3: broken" });
  t.is(error.failure, 3);
  t.is(failureReason(error), "broken");
  t.notRegex(inspect(error), /hunter2/);
});

test("accepting any status does not accept a signal or a missing program", async (t) => {
  const options = { timeoutMs, acceptsAnyStatus: true };
  t.is((await shell("exit 3", options)).status, 3);
  await t.throwsAsync(shell("kill -KILL $$", options), { message: "sh was killed by SIGKILL" });
  await t.throwsAsync(runProgram("/nowhere/program", [], options), { code: "ENOENT" });
});

test("too much output is an error, and of many warnings the last ones are kept", async (t) => {
  t.is((await shell("printf 1234", { maxOutputBytes: 4 })).stdout, "1234");
  await t.throwsAsync(shell("yes"), { message: "sh printed more than 1048576 bytes" });
  const { stderr } = await shell("head -c 2000000 /dev/zero >&2; echo last >&2");
  t.is(stderr.length, 64 * 1024);
  t.true(stderr.endsWith("last\n"));
});

for (const cause of ["a timeout", "an abort"]) {
  test(`${cause} kills the program and its children, even if they ignore SIGTERM`, async (t) => {
    const [cwd, clock, controller] = [workDirectory(t), new ManualClock(), new AbortController()];
    await shell("mkfifo alive", { cwd });
    const running = shell(`trap '' TERM; (${HOLD}) 4> alive & wait`, { cwd, clock, signal: controller.signal });
    await using alive = await open(join(cwd, "alive"));
    if (cause === "a timeout") clock.advance(timeoutMs);
    else controller.abort(new Error("cancelled"));
    await t.throwsAsync(running, { message: cause === "a timeout" ? "sh did not finish within 120 s" : "cancelled" });
    // The pipe ends when its last writer has died.
    t.is(await alive.readFile("utf8"), "");
    t.is(clock.nextDue(), undefined);
  });
}

test("a timeout ends the call while surviving processes hold the pipes", async (t) => {
  const [cwd, clock] = [workDirectory(t), new ManualClock()];
  const running = shell(`(${HOLD}; : > survived) & wait`, { cwd, clock, neverKills: true });
  clock.advance(timeoutMs);
  t.is((await t.throwsAsync(running)).failure, "timeout");
  rmSync(join(cwd, "hold"));
  await eventually("the grandchild finishes its work", () => existsSync(join(cwd, "survived")));
});

test("a program that leaves a daemon holding its pipes succeeds at the timeout", async (t) => {
  const [cwd, clock] = [workDirectory(t), new ManualClock()];
  const running = shell(`(${HOLD}) & echo $$ > pid`, { cwd, clock });
  const pid = await eventually("the program starts", () => Number(readFileSync(join(cwd, "pid"), "utf8")) || undefined);
  await eventually("the program exits", () => !exists(pid));
  clock.advance(timeoutMs);
  t.is((await running).status, 0);
});

test("a synchronous run times out, too", (t) => {
  t.throws(() => runProgramSync("sleep", ["1000"], { timeoutMs: 20 }), { code: "ETIMEDOUT" });
});

test.skipIf(Linux.missing)("a host command shares the process group and session of its caller, so Ctrl-C reaches it", async (t) => {
  const groupAndSession = (stat: string) => stat.split(") ").at(-1)!.split(" ").slice(2, 4);
  t.deepEqual(groupAndSession(await runHostCommand("cat", ["/proc/self/stat"])), groupAndSession(readFileSync("/proc/self/stat", "utf8")));
});

test("a timeout kills a program in the foreground", async (t) => {
  const [cwd, clock] = [workDirectory(t), new ManualClock()];
  const running = shell(`echo $$ > pid; ${HOLD}`, { cwd, clock, inForeground: true });
  const pid = await eventually("the program starts", () => Number(readFileSync(join(cwd, "pid"), "utf8")) || undefined);
  clock.advance(timeoutMs);
  t.is((await t.throwsAsync(running)).failure, "timeout");
  await eventually("the program exits", () => !exists(pid));
});
