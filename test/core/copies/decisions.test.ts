import test from "ava";
import * as fc from "fast-check";
import { admitReceiver, admitSeal, admitWrite } from "../../../src/core/copies/admission.ts";
import { needsAcknowledgement, renewalIntervalMs, renewedUntil } from "../../../src/core/copies/lease.ts";
import { expendableAfterFailure, expendableOf, MAX_REPLACED, surplusOf, thinned, withReplaced } from "../../../src/core/copies/retention.ts";
import { afterRound, checkOffer, serviceFor } from "../../../src/core/copies/serving.ts";
import { historyOf, MAX_FOLLOWERS, nextSnapshotId, type SetRecord, type VolumeSet } from "../../../src/core/copies/set-record.ts";
import type { FetchRequest } from "../../../src/core/interfaces/copy-transport.ts";
import { instructionOf, isSnapshotId, reportIn } from "../../../src/core/model/volumes/copy-labels.ts";
import { compareSnapshots, COPY_LABEL, snapshotId } from "../../../src/core/model/volumes/copy-tasks.ts";
import { runs } from "../../support/property-runs.ts";

const HOUR = 3_600_000;
const FULL = { freeBytes: 0, totalBytes: 2 ** 32 };

function setOf(state: Partial<SetRecord>, snapshots: readonly string[] = ["4-10", "5-20"]): VolumeSet {
  return { key: { role: "db", id: "v" }, state: { lineage: "l", generation: 5, role: "writer", ...state }, snapshots, hasLiveFiles: true };
}

function requestOf(changes: Partial<FetchRequest> = {}): FetchRequest {
  const set = { agentId: "a", address: "a:1", volumeId: "v" };
  const ownership = { role: "db", principal: "", owner: "" };
  return { purpose: "round", source: set, target: set, ownership, lineage: "l", generation: 5, snapshots: [], ...changes };
}

const anyId = fc.tuple(fc.integer({ min: 3, max: 5 }), fc.nat(100 * HOUR)).map(([generation, time]) => snapshotId(generation, time));
const anyKeep = fc.record({ hourly: fc.nat(30), daily: fc.nat(4) });
const anySet = fc.uniqueArray(anyId, { maxLength: 40 }).chain((snapshots) =>
  fc
    .record({
      role: fc.constantFrom("writer", "copy", "sealed"),
      keep: anyKeep,
      replaced: fc.subarray(snapshots),
      followers: fc.array(fc.record({ id: fc.string(), snapshots: fc.subarray(snapshots) }), { maxLength: 2 }),
    })
    .map((state) => setOf(state, snapshots)),
);
const anyExpected = fc.record({ lineage: fc.constantFrom("l", "other"), generation: fc.integer({ min: 4, max: 6 }) });

test("the table of admissions for a writer (21.2)", (t) => {
  const seed = { source: requestOf().source, lineage: "x", snapshot: "1-1" };
  const rows: [VolumeSet | undefined, Partial<Parameters<typeof admitWrite>[1]>, string][] = [
    [undefined, {}, "convert"],
    [undefined, { seed }, "seed"],
    [undefined, { from: "latest" }, "refuse"],
    [setOf({ role: "copy", generation: 0, isSeeding: true }), { seed }, "seed"],
    [setOf({ role: "copy", generation: 0, isSeeding: true }), { from: "latest" }, "refuse"],
    [setOf({}), { seed }, "start"],
    [setOf({}), { from: "4-10" }, "start"],
    [setOf({}), { lineage: "other", generation: 6 }, "refuse"],
    [setOf({}), { generation: 4 }, "refuse"],
    [setOf({ role: "copy" }), { from: "latest" }, "refuse"],
    [setOf({}), { generation: 6 }, "raise"],
    [setOf({}), { generation: 6, from: "latest" }, "raise"],
    [setOf({}), { generation: 6, from: "4-10" }, "4-10"],
    [setOf({}), { generation: 6, from: "4-11" }, "refuse"],
    [setOf({ role: "copy" }), { generation: 6 }, "refuse"],
    [setOf({ role: "sealed" }), { generation: 6 }, "refuse"],
    [setOf({ role: "copy" }), { generation: 6, from: "latest" }, "5-20"],
    [setOf({ role: "copy" }, []), { generation: 6, from: "latest" }, "refuse"],
  ];
  for (const [set, instruction, expected] of rows) {
    const admission = admitWrite(set, { lineage: "l", generation: 5, ...instruction });
    t.is(admission.kind === "restore" ? admission.snapshot : admission.kind, expected, JSON.stringify([set?.state, instruction]));
  }
});

