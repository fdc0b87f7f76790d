import { execFile } from "node:child_process";
import { once } from "node:events";
import { appendFile, link, mkdtemp, readdir, readlink, rm, symlink, truncate, writeFile } from "node:fs/promises";
import { createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import test from "ava";
import { ManualClock } from "../../support/time/manual-clock.ts";
import { rotateLog } from "../../../src/agent/containers/io/log-rotation.ts";
import { SandboxLogs } from "../../../src/agent/sandboxes/sandbox-logs.ts";

const LAUNCH = "a".repeat(32);

/** One sandbox with its logs; the task ends when `ended` is set. */
async function world() {
  const directory = await mkdtemp(join(tmpdir(), "mesarch-task-logs-"));
  const task = { ended: false };
  const clock = new ManualClock();
  const logs = new SandboxLogs({ sandbox: () => directory, mayStillWrite: () => !task.ended, clock, pollMs: 100 });
  const read = (request: { follow?: boolean; offset?: number } = {}) =>
    logs.read({ launchId: LAUNCH, stream: "stdout", offset: 0, follow: false, ...request }, new AbortController().signal);
  const text = async (request?: { offset?: number }): Promise<string> => {
    let all = "";
    for await (const { data } of read(request)) all += Buffer.from(data).toString();
    return all;
  };
  const close = (): Promise<void> => rm(directory, { recursive: true, force: true });
  return { stdout: join(directory, "stdout"), directory, task, clock, read, text, [Symbol.asyncDispose]: close };
}

test("a log is read from an offset, or from its end; one that is not there yet is empty until the task has ended", async (t) => {
  await using w = await world();
  t.is(await w.text(), "");
  await writeFile(w.stdout, "0123456789");
  t.is(await w.text({ offset: 4 }), "456789");
  t.is(await w.text({ offset: -3 }), "789");
  t.is(await w.text({ offset: 99 }), "");
  w.task.ended = true;
  await rm(w.stdout);
  await t.throwsAsync(w.text(), { code: "not_found" });
});

test("a followed log is read until the task has ended, also after it was emptied, and no file stays open meanwhile", async (t) => {
  await using w = await world();
  await writeFile(w.stdout, "first");
  const chunks = w.read({ follow: true })[Symbol.asyncIterator]();
  const next = async (): Promise<unknown> => {
    const { value, done } = await chunks.next();
    return done === true ? "end" : { text: Buffer.from(value.data).toString(), offset: value.offset, rotated: value.rotated };
  };
  const afterPoll = async (): Promise<unknown> => {
    const answer = next();
    while (w.clock.nextDue() === undefined) await new Promise(setImmediate);
    t.false((await openFiles()).includes(w.stdout));
    w.clock.advance(100);
    return answer;
  };
  t.deepEqual(await next(), { text: "first", offset: 0, rotated: false });
  await appendFile(w.stdout, " more");
  // Still the same look at the file.
  t.deepEqual(await next(), { text: " more", offset: 5, rotated: false });
  await truncate(w.stdout);
  await appendFile(w.stdout, "anew");
  t.deepEqual(await afterPoll(), { text: "anew", offset: 0, rotated: true });
  w.task.ended = true;
  t.is(await afterPoll(), "end");
});

test("all that rotation has kept is read, oldest first, and each byte has its position for good", async (t) => {
  await using w = await world();
  const rotate = async (text: string): Promise<void> => {
    await appendFile(w.stdout, text);
    t.true(await rotateLog(w.directory, "stdout", { bytes: 2, kept: 2, checkMs: 1 }));
  };
  await rotate("one ");
  await rotate("two ");
  await appendFile(w.stdout, "three ");
  t.is(await w.text(), "one two three ");
  t.is(await w.text({ offset: 5 }), "wo three ");
  t.is(await w.text({ offset: -8 }), "o three ");
  await rotate("");
  await appendFile(w.stdout, "four");
  t.is(await w.text(), "two three four");
  t.is(await w.text({ offset: 5 }), "wo three four");
  t.is(await w.text({ offset: -99 }), "two three four");
  t.is(await w.text({ offset: 99 }), "");
  const offsets = async (offset: number): Promise<unknown[]> => (await Array.fromAsync(w.read({ offset }))).map((chunk) => [chunk.offset, chunk.rotated]);
  t.deepEqual(await offsets(0), [[4, false], [8, false], [14, false]]);
  t.deepEqual((await offsets(2))[0], [4, true], "what was asked for is gone");
  t.deepEqual((await offsets(-(2 ** 41)))[0], [0, false], "as older clients need it");
  // Not what was moved there any more.
  await rm(`${w.stdout}.2`);
  await symlink(w.stdout, `${w.stdout}.2`);
  t.is(await w.text(), "three four");
});

test("a log is followed through its rotation without gap or repetition", async (t) => {
  await using w = await world();
  let written = "";
  let read = "";
  let ended = false;
  const write = async (text: string): Promise<void> => {
    written += text;
    await appendFile(w.stdout, text);
  };
  await write("0 ");
  const following = (async () => {
    for await (const { data, rotated } of w.read({ follow: true })) {
      t.false(rotated);
      read += Buffer.from(data).toString();
    }
  })().finally(() => (ended = true));
  for (let n = 1; n <= 9; n++) {
    // Some of it is read before it is moved, some after.
    await write(`${n} before `);
    if (n % 3 === 0) await rotateLog(w.directory, "stdout", { bytes: 2, kept: 2, checkMs: 1 });
    await write(`${n} after `);
    while (read !== written && !ended) {
      w.clock.advance(800);
      await new Promise(setImmediate);
    }
  }
  w.task.ended = true;
  while (w.clock.nextDue() === undefined && !ended) await new Promise(setImmediate);
  w.clock.advance(800);
  await following;
  t.is(read, written);
});

test("what a task put in place of its log is not read: a pipe holds nobody up, a link leads nowhere", async (t) => {
  await using w = await world();
  const secret = join(w.directory, "secret");
  await writeFile(secret, "s3cret");
  const expectRefusal = async (what: string): Promise<void> => {
    // More reads than node has threads for files: if each waited, nothing could be opened any more.
    for (const result of await Promise.allSettled(Array.from({ length: 6 }, () => w.text()))) {
      t.is(result.status === "rejected" && (result.reason as { code: string }).code, "not_found", what);
    }
    await rm(w.stdout, { recursive: true });
  };
  await promisify(execFile)("mkfifo", [w.stdout]);
  await expectRefusal("a pipe");
  await symlink(secret, w.stdout);
  await expectRefusal("a link");
  await symlink(join(w.directory, "nothing"), w.stdout);
  await expectRefusal("a link to nothing");
  await link(secret, w.stdout);
  await expectRefusal("another name of a file");
  await promisify(execFile)("mkdir", [w.stdout]);
  await expectRefusal("a directory");
  const server = createServer().listen(w.stdout);
  await once(server, "listening");
  await expectRefusal("a socket");
  server.close();
});

async function openFiles(): Promise<string[]> {
  const numbers = await readdir("/proc/self/fd");
  return Promise.all(numbers.map((number) => readlink(`/proc/self/fd/${number}`).catch(() => "")));
}

test("a long log is sent in small chunks with their times, and its files are examined once for many of them", async (t) => {
  await using w = await world();
  const content = Buffer.from(Array.from({ length: 400_000 }, (_, index) => index).join("\n"));
  await writeFile(w.stdout, content);
  let examinations = 0;
  const all = Array.from({ length: 30 }, (_, index) => ({ end: (index + 1) * 100_000, earliestMs: index, latestMs: index }));
  const covering = (begin: number, end: number) => all.filter((span) => span.end > begin && span.end - 100_000 < end);
  const times = { spans: async (_run, _stream, begin, end) => ((examinations += 1), covering(begin, end)) };
  const logs = new SandboxLogs({ sandbox: () => w.directory, mayStillWrite: () => false, clock: w.clock, times });
  const read = () => logs.read({ launchId: LAUNCH, stream: "stdout", offset: 0, follow: false, withTimes: true }, new AbortController().signal);
  const chunks = await Array.fromAsync(read());
  t.true(Buffer.concat(chunks.map(({ data }) => data)).equals(content));
  for (const [index, { data, offset, times }] of chunks.entries()) {
    t.deepEqual([offset, times.spans], [index * 65_536, covering(offset, offset + data.length)]);
  }
  t.is(examinations, 3);

  // Stalled readers hold the memory for reading ahead, until they leave.
  const stalled = Array.from({ length: 8 }, () => read()[Symbol.asyncIterator]());
  for (const reader of [...stalled, ...stalled]) await reader.next();
  const examinationsOfOneRead = async (): Promise<number> => ((examinations = 0), await Array.fromAsync(read()), examinations);
  t.is(await examinationsOfOneRead(), chunks.length);
  for (const reader of stalled) await reader.return();
  t.is(await examinationsOfOneRead(), 3);
});
