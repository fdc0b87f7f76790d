/** The times of a task's output, from the agent's index to the lines that the command line prints. */
import { appendFileSync, mkdirSync, mkdtempSync, readdirSync, rmSync, statSync, symlinkSync, truncateSync, utimesSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import test from "ava";
import { rotateLog } from "../../../src/agent/containers/io/log-rotation.ts";
import { MAX_SPANS, writeSpans } from "../../../src/agent/sandboxes/log-spans.ts";
import { LogTimes } from "../../../src/agent/sandboxes/log-times.ts";
import { SandboxCollector } from "../../../src/agent/sandboxes/sandbox-collector.ts";
import { SandboxLogs } from "../../../src/agent/sandboxes/sandbox-logs.ts";
import { isApproximate } from "../../../src/cli/task/log-lines.ts";
import { readLines } from "../../../src/cli/task/print-logs.ts";
import { ManualClock } from "../../support/time/manual-clock.ts";

const RUN = "a".repeat(32);

/** One running task. Times are seconds since its start. */
async function world() {
  const root = mkdtempSync(join(tmpdir(), "mesarch-log-times-"));
  const [directory, sandbox] = [join(root, "log-times"), join(root, RUN)];
  const stdout = join(sandbox, "stdout");
  mkdirSync(sandbox);
  appendFileSync(stdout, "");
  const start = Math.ceil(Date.now() / 1_000) * 1_000;
  const clock = new ManualClock(0, start);
  const [runs, problems] = [new Set([RUN]), []];
  const open = () => LogTimes.open({ directory, clock, sandbox: () => sandbox, runs: () => runs, onProblem: (_, error) => problems.push(error) });
  let times = await open();
  async function* read({ offset, times: asked }) {
    const logs = new SandboxLogs({ sandbox: () => sandbox, mayStillWrite: () => runs.has(RUN), clock, times });
    const request = { launchId: RUN, stream: "stdout", offset, follow: false, withTimes: true, ...asked };
    for await (const chunk of logs.read(request, new AbortController().signal)) {
      self.bytesRead += chunk.data.length;
      yield { ...chunk, spans: chunk.times.spans };
    }
  }
  const self = {
    ...{ root, directory, sandbox, stdout, start, clock, runs, problems },
    index: join(directory, `${RUN}.stdout`),
    bytesRead: 0,
    drop: (runId) => times.drop(runId),
    write(text, modifiedMs = clock.wall()) {
      appendFileSync(stdout, text);
      utimesSync(stdout, modifiedMs / 1_000, modifiedMs / 1_000);
    },
    async pass(seconds) {
      for (let second = 0; second < seconds; second++) {
        clock.advance(1_000);
        while (clock.nextDue() === undefined) await new Promise(setImmediate);
      }
    },
    async restart(whileDown: () => unknown = () => {}) {
      await times[Symbol.asyncDispose]();
      await whileDown();
      times = await open();
    },
    async lines(since?) {
      const all = [];
      const selection = { timestamps: true, follow: false, sinceMs: since === undefined ? undefined : start + since * 1_000 };
      for await (const { lines, span, followsGap } of readLines(read, 0, selection, false)) {
        if (followsGap) all.push("gap");
        for (const line of lines) all.push(`${isApproximate(span) ? "~" : ""}${(span.latestMs - start) / 1_000} ${line}`);
      }
      return all;
    },
    async [Symbol.asyncDispose]() {
      await times[Symbol.asyncDispose]();
      rmSync(root, { recursive: true, force: true });
    },
  };
  return self;
}

test.serial("a line has the time at which its end was written, before and after the index is stored", async (t) => {
  await using w = await world();
  w.write("one\ntw");
  await w.pass(30);
  w.write("o\n");
  await w.pass(2);
  w.write("three");
  t.deepEqual(await w.lines(), ["0 one", "30 two", "32 three"]);
  t.deepEqual(await w.lines(30), ["30 two", "32 three"]);
  w.runs.clear();
  await w.pass(20);
  t.deepEqual(await w.lines(), ["0 one", "30 two", "32 three"]);
  t.deepEqual(await w.lines(33), []);
});

test.serial("times survive rotation, old output is not sent, and output that rotation deleted is reported", async (t) => {
  await using w = await world();
  const link = join(w.root, "sandbox");
  symlinkSync(w.sandbox, link);
  for (const name of ["a", "b", "c"]) {
    w.write(`${name.repeat(999)}\n`.repeat(300));
    await rotateLog(link, "stdout", { bytes: 10, kept: 2 });
    w.write(`${name}\n`);
    await w.pass(10);
  }
  const summary = async (since) => [...new Set((await w.lines(since)).map((line) => line.slice(0, 4)))];
  t.deepEqual(await summary(15), ["20 c"]);
  t.true(w.bytesRead < 400_000);
  t.deepEqual(await summary(5), ["10 b", "20 c"]);
  t.deepEqual(await summary(0), ["gap", "0 a", "10 b", "20 c"]);
});

test.serial("output from while the agent was down is approximate, and a damaged end of the index is replaced", async (t) => {
  await using w = await world();
  w.write("before\n");
  await w.pass(1);
  await w.restart(() => {
    appendFileSync(w.index, Buffer.alloc(61));
    w.clock.advance(59_000);
    w.write("down\n");
  });
  t.deepEqual(await w.lines(), ["0 before", "~60 down"]);
  await w.pass(1);
  w.write("after\n");
  await w.pass(1);
  await w.restart();
  t.deepEqual(await w.lines(), ["0 before", "~60 down", "61 after"]);
});

test.serial("a task that ends before its first check has times but no index", async (t) => {
  await using w = await world();
  w.write("brief\n");
  w.runs.clear();
  await w.pass(20);
  t.deepEqual(await w.lines(), ["0 brief"]);
  t.deepEqual(readdirSync(w.directory), []);
});

test.serial("a task cannot date its output by setting the file's time, and may empty its log", async (t) => {
  await using w = await world();
  await w.pass(10);
  w.write("backdated\n", 1_000);
  await w.pass(10);
  w.write("postdated\n", w.start + 1e9);
  await w.pass(20);
  t.deepEqual(await w.lines(), ["10 backdated", "21 postdated"]);
  truncateSync(w.stdout);
  w.write("again\n");
  await w.pass(1);
  t.deepEqual(await w.lines(30), ["40 again"]);
});

test.serial("a full index loses precision in its older part only", async (t) => {
  await using w = await world();
  await w.restart(async () => {
    const at = (second) => w.start + second * 1_000;
    const spans = Array.from({ length: MAX_SPANS }, (_, i) => ({ end: 2 * i + 2, earliestMs: at(i - 1), latestMs: at(i) }));
    await writeSpans(w.index, 0, spans);
    w.clock.advance(MAX_SPANS * 1_000);
    w.write("x\n".repeat(MAX_SPANS + 1));
  });
  await w.pass(10);
  t.true(statSync(w.index).size <= MAX_SPANS * 24 * 0.76);
  const delays = (await w.lines()).map((line, i) => parseInt(line) - i);
  t.is(delays.length, MAX_SPANS + 1);
  t.deepEqual([...new Set(delays)].sort(), [0, 1]);
  t.deepEqual(new Set(delays.slice(-MAX_SPANS / 4)), new Set([0]));
});

test.serial("an index that cannot be written is reported once, and stored when that is possible again", async (t) => {
  await using w = await world();
  await w.pass(1);
  rmSync(w.directory, { recursive: true });
  appendFileSync(w.directory, "");
  w.write("one\n");
  await w.pass(30);
  t.like(w.problems, { length: 1, 0: { code: "ENOTDIR" } });
  rmSync(w.directory);
  w.write("two\n");
  await w.pass(10);
  await w.restart();
  t.deepEqual(await w.lines(), ["1 one", "31 two"]);
});

test.serial("an index that was deleted begins again, and the output before it is approximate", async (t) => {
  await using w = await world();
  w.write("one\n");
  await w.pass(30);
  rmSync(w.directory, { recursive: true });
  for (const line of ["two\n", "three\n"]) {
    w.write(line);
    await w.pass(10);
  }
  await w.restart();
  t.deepEqual(await w.lines(), ["~30 one", "~30 two", "40 three"]);
  t.deepEqual(w.problems, []);
});

test.serial("the index is removed with its sandbox", async (t) => {
  await using w = await world();
  w.write("one\n");
  await w.pass(10);
  t.deepEqual(readdirSync(w.directory), [`${RUN}.stdout`]);
  const options = { directory: w.root, isHeld: () => false, keepMs: 0, freeShare: 0, checkMs: 60_000, clock: new ManualClock() };
  await using collector = new SandboxCollector({ ...options, logTimes: w, onProblem: t.fail });
  await collector.collect();
  t.deepEqual(readdirSync(w.directory), []);
});
