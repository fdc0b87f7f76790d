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
const ACCEPTED = { kind: "accepted", refused: 0, cause: "" };
const LATER = { kind: "failed", isAnswered: true, pauseMs: 0, cause: "it fails" };
const INVALID = { kind: "invalid", cause: "it refuses" };
const TIB = 2 ** 40;
const failsOn = (bad, answer) => (lines) => (lines.some(({ text }) => text === bad) ? answer : ACCEPTED);
const numbers = (count) => Array.from({ length: count }, (_, index) => String(index));

/** `answer` decides each batch. */
async function world(t, hidesTaskIds = false) {
  const root = mkdtempSync(join(tmpdir(), "mesarch-output-export-"));
  const sandbox = (runId) => join(root, runId);
  const [live, telemetry] = [new Set(), new TelemetryRecorder()];
  const times = await LogTimes.open({ directory: join(root, "times"), clock, sandbox, runs: () => live, onProblem: () => {} });
  const sink = {
    async send(lines) {
      w.attempts += 1;
      const delivery = await Promise.resolve(w.answer(lines));
      if (delivery === ACCEPTED) w.lines.push(...lines);
      return delivery;
    },
    setProblem: (cause) => w.problems.add((w.problem = cause)),
  };
  const w = {
    ...{ root, sandbox, live, lines: [], problems: new Set(), attempts: 0, answer: () => ACCEPTED },
    async open() {
      const records = new ExportRecords(join(root, "records"));
      const { instruments, log } = telemetry;
      const hasEnded = (runId) => !live.has(runId);
      w.output?.[Symbol.dispose]();
      w.output = await OutputExport.open({ sink, records, times, sandbox, hasEnded, hidesTaskIds, instruments, clock, log });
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
      await w.output.begin(runId, { owner, attributes: { run: runId, "mesos.task.id": `id-${runId.at(-1)}` } });
    },
    write: (runId, text, stream = "stdout") => appendFileSync(join(sandbox(runId), stream), text),
    rotate: (runId) => rotateLog(sandbox(runId), "stdout", { bytes: 0, kept: 2 }),
    texts: () => w.lines.map(({ text }) => text),
    until: (text) => eventually(`the line ${text}`, () => w.texts().includes(text)),
    listed: (pattern) => eventually(`the problem ${pattern}`, () => w.problems.values().some((problem) => pattern.test(problem))),
    finished: () => eventually("the removal of all records", () => readdirSync(join(root, "records")).length === 0),
    count: (label) =>
      telemetry.measurements.filter(({ attributes }) => Object.values(attributes).includes(label)).reduce((sum, { value }) => sum + value, 0),
  };
  t.teardown(async () => {
    await w.stop?.();
    w.output[Symbol.dispose]();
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
  t.deepEqual(w.texts(), ["1", "22", "3", "4"]);
  await eventually("the end of the problem", () => w.problem === undefined);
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
  await w.listed(/^13 bytes have been deleted before their export, of tasks id-a, id-b /);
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
    if (lines.length > 3 || lines.some(({ text }) => text === "huge")) return { kind: "tooLarge", cause: "too large" };
    return lines[0].text === "invalid" ? INVALID : ACCEPTED;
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

for (const [kind, answer] of Object.entries({
  "an error": LATER,
  "no answer": { ...LATER, isAnswered: false },
  "a pause": { ...LATER, pauseMs: 2_000 },
})) {
  test(`if a line gets ${kind}, only its log waits, also after a restart, and it loses nothing`, async (t) => {
    const w = await world(t);
    w.answer = failsOn("bad", answer);
    await Promise.all([w.begin(A), w.begin(B)]);
    w.write(A, "bad\nafter\n");
    w.write(B, "1\n");
    w.live.delete(A);
    w.run();
    await Promise.all([w.until("1"), w.listed(/^it fails, so lines of task id-a wait$/)]);
    await w.stop();
    await w.open();
    w.write(B, "2\n");
    w.run();
    await w.until("2");
    w.answer = () => ACCEPTED;
    w.live.delete(B);
    await w.finished();
    t.deepEqual([w.texts(), w.count("refused")], [["1", "2", "bad", "after"], 0]);
  });
}

test("a request that hangs on one log does not hold up the others", async (t) => {
  const w = await world(t);
  w.answer = failsOn("bad", LATER);
  await Promise.all([w.begin(A), w.begin(B)]);
  w.write(A, "bad\n");
  w.run();
  await w.listed(/id-a/);
  const { promise: hanging, resolve } = Promise.withResolvers();
  w.answer = (lines) => (lines[0].text === "bad" ? new Promise(() => resolve()) : ACCEPTED);
  await hanging;
  w.write(B, "1\n");
  await w.until("1");
  t.deepEqual(w.texts(), ["1"]);
});

test("an invalid line costs its neighbour no line, and the problem names its task", async (t) => {
  const w = await world(t);
  w.answer = failsOn("bad", INVALID);
  await Promise.all([w.begin(A), w.begin(B)]);
  w.write(A, "bad\n");
  w.write(B, `${numbers(700).join("\n")}\n`);
  w.run();
  await Promise.all([w.until("699"), w.listed(/^it refuses, so 1 line was skipped, of task id-a$/)]);
  t.deepEqual([w.texts(), w.count("refused")], [numbers(700), 1]);
});

test("a batch that is accepted in part is counted, and is not repeated", async (t) => {
  const w = await world(t);
  w.answer = () => ({ ...ACCEPTED, refused: 1, cause: "it rejects" });
  await Promise.all([w.begin(A), w.begin(B)]);
  for (const runId of [A, B]) w.write(runId, "1\n");
  w.live.clear();
  w.run();
  await Promise.all([w.finished(), w.listed(/^it rejects, so 1 line was skipped, among those of tasks id-a, id-b$/)]);
  t.deepEqual([w.attempts, w.count("refused"), w.count("exported")], [1, 1, 1]);
});

test("in a secured cluster, the problem has the launch id in place of the task's id", async (t) => {
  const w = await world(t, true);
  w.answer = () => LATER;
  await w.begin(A);
  w.write(A, "1\n");
  w.run();
  await w.listed(/wait/);
  t.is(w.problem, "it fails, so lines of task aaaaaaaa wait");
});

test("no log sends during a pause that the collector has asked for", async (t) => {
  const w = await world(t);
  const times = [];
  w.answer = () => (times.push(clock.now()) === 1 ? { ...LATER, pauseMs: 20_000 } : ACCEPTED);
  await Promise.all([w.begin(A), w.begin(B)]);
  w.write(A, "1\n");
  w.run();
  await eventually("a failed attempt", () => w.attempts > 0);
  w.write(B, "2\n");
  await Promise.all([w.until("1"), w.until("2")]);
  t.true(times[1] - times[0] >= 20_000);
});

test("in an outage, the requests do not grow with the number of logs, and no line is lost", async (t) => {
  const w = await world(t);
  w.answer = () => LATER;
  for (const index of numbers(60)) {
    await w.begin(index.padStart(32, "0"));
    w.write(index.padStart(32, "0"), `${index}\n`);
  }
  const startedAt = clock.now();
  w.run();
  await eventually("many attempts", () => w.attempts >= 50);
  t.true(w.attempts <= 20 + (clock.now() - startedAt) / 1_000);
  w.answer = () => ACCEPTED;
  w.live.clear();
  await w.finished();
  t.deepEqual(w.texts().sort(), numbers(60).sort());
});

const FORGERIES = {
  "a sparse stdout.1": (path) => (writeFileSync(`${path}.1`, ""), truncateSync(`${path}.1`, TIB)),
  "a .stdout.begin": (path) => writeFileSync(join(path, "../.stdout.begin"), `${10 ** 15 - 1}\n`),
  "a hole in stdout": (path) => truncateSync(path, TIB + 1_000),
};

for (const [name, forge] of Object.entries(FORGERIES)) {
  for (const step of ["nothing", "a rotation", "a restart"]) {
    test(`${name}, followed by ${step}, adds no line and no loss`, async (t) => {
      const w = await world(t);
      await w.begin(A);
      w.write(A, "1\n");
      forge(join(w.sandbox(A), "stdout"));
      w.write(A, "2\n");
      if (step === "a rotation") await w.rotate(A);
      if (step === "a restart") await w.open();
      w.write(A, "3\n");
      w.live.delete(A);
      w.run();
      await w.finished();
      t.deepEqual([w.texts(), w.count("rotated"), w.problem], [["1", "2", "3"], 0, undefined]);
    });
  }

  test(`${name} does not inflate a real loss`, async (t) => {
    const w = await world(t);
    await Promise.all([w.begin(A), w.begin(B)]);
    for (const runId of [A, B]) {
      w.write(runId, "lost\n");
      forge(join(w.sandbox(runId), "stdout"));
    }
    for (const text of ["lost\n", "1\n", "2\n"]) {
      w.write(A, text);
      await w.rotate(A);
    }
    await w.output.drop(B);
    w.run();
    await w.until("2");
    t.deepEqual(w.texts(), ["1", "2"]);
    for (const cause of ["rotated", "removed"]) t.true(w.count(cause) >= 5 && w.count(cause) < 2 ** 20, cause);
  });
}

test("lines between holes arrive, and so do zeros that the task has written", async (t) => {
  const w = await world(t);
  await w.begin(A);
  const texts = ["1", `2${"\0".repeat(20_000)}2`, "3"];
  for (const [index, text] of texts.entries()) {
    w.write(A, `${text}\n`);
    truncateSync(join(w.sandbox(A), "stdout"), (index + 1) * 1e10);
  }
  w.live.delete(A);
  w.run();
  await w.finished();
  t.deepEqual(w.texts(), texts);
});

test("a loss from before a restart is counted, and rotations that the record lacks lose no line", async (t) => {
  const w = await world(t);
  await w.begin(A);
  w.answer = () => LATER;
  w.write(A, "lost\n");
  await w.rotate(A);
  w.run();
  await w.stop();
  w.output[Symbol.dispose]();
  for (const text of ["1\n", "2\n"]) {
    w.write(A, text);
    await w.rotate(A);
  }
  w.answer = () => ACCEPTED;
  await w.open();
  w.run();
  await w.until("2");
  t.deepEqual([w.texts(), w.count("rotated")], [["1", "2"], 5]);
});

test("a record of 0.8.0 continues at its position in a rotated file", async (t) => {
  const w = await world(t);
  await w.begin(A);
  for (const text of ["0\n", "1\n2\n", "3\n"]) {
    w.write(A, text);
    await w.rotate(A);
  }
  writeFileSync(join(w.root, "records", A), JSON.stringify({ owner: "", attributes: {}, positions: { stdout: 4 } }));
  await w.open();
  w.live.delete(A);
  w.run();
  await w.finished();
  t.deepEqual(w.texts(), ["2", "3"]);
});

test("a record of 0.8.0 continues at its position although the rotated files were deleted", async (t) => {
  const w = await world(t);
  await w.begin(A);
  w.write(A, "0\n");
  await w.rotate(A);
  rmSync(join(w.sandbox(A), "stdout.1"));
  w.write(A, "1\n2\n3\n");
  writeFileSync(join(w.root, "records", A), JSON.stringify({ owner: "", attributes: {}, positions: { stdout: 4 } }));
  await w.open();
  w.live.delete(A);
  w.run();
  await w.finished();
  t.deepEqual(w.texts(), ["2", "3"]);
});

test("a loss is counted also for an older log that still waits for its first turn", async (t) => {
  const w = await world(t);
  const { promise: answer, resolve } = Promise.withResolvers();
  w.answer = () => answer;
  await w.begin(B);
  w.write(B, "first\n");
  w.run();
  await eventually("the request", () => w.attempts > 0);
  w.live.add(A);
  mkdirSync(w.sandbox(A));
  w.output.adopt(A, { owner: "", attributes: {} });
  await eventually("its record", () => readdirSync(join(w.root, "records")).includes(A));
  for (const text of ["lost\n", "1\n", "2\n"]) {
    w.write(A, text);
    await w.rotate(A);
  }
  resolve(ACCEPTED);
  await w.until("2");
  t.deepEqual([w.texts(), w.count("rotated")], [["first", "1", "2"], 5]);
});

test("rotated output is counted as lost if its task has deleted the log", async (t) => {
  const w = await world(t);
  await w.begin(A);
  w.write(A, "lost\n");
  await w.rotate(A);
  for (const name of ["stdout", "stdout.1"]) rmSync(join(w.sandbox(A), name));
  w.live.delete(A);
  w.run();
  await w.finished();
  t.deepEqual([w.texts(), w.count("rotated")], [[], 5]);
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
