import test from "ava";
import { surplusOf } from "../../../src/core/copies/retention.ts";
import { requireReached, requireTaken } from "../../../src/core/copies/rollback.ts";
import { afterRound } from "../../../src/core/copies/serving.ts";

/** `offers` has the recorded snapshots of each copy, the most recent caller last. */
function writer(snapshots, offers, more = {}) {
  const followers = Object.entries(offers).map(([id, each]) => ({ id, snapshots: each }));
  return { snapshots, state: { role: "writer", generation: 7, keep: { hourly: 0, daily: 0 }, followers, ...more } };
}

/** The copy `a` has the snapshot 7-40. */
const CASES = [
  ["has that snapshot", writer(["7-40"], { a: ["7-40"] }), false],
  ["has dropped it for space", writer(["7-30"], { a: ["7-30", "7-40"] }), false],
  ["has sent later ones, which a restored copy lacks", writer(["7-60"], { a: ["7-60"] }), false],
  ["has lost the record of that round", writer(["7-40"], { a: ["7-20"] }), false],
  ["has had three other copies since", writer([], { b: ["7-50"], c: ["7-60"], d: ["7-70"] }), false],
  ["has begun a later generation", writer([], {}, { generation: 8 }), false],
  ["knows only earlier ones", writer(["7-20"], { a: ["7-20"] }), true],
  ["has skipped it, and served another copy since", writer(["7-20", "7-90"], { a: ["7-20"], b: ["7-90"] }), true],
  ["has never served that copy", writer(["7-90"], { b: ["7-90"] }), true],
  ["has its record, but an image from before it", writer(["7-10", "7-20"], { a: ["7-30", "7-40"] }), true],
];

for (const [title, set, isRefused] of CASES) {
  test(`21.15 a copy's newest snapshot is ${isRefused ? "refused" : "accepted"} by a writer that ${title}`, (t) => {
    const pruned = { ...set, snapshots: set.snapshots.filter((id) => !surplusOf(set, 0).includes(id)) };
    for (const each of [set, pruned]) t.is(requireTaken(each, "a", ["7-10", "7-40"])?.problem.isRolledBack === true, isRefused);
  });
}

test("21.15 a round that a restart has forgotten still counts after another copy's round", (t) => {
  const state = afterRound(writer(["7-40", "7-50"], { a: ["7-20"] }), { target: { agentId: "b", volumeId: "v" } }, "7-50", undefined);
  t.is(requireTaken({ snapshots: ["7-50"], state }, "a", ["7-40"]), undefined);
});

test("21.15 a writer without copies must have reached its last backup", (t) => {
  const set = writer([], {}, { lastRead: "7-40" });
  t.deepEqual(
    ["7-0", "7-40", "7-41", "8-0"].map((id) => requireReached(set, id) === undefined),
    [true, true, false, false],
  );
});
