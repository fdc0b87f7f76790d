import test from "ava";
import fs, { type FileHandle, link, mkdir, mkdtemp, open, readdir, readFile, rm, symlink, writeFile } from "node:fs/promises";
import { syncBuiltinESMExports } from "node:module";
import { tmpdir } from "node:os";
import { basename, join } from "node:path";
import { ManualClock } from "../../../support/time/manual-clock.ts";
import { LogRotation, rotateLog } from "../../../../src/agent/containers/io/log-rotation.ts";
import { openOutput } from "../../../../src/agent/containers/monitor/prepare-run.ts";
import { lookAt } from "../../../../src/agent/sandboxes/sandbox-logs.ts";
import { LogCursor, movedParts } from "../../../../src/agent/util/log-parts.ts";
import { eventually } from "../observed-runs.ts";

const BOUNDS = { bytes: 10, kept: 2, checkMs: 1_000 };

async function sandbox(t: { teardown(end: () => Promise<void>): void }): Promise<string> {
  const directory = await mkdtemp(join(tmpdir(), "mesarch-logs-"));
  t.teardown(() => rm(directory, { recursive: true }));
  return directory;
}

test("a log that is too large moves aside, and its writer goes on", async (t) => {
  const directory = await sandbox(t);
  const path = join(directory, "stdout");
  await using writer = await open(path, "a");
  for (const content of ["first round", "second round", "third round"]) {
    await writer.write(content);
    t.true(await rotateLog(directory, "stdout", BOUNDS));
  }
  await writer.write("short");
  t.false(await rotateLog(directory, "stdout", BOUNDS));
  t.is(await readFile(path, "utf8"), "short");
  t.is(await readFile(`${path}.1`, "utf8"), "third round");
  t.is(await readFile(`${path}.2`, "utf8"), "second round");
  t.deepEqual((await readdir(directory)).sort(), [".stdout.begin", "stdout", "stdout.1", "stdout.2"]);
});

test.serial("a log is closed, and not rotated, if its run is removed just after it was opened", async (t) => {
  const directory = await sandbox(t);
  const linked = join(directory, "sandbox");
  await symlink(directory, linked);
  await writeFile(join(directory, "stdout"), "much too large");
  const realOpen = fs.open;
  const opened: FileHandle[] = [];
  fs.open = async (...args) => {
    const file = await realOpen(...args);
    opened.push(file);
    await rm(linked);
    return file;
  };
  syncBuiltinESMExports();
  t.teardown(() => {
    fs.open = realOpen;
    syncBuiltinESMExports();
  });
  t.false(await rotateLog(linked, "stdout", BOUNDS));
  t.deepEqual(opened.map(({ fd }) => fd), [-1]);
});

test("links of a task lead nowhere", async (t) => {
  const directory = await sandbox(t);
  const outside = join(directory, "outside");
  await writeFile(outside, "much too large");
  await symlink(outside, join(directory, "stdout"));
  t.false(await rotateLog(directory, "stdout", BOUNDS));
  t.false(await rotateLog(directory, "missing", BOUNDS));
  await writeFile(join(directory, "stderr"), "much too large");
  await symlink(outside, join(directory, "stderr.1"));
  t.true(await rotateLog(directory, "stderr", { ...BOUNDS, kept: 1 }));
  t.is(await readFile(outside, "utf8"), "much too large");
});

test("13.10 what has another name is not the log, and is neither emptied nor copied", async (t) => {
  const directory = await sandbox(t);
  await writeFile(join(directory, "outside"), "much too large");
  await link(join(directory, "outside"), join(directory, "stdout"));
  t.false(await rotateLog(directory, "stdout", BOUNDS));
  t.is(await readFile(join(directory, "outside"), "utf8"), "much too large");
  await t.throwsAsync(openOutput(directory, "stdout", undefined), { message: /is not the file that the agent created$/ });
});

