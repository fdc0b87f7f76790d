import test from "ava";
import { mergeByTime, splitLines } from "../../../src/cli/task/log-lines.ts";
import { parseSince, printChosenLog, printTaskLog } from "../../../src/cli/task/print-logs.ts";

const span = (end, latestMs, earliestMs = latestMs - 1_000) => ({ end, earliestMs, latestMs });
const part = (text, offset, spans?) => ({ data: Buffer.from(text, "latin1"), offset, rotated: false, spans });
async function* stream(...items) {
  yield* items;
}

async function printed(parts, selection) {
  const result = { out: "", notes: [] };
  const client = {
    operator: { logs: () => stream(...parts) },
    io: { stdout: { write: (data) => void (result.out += Buffer.from(data).toString("latin1")) } },
    note: (line) => result.notes.push(line),
  };
  await printTaskLog(client, "t1", "stdout", { tail: { bytes: 0 }, signal: new AbortController().signal, timestamps: false, ...selection });
  return result;
}

test("--since takes durations, dates and times, which are local unless they have a zone", (t) => {
  const now = new Date(2030, 0, 31, 12).getTime();
  t.is(parseSince("1h30m", now), now - 5_400_000);
  t.is(parseSince("2030-01-30T22:00:01.5+01:00", now), Date.UTC(2030, 0, 30, 21, 0, 1, 500));
  t.is(parseSince("2030-01-30 22:00", now), new Date(2030, 0, 30, 22).getTime());
  t.is(parseSince("2030-01-30", now), new Date(2030, 0, 30).getTime());
  t.is(parseSince("9:15", now), new Date(2030, 0, 31, 9, 15).getTime());
  t.is(parseSince("23:00", now), new Date(2030, 0, 30, 23).getTime());
  for (const invalid of ["10", "-5m", "soon", "25:00", "2030-13-01", ""]) t.is(parseSince(invalid, now), undefined, invalid);
});

test("timestamps leave the bytes as they are, and mark approximate times with one note", async (t) => {
  const { out, notes } = await printed([part("\xff\nb\nc\n", 0, [span(2, 1_000), span(4, 60_000, 1_000), span(99, 90_000, 0)])], {
    timestamps: true,
  });
  t.is(out, "1970-01-01T00:00:01.000Z \xff\n~1970-01-01T00:01:00.000Z b\n~1970-01-01T00:01:30.000Z c\n");
  t.deepEqual(notes, ["task t1: the times of lines marked with ~ are approximate, so they may be older than they appear"]);
});

test("all lines are printed, with a note, if the agent records no times", async (t) => {
  const { out, notes } = await printed([part("a\nb", 0), part("c\n", 3)], { timestamps: true, sinceMs: 5_000 });
  t.is(out, "unknown a\nunknown bc\n");
  t.regex(notes.join("\n"), /^task t1: its agent has recorded no times[^\n]*$/);
});

test("both streams are passed on apart, unless a flag chooses one", async (t) => {
  const outputOf = async (flags, follow = false) => {
    const output = { stdout: "", stderr: "" };
    const sink = (name) => ({ write: (data) => void (output[name] += Buffer.from(data).toString()) });
    const logs = (_taskId, options) => stream(part(options.stream === "stderr" ? "FATAL\n" : "out\n", 0));
    const client = { operator: { logs }, io: { stdout: sink("stdout"), stderr: sink("stderr") }, note: t.fail };
    await printChosenLog(client, "t1", flags, { tail: { bytes: 0 }, signal: new AbortController().signal, follow });
    return [output.stdout, output.stderr];
  };
  for (const follow of [false, true]) t.deepEqual(await outputOf({}, follow), ["out\n", "FATAL\n"]);
  t.deepEqual(await outputOf({ stdout: true }), ["out\n", ""]);
  t.deepEqual(await outputOf({ stderr: true }), ["FATAL\n", ""]);
});

test("an incomplete last line can be left for a read that continues where the others end", async (t) => {
  t.like(await Array.fromAsync(splitLines(stream(part("a\nb", 10)), true)), { length: 1, 0: { lines: ["a"], end: 12 } });
});

test("sources are merged by time, and each keeps its order even if its clock went back", async (t) => {
  const source = (name, ...times) => stream(...times.map((time) => ({ name: `${name}${time}`, span: span(0, time) })));
  const merged = await Array.fromAsync(mergeByTime([source("a", 1, 5, 2), source("b"), source("c", 1, 3, 6)]));
  t.is(merged.map(({ name }) => name).join(" "), "a1 c1 c3 a5 a2 c6");
});
