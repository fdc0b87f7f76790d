/** The export of tasks' output, with real logs and rotations, and a collector that the test controls. */
import { appendFileSync, linkSync, mkdirSync, mkdtempSync, readdirSync, rmSync, symlinkSync, truncateSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import test from "ava";
import { rotateLog } from "../../../../src/agent/containers/io/log-rotation.ts";
import { ExportRecords } from "../../../../src/agent/sandboxes/export/export-records.ts";
import { OutputExport } from "../../../../src/agent/sandboxes/export/output-export.ts";
import { LogTimes } from "../../../../src/agent/sandboxes/log-times.ts";
import { TelemetryRecorder } from "../../../../src/telemetry/recorder.ts";
import { systemClock } from "../../../../src/util/async/clock.ts";
import { eventually } from "../../../support/time/eventually.ts";

const SPEED = 50;
const clock = { now: () => performance.now() * SPEED, wall: Date.now, after: (ms, callback) => systemClock.after(ms / SPEED, callback) };
const [A, B] = ["a", "b"].map((letter) => letter.repeat(32));
const ACCEPTED = { kind: "done", refused: 0 };
const LATER = { kind: "later", waitMs: 1_000 };
const numbers = (count) => Array.from({ length: count }, (_, index) => String(index));

/** `answer` decides each batch. */
async function world(t) {
  const root = mkdtempSync(join(tmpdir(), "mesarch-output-export-"));
  const sandbox = (runId) => join(root, runId);
  const [live, telemetry] = [new Set(), new TelemetryRecorder()];
  const times = await LogTimes.open({ directory: join(root, "times"), clock, sandbox, runs: () => live, onProblem: () => {} });
  const sink = {
    async send(lines) {
      const delivery = w.answer(lines);
      w.attempts += 1;
      if (delivery === ACCEPTED) w.lines.push(...lines);
      return delivery;
    },
    noteLoss: (cause) => (w.problem = cause),
  };
  const w = {
    ...{ root, sandbox, live, lines: [], attempts: 0, answer: () => ACCEPTED },
    async open() {
      const records = new ExportRecords(join(root, "records"));
      const { instruments, log } = telemetry;
      w.output = await OutputExport.open({ sink, records, times, sandbox, hasEnded: (runId) => !live.has(runId), instruments, clock, log });
      times.onGrowth = (runId, stream) => w.output.grown(runId, stream);
    },
    run() {
      const stopping = new AbortController();
      const done = w.output.run(stopping.signal);
      w.stop = () => (stopping.abort(), done);
    },
    async begin(runId, owner = "") {
      live.add(runId);
      mkdirSync(sandbox(runId));
      await w.output.begin(runId, { owner, attributes: { run: runId } });
    },
    write: (runId, text, stream = "stdout") => appendFileSync(join(sandbox(runId), stream), text),
    rotate: (runId) => rotateLog(sandbox(runId), "stdout", { bytes: 0, kept: 2 }),
    texts: () => w.lines.map(({ text }) => text),
    until: (text) => eventually(`the line ${text}`, () => w.texts().includes(text)),
    finished: () => eventually("the removal of all records", () => readdirSync(join(root, "records")).length === 0),
    count: (label) =>
      telemetry.measurements.filter(({ attributes }) => Object.values(attributes).includes(label)).reduce((sum, { value }) => sum + value, 0),
  };
  t.teardown(async () => {
    await w.stop?.();
    await times[Symbol.asyncDispose]();
    rmSync(root, { recursive: true });
  });
  await w.open();
  return w;
}

test("both streams arrive with the run's attributes, and the last line when the run has ended", async (t) => {
  const w = await world(t);
  w.run();
  await w.begin(A);
  w.write(A, "same\nsame\nunfinished");
  w.write(A, "error\n", "stderr");
  await Promise.all([w.until("same"), w.until("error")]);
  t.false(w.texts().includes("unfinished"));
  w.live.delete(A);
  await w.finished();
  const { stdout, stderr } = Object.groupBy(w.lines, ({ stream }) => stream);
  t.like(stdout, [{ text: "same", sequence: 0, resource: { run: A } }, { text: "same", sequence: 1 }, { text: "unfinished" }, undefined]);
  t.like(stderr, [{ text: "error" }, undefined]);
  t.true(Math.abs(stdout[0].timeMs - Date.now()) < 600_000);
  t.is(w.count("exported"), 4);
});

test("an outage loses no line that is still on disk, not even one that a rotation has split", async (t) => {
  const w = await world(t);
  w.answer = () => LATER;
  await w.begin(A);
  w.write(A, "1\n2");
  w.run();
  await eventually("a failed attempt", () => w.attempts > 0);
  await w.rotate(A);
  w.write(A, "2\n3\n");
  await w.rotate(A);
  w.write(A, "4\n");
  w.answer = () => ACCEPTED;
  await w.until("4");
  t.deepEqual([w.texts(), w.problem], [["1", "22", "3", "4"], undefined]);
});

test("output that a rotation or a removal has deleted is counted and listed", async (t) => {
  const w = await world(t);
  await Promise.all([w.begin(A), w.begin(B)]);
  for (const text of ["lost\n", "1\n", "2\n"]) {
    w.write(A, text);
    await w.rotate(A);
  }
  w.write(B, "removed\n");
  await w.output.drop(B);
  w.run();
  await w.until("2");
  t.deepEqual([w.texts(), w.count("rotated"), w.count("removed")], [["1", "2"], 5, 8]);
  t.regex(w.problem, /^13 bytes have been deleted before their export/);
});

test("a restarted agent continues after the last accepted line, also for a run that it has forgotten", async (t) => {
  const w = await world(t);
  await w.begin(A);
  w.run();
  w.write(A, "1\n");
  await w.until("1");
  w.answer = () => LATER;
  w.write(A, "2\n");
  await eventually("a failed attempt", () => w.attempts > 1);
  await w.stop();
  w.live.delete(A);
  w.answer = () => ACCEPTED;
  await w.open();
  w.run();
  await w.finished();
  t.like(w.lines, [{ text: "1" }, { text: "2", resource: { run: A } }, undefined]);
});

test("a record that a power cut has emptied makes the lines arrive with the run's id", async (t) => {
  const w = await world(t);
  await w.begin(A);
  w.write(A, "1\n");
  writeFileSync(join(w.root, "records", A), "");
  await w.open();
  w.run();
  await w.until("1");
  t.deepEqual(w.lines[0].resource, { "service.instance.id": A });
});

test("a quiet owner's line is in the first batch, although another owner has many noisy tasks", async (t) => {
  const w = await world(t);
  for (const index of numbers(20)) {
    await w.begin(index.padStart(32, "0"), "noisy");
    w.write(index.padStart(32, "0"), `${"x".repeat(100)}\n`.repeat(2_000));
  }
  await w.begin(A, "quiet");
  w.write(A, "quiet\n");
  w.run();
  await w.until("quiet");
  t.is(w.texts().indexOf("quiet"), 500);
});

test("a batch that is too large is halved, and only lines that the collector refuses are skipped", async (t) => {
  const w = await world(t);
  w.answer = (lines) => {
    if (lines.length > 3 || lines.some(({ text }) => text === "huge")) return { kind: "tooLarge" };
    return lines[0].text === "invalid" ? { kind: "done", refused: lines.length } : ACCEPTED;
  };
  await w.begin(A);
  w.write(A, `invalid\nhuge\n${numbers(20).join("\n")}\n`);
  w.run();
  w.live.delete(A);
  await w.finished();
  t.deepEqual([w.texts(), w.count("refused"), w.count("exported")], [numbers(20), 2, 20]);
});

test("a log that its task has emptied is read from its beginning", async (t) => {
  const w = await world(t);
  await w.begin(A);
  w.write(A, "a long line\n");
  w.run();
  await w.until("a long line");
  truncateSync(join(w.sandbox(A), "stdout"));
  w.write(A, "new\n");
  w.live.delete(A);
  await w.finished();
  t.deepEqual(w.texts(), ["a long line", "new"]);
});

for (const [kind, link] of Object.entries({ symbolic: symlinkSync, hard: linkSync })) {
  for (const name of ["stdout", "stdout.1"]) {
    test(`a ${kind} link in place of ${name} is not followed`, async (t) => {
      const w = await world(t);
      await w.begin(A);
      writeFileSync(join(w.root, "private"), "private\n");
      link(join(w.root, "private"), join(w.sandbox(A), name));
      if (name !== "stdout") w.write(A, "");
      w.write(A, "error\n", "stderr");
      w.live.delete(A);
      w.run();
      await w.finished();
      t.deepEqual(w.texts(), ["error"]);
    });
  }
}
