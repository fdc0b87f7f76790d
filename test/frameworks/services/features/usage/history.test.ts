/** A service's history of usage, and its saved form. */
import test from "ava";
import { History, SAMPLE_MS } from "../../../../../src/frameworks/services/features/usage/history.ts";
import { mergeHistories, writeHistories } from "../../../../../src/frameworks/services/features/usage/history-lines.ts";

const MINUTE = 60_000;
const HOUR = 60 * MINUTE;
const START = Date.UTC(2030, 0, 1);

/** `cpusAt` gets the time since START. */
function record(history, from, until, cpusAt) {
  for (let at = from; at < until; at += SAMPLE_MS) history.add({ cpus: cpusAt(at), instances: 1 }, START + at);
  return history;
}

const recorded = (from, until, cpusAt, key = "key") => record(new History(key, START + from), from, until, cpusAt);
const linesOf = async (histories, since, now) => (await Array.fromAsync(writeHistories(new Map(Object.entries(histories)), since, now))).join("");
const merge = (histories, text, now, isNewer) => mergeHistories(histories, [Buffer.from(text)], { now, isNewer });

test("the newest interval appears with its first sample, and what was not measured is null", (t) => {
  const history = recorded(0, 25_000, (at) => (at >= 10_000 && at < 20_000 ? undefined : at / 5_000));
  t.like(history.view(START + 20_000), { from: START, stepMs: 10_000, cpus: [0.5, null, 4], memoryBytes: [null, null, null], instances: [1, 1, 1] });
});

test("the intervals grow with the age, keep their means, and end up covering the last day", (t) => {
  const history = new History("key", START);
  const cpusAt = (at) => Math.floor(at / HOUR) + (at % 10_000 === 0 ? 1 : 0);
  let age = 0;
  for (const [until, stepMs] of [
    [48 * MINUTE, 10_000],
    [49 * MINUTE, 30_000],
    [3 * HOUR, MINUTE],
    [5 * HOUR, 5 * MINUTE],
    [30 * HOUR, 5 * MINUTE],
  ]) {
    const view = record(history, age, until, cpusAt).view(START + until - 1);
    age = until;
    t.like(view, { stepMs, from: START + Math.max(0, until - 24 * HOUR) });
    const expected = Array.from(
      { length: (START + until - view.from) / stepMs },
      (_, i) => Math.floor((view.from - START + i * stepMs) / HOUR) + 0.5,
    );
    t.deepEqual(
      view.cpus.map((cpus) => Number(cpus.toFixed(3))),
      expected,
    );
  }
});

test("recording continues after the clock was wrong by years", (t) => {
  const history = recorded(0, MINUTE, () => 1);
  history.add({ cpus: 2 }, START + 20_000 * HOUR);
  history.add({ cpus: 3 }, START + HOUR);
  t.is(history.view(START + HOUR).cpus.at(-1), 3);
});

test("a copy that gets only the changes equals the original, also when the intervals grow", async (t) => {
  const original = new History("key", START);
  const copies = new Map();
  for (let at = 0; at < 50 * MINUTE; at += 25_000) {
    record(original, at, at + 25_000, (time) => time % 7);
    if (at === 10 * MINUTE) original.addRollouts([[START + at, START + at]]);
    await merge(copies, await linesOf({ "/web": original }, START + at, START + at + 24_999), START + at + 24_999, true);
  }
  const now = START + 50 * MINUTE - 1;
  t.like(original.view(now), { stepMs: 30_000, rollouts: [{ version: "2030-01-01T00:10:00.000Z" }] });
  t.deepEqual(copies.get("/web").view(now), original.view(now));
});

test("an older copy fills only gaps, and only those of the same service", async (t) => {
  const now = START + 6 * HOUR + 10 * MINUTE - 1;
  const young = () => recorded(6 * HOUR, 6 * HOUR + 10 * MINUTE, () => 2);
  const histories = new Map(Object.entries({ "/web": young(), "/other": young() }));
  const old = (key) => recorded(0, 6 * HOUR + 5 * MINUTE, () => 1, key);
  await merge(histories, await linesOf({ "/web": old("key"), "/other": old("another owner") }, 0, now), now, false);
  t.deepEqual(histories.get("/web").view(now).cpus, [...Array(72).fill(1), 2, 2]);
  t.deepEqual(histories.get("/other").view(now), young().view(now));
});

test("a damaged or cut line loses only its own history", async (t) => {
  const histories = Object.fromEntries(["/a", "/b", "/c"].map((id) => [id, recorded(0, MINUTE, () => 1)]));
  const text = await linesOf(histories, 0, START + MINUTE);
  const loaded = new Map();
  const { damaged } = await merge(loaded, text.replace('"values":"A', '"values":"B').slice(0, -10), START + MINUTE, false);
  t.deepEqual([damaged, [...loaded.keys()]], [2, ["/b"]]);
});