test("no instruction lowers a generation or changes a lineage, and only a copy receives (21.2, 21.3, 21.5)", async (t) => {
  const property = fc.property(anySet, anyExpected, fc.constantFrom(undefined, "latest"), (set, expected, from) => {
    const fits = expected.lineage === "l" && expected.generation >= 5;
    if (admitWrite(set, { ...expected, from }).kind !== "refuse") t.true(fits && (set.state.role === "writer" || expected.generation > 5));
    t.is(admitReceiver(set, expected) === undefined, fits && set.state.role === "copy");
    t.is(admitSeal(set, expected) === undefined, fits && (set.state.role === "sealed" || expected.generation > 5));
  });
  await fc.assert(property, runs(300));
});

test("only the writer of the requested generation takes a snapshot, and hands over only while idle (21.3, 21.4)", async (t) => {
  const property = fc.property(anySet, anyExpected, fc.constantFrom("round", "handover"), fc.boolean(), (set, expected, purpose, isInUse) => {
    const isWriter = set.state.role === "writer" && expected.lineage === "l" && expected.generation === 5;
    t.is(serviceFor(set, requestOf({ ...expected, purpose }), isInUse).kind, isWriter && !(purpose === "handover" && isInUse) ? purpose : "refuse");
  });
  await fc.assert(property, runs(300));
});

test("a copy refuses an offer of another lineage or generation, or one older than its own (21.3)", (t) => {
  const check = (state: Partial<SetRecord>, snapshot: string): unknown =>
    checkOffer(requestOf({ snapshots: ["5-20"] }), { set: { state: setOf(state).state, snapshots: [] }, snapshot })?.kind;
  t.is(check({}, "5-21"), undefined);
  for (const refusal of [check({ lineage: "x" }, "5-21"), check({ generation: 6 }, "5-21"), check({}, "6-21"), check({}, "5-19")])
    t.is(refusal, "refuse");
});

test("pruning keeps what is replaced, common, newest or sealed, and does nothing a second time (21.3)", async (t) => {
  const property = fc.property(anySet, fc.nat(200 * HOUR), (set, wall) => {
    const { role, replaced, followers } = set.state;
    const surplus = surplusOf(set, wall);
    const needed = { writer: followers!.flatMap(({ snapshots }) => snapshots), copy: historyOf(set).slice(-1), sealed: set.snapshots }[role];
    t.false([...needed, ...replaced!].some((id) => surplus.includes(id)));
    const rest = { ...set, snapshots: set.snapshots.filter((id) => !surplus.includes(id)) };
    if (new Set(set.snapshots.map((id) => id[0])).size === 1) t.deepEqual(surplusOf(rest, wall), []);
  });
  await fc.assert(property, runs(300));
});

test("thinning after each round keeps the same snapshots as thinning once, within the bound (21.3)", async (t) => {
  const property = fc.property(fc.uniqueArray(fc.nat(100 * HOUR), { maxLength: 80 }), anyKeep, (times, keep) => {
    const all = times.map((time) => snapshotId(5, time)).sort(compareSnapshots);
    const prune = (history: string[]): string[] => history.filter((id) => !surplusOf(setOf({ role: "copy", keep }, history), 0).includes(id));
    t.deepEqual(
      all.reduce<string[]>((history, id) => prune([...history, id]), []),
      prune(all),
    );
    t.true(thinned(all, keep).size <= keep.hourly + keep.daily);
  });
  await fc.assert(property, runs(50));
});