test("13.10 directories in place of copies stay, and stop no rotation", async (t) => {
  const directory = await sandbox(t);
  const path = join(directory, "stdout");
  for (const [age, copies] of [[2, ["stdout.1"]], [1, []]] as const) {
    await mkdir(join(`${path}.${age}`, "kept"), { recursive: true });
    for (const content of ["first round", "second round"]) {
      await writeFile(path, content);
      t.true(await rotateLog(directory, "stdout", BOUNDS));
      t.is(await readFile(path, "utf8"), "");
      for (const copy of copies) t.is(await readFile(join(directory, copy), "utf8"), content);
    }
    for (const copy of copies) await rm(join(directory, copy));
  }
  t.deepEqual(await Promise.all([1, 2].map((age) => readdir(`${path}.${age}`))), [["kept"], ["kept"]]);
});

test("logs are checked again and again, and trouble with one stops nothing", async (t) => {
  const directory = await sandbox(t);
  const clock = new ManualClock();
  const problems: string[] = [];
  await writeFile(join(directory, "file"), "");
  await symlink(directory, join(directory, "sandbox"));
  const runs = [join(directory, "file"), directory];
  await using rotation = new LogRotation(clock, BOUNDS, () => runs, (about) => problems.push(about));
  for (const content of ["much too large", "again too large"]) {
    await eventually(() => clock.nextDue() !== undefined, "the next check");
    await writeFile(join(directory, "stderr"), content);
    clock.advance(BOUNDS.checkMs);
    await eventually(async () => (await readFile(join(directory, "stderr.1"), "utf8").catch(() => "")) === content, "rotation");
  }
  t.true(problems.length >= 2);
  t.truthy(rotation);
});

test("13.10 no more copies are looked at than can be kept, however many a task makes", async (t) => {
  const directory = await sandbox(t);
  for (let age = 1; age <= 150; age++) await writeFile(join(directory, `stdout.${age}`), "x");
  const { parts, end } = await movedParts(join(directory, "stdout"));
  t.deepEqual([parts.length, end], [100, 100]);
});

test("a reader that is behind postpones the deletion of what it has not read, but not for ever", async (t) => {
  const run = await sandbox(t);
  await symlink(run, join(run, "sandbox"));
  await writeFile(join(run, "stdout.1"), "unread");
  await writeFile(join(run, "stdout"), "much too large");
  const clock = new ManualClock();
  await using _ = new LogRotation(clock, { ...BOUNDS, kept: 1 }, () => [run], (_path, problem) => t.fail(String(problem)));
  const afterCheck = async (): Promise<string> => {
    clock.advance(BOUNDS.checkMs);
    await eventually(() => clock.nextDue() !== undefined, "the end of the check");
    return readFile(join(run, "stdout.1"), "utf8");
  };
  using cursor = new LogCursor(basename(run), "stdout");
  cursor.position = 5;
  for (let check = 0; check < 6; check += 1) t.is(await afterCheck(), "unread");
  t.is(await afterCheck(), "much too large");
  cursor.position = "unreadmuch too large".length;
  await writeFile(join(run, "stdout"), "again too large");
  t.is(await afterCheck(), "again too large");
});

test.serial("a reader misses nothing if the agent crashes just after it has emptied a log", async (t) => {
  const directory = await sandbox(t);
  const path = join(directory, "stdout");
  const pauseWriter = async () => new DisposableStack();
  for (const content of ["first round", "second round"]) {
    await writeFile(path, content);
    await rotateLog(directory, "stdout", BOUNDS, pauseWriter);
  }
  await writeFile(path, "read, unread");
  await using file = await open(path);
  const prototype = Object.getPrototypeOf(file);
  const { truncate } = prototype;
  t.teardown(() => void (prototype.truncate = truncate));
  prototype.truncate = async function (length: number): Promise<never> {
    await truncate.call(this, length);
    throw new Error("crash");
  };
  await t.throwsAsync(rotateLog(directory, "stdout", BOUNDS, pauseWriter), { message: "crash" });
  const look = await lookAt(path, "first roundsecond roundread, ".length, false);
  t.is(Buffer.from(look!.data).toString(), "unread");
});