test("a full writer gives up everything, replaced data last; a copy never its newest; a sealed set nothing (21.3)", async (t) => {
  const property = fc.property(anySet, (set) => {
    const history = historyOf(set);
    const order = expendableOf(set, FULL);
    t.deepEqual(order.toSorted(compareSnapshots), { writer: history, copy: history.slice(0, -1), sealed: [] }[set.state.role]);
    const isReplaced = order.map((id) => set.state.replaced!.includes(id));
    t.deepEqual(isReplaced, isReplaced.toSorted());
    t.deepEqual(expendableOf(set, { ...FULL, freeBytes: FULL.totalBytes / 9 }), []);
    t.false(expendableAfterFailure(set).includes(history.at(-1)!));
    t.is(expendableAfterFailure(set).length > 0, history.length > 1);
  });
  await fc.assert(property, runs(300));
});

test("followers and replaced snapshots are bounded, and the most recent stay (21.3)", (t) => {
  let { state } = setOf({});
  for (let i = 0; i < 10; i++) {
    state = afterRound({ state, snapshots: [] }, requestOf({ target: { ...requestOf().target, agentId: `a${i}` } }), `5-${i}`, undefined);
    state = { ...state, replaced: withReplaced(state.replaced, `5-${i}`) };
  }
  t.deepEqual([state.followers!.length, state.followers!.at(-1)!.snapshots], [MAX_FOLLOWERS, ["5-9"]]);
  t.deepEqual([state.replaced!.length, state.replaced!.at(-1)], [MAX_REPLACED, "5-9"]);
});

test("a new snapshot has a valid id after all others, whatever the clock shows (21.3)", async (t) => {
  const property = fc.property(anySet, fc.array(anyId), fc.nat(100 * HOUR), (set, others, wall) => {
    const id = nextSnapshotId(set, wall, [...others, "5-9999999999999999"]);
    t.true(isSnapshotId(id) && [...set.snapshots, ...others].every((other) => compareSnapshots(other, id) < 0));
  });
  await fc.assert(property, runs(300));
});

test("a lease ends one length after the latest answered message, and a renewing copy needs no acknowledgement (21.6)", async (t) => {
  const property = fc.property(fc.integer({ min: 1_000, max: HOUR }), fc.array(fc.nat(), { minLength: 1 }), (lengthMs, sent) => {
    const until = sent.reduce((end, sentAt) => renewedUntil({ lengthMs, until: end }, sentAt), -Infinity);
    t.is(until, Math.max(...sent) + lengthMs);
    t.false(needsAcknowledgement({ lengthMs, until }, Math.max(...sent) + 2 * renewalIntervalMs({ lengthMs })));
    t.true(needsAcknowledgement({ lengthMs, until }, until - lengthMs / 2));
  });
  await fc.assert(property, runs(300));
});

test("an instruction with any field replaced is read or refused, and arbitrary text is no report (21.9)", async (t) => {
  const labelled = (value: string) => ({ labels: { labels: [{ key: COPY_LABEL, value }] } });
  const valid = { action: "follow", lineage: "l", generation: 1, source: requestOf().source, everySeconds: 60, keep: { hourly: 1, daily: 1 } };
  t.deepEqual<unknown, unknown>(instructionOf(labelled(JSON.stringify(valid))), { ok: true, value: valid });
  t.is(instructionOf({}), undefined);
  for (const name of Object.keys(valid)) {
    for (const value of [undefined, null, -1, "../x", [], {}, "constructor/"])
      t.false(instructionOf(labelled(JSON.stringify({ ...valid, [name]: value })))!.ok, name);
  }
  await fc.assert(
    fc.property(fc.oneof(fc.json(), fc.string()), (text) => !instructionOf(labelled(text))!.ok && reportIn(labelled(text)) === undefined),
    runs(300),
  );
});

test("11.3 a jump ahead of any size costs a copy only its oldest hour", (t) => {
  const at = (hour) => `1-${hour * 3_600_000}`;
  for (const hour of [4, 100, 100_000]) t.deepEqual([...thinned([1, 2, 3, hour].map(at), { hourly: 3, daily: 0 })], [2, 3, hour].map(at));
});
