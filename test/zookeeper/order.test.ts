import assert from "node:assert/strict";
import test from "ava";
import fc from "fast-check";
import { compareEpochs, type Epoch, NO_EPOCH } from "../../src/base/epoch.ts";
import { epochOf, type Leader, type Member, memberId, numbered, review } from "../../src/zookeeper/order.ts";
import { runs } from "../support/property-runs.ts";

const epoch = (revision: number): Epoch => ({ generation: 1, revision });
const leads = (revision: number, isSelf: boolean): Leader => ({ epoch: epoch(revision), isSelf });
const node = (name: string, revision: number | undefined, isOwn = false): Member => ({
  name,
  epoch: revision === undefined ? undefined : revision === 0 ? NO_EPOCH : epoch(revision),
  isOwn,
});

test("a new leader comes last, then removes all of its cluster that stand before it, and nothing of others", (t) => {
  const before = [node("1", 5), node("2", undefined), node("3", 0, true), node("4", 0)];
  t.deepEqual(review(before, leads(7, true), false), { add: "leader" });
  const after = [...before, node("5", 7, true), node("6", 0)];
  t.deepEqual(review(after, leads(7, true), false), { remove: ["1", "3", "4"] });
  t.is(review([node("2", undefined), ...after.slice(4)], leads(7, true), false), "right");
});

test("a leader takes the place of who spoke for it", (t) => {
  t.deepEqual(review([node("1", 7)], leads(7, true), false), { add: "leader" });
  t.deepEqual(review([node("1", 7), node("2", 7, true)], leads(7, true), false), { remove: ["1"] });
});

test("a deposed leader that does not know it yet leaves the next one alone", (t) => {
  t.is(review([node("5", 9), node("6", 0, true)], leads(7, true), true), "right");
  t.deepEqual(review([node("5", 9)], leads(7, true), true), { add: "candidate" });
});

test("a standby stands behind a leader only", (t) => {
  t.deepEqual(review([node("1", 7)], undefined, false), { add: "candidate" });
  t.is(review([], undefined, true), "right");
  const alone = [node("2", 0, true), node("3", 0)];
  t.is(review(alone, undefined, false), "wait");
  t.deepEqual(review(alone, undefined, true), { remove: ["2"] }, "its own");
  t.deepEqual(review([node("1", 7, true)], undefined, true), { remove: ["1"] }, "it led, or spoke for who did");
});

test("a standby speaks for a leader that does not come itself", (t) => {
  const members = [node("1", 5), node("2", 0, true)];
  t.is(review(members, leads(7, false), false), "wait");
  t.deepEqual(review(members, leads(7, false), true), { add: "leader" });
  t.deepEqual(review([...members, node("3", 7)], leads(7, false), true), { remove: ["1", "2"] }, "whoever added it");
});

test("ids say epoch and cluster; those of others, and whatever else is there, do not", (t) => {
  t.deepEqual(epochOf(memberId("abc", epoch(12)), "abc"), epoch(12));
  t.deepEqual(epochOf(memberId("abc", NO_EPOCH), "abc"), NO_EPOCH);
  for (const id of [memberId("abcd", epoch(1)), "7b1bb3c5-1f1a-4b3f-8a6e-0d3b5c5e0a11", "", "1-1-", undefined, null, 5, {}])
    t.is(epochOf(id, "abc"), undefined);
});

test("nodes are ordered by their numbers, whatever their label", (t) => {
  const names = ["json.info_0000000010", "log_replicas", "info_0000000009", "0000000011", "json.info_", "x-5", "json.info_-000000002"];
  t.deepEqual(numbered(names), ["json.info_-000000002", "info_0000000009", "json.info_0000000010", "0000000011"]);
});

/** ZooKeeper and masters with their own pace: each looks, and acts on what it saw some time later. */
class World {
  nodes: { readonly number: number; readonly epoch: Epoch; readonly owner: number }[] = [];
  #next = 0;
  /** Newest first. */
  leaders: { readonly master: number; readonly epoch: Epoch }[] = [];
  readonly masters = [0, 1, 2].map(() => ({
    known: undefined as { master: number; epoch: Epoch } | undefined,
    seen: undefined as World["nodes"] | undefined,
  }));

  elect(master: number): void {
    this.leaders.unshift({ master, epoch: epoch(this.leaders.length + 1) });
  }

  /** Heartbeats may be late, but do not go back. */
  hear(master: number): void {
    this.masters[master]!.known = this.leaders[0];
  }

  look(master: number): void {
    this.masters[master]!.seen = [...this.nodes];
  }

  /** Returns whether there was nothing to do. */
  act(master: number, hasWaited: boolean): boolean {
    const { known, seen } = this.masters[master]!;
    if (seen === undefined) return false;
    this.masters[master]!.seen = undefined;
    const members = seen.map(({ number, epoch: said, owner }) => ({ name: String(number), epoch: said, isOwn: owner === master }));
    const finding = review(members, known && { epoch: known.epoch, isSelf: known.master === master }, hasWaited);
    if (typeof finding === "string") return finding === "right";
    if ("add" in finding) this.nodes.push({ number: this.#next++, epoch: finding.add === "leader" ? known!.epoch : NO_EPOCH, owner: master });
    else {
      const removed = finding.remove.map(Number);
      if (removed.every((number) => this.nodes.some((each) => each.number === number)))
        this.nodes = this.nodes.filter(({ number }) => !removed.includes(number));
    }
    return false;
  }

  /** The master is cut off for longer than its session lasts; nothing that it sends in it is taken any more. */
  expire(master: number): void {
    this.masters[master]!.seen = undefined;
    this.nodes = this.nodes.filter(({ owner }) => owner !== master);
  }
}

const master = fc.nat(2);
const events = fc.array(
  fc.oneof(fc.record({ kind: fc.constantFrom("elect", "hear", "expire"), master }), {
    arbitrary: fc.record({ kind: fc.constantFrom("look", "act", "actLate"), master }),
    weight: 4,
  }),
  { maxLength: 60, size: "max" },
);

test("whatever happens in which order, the newest leader is first in the end, and an older one never replaces it", (t) => {
  const property = fc.property(events, (history) => {
    const world = new World();
    for (const { kind, master: who } of history) {
      const before = world.nodes[0];
      if (kind === "actLate") world.act(who, true);
      else if (kind === "act") world.act(who, false);
      else world[kind as "elect" | "hear" | "expire" | "look"](who);
      const isGone = before !== undefined && !world.nodes.includes(before);
      // Nobody at all: the only one that stood behind was cut off in the same moment.
      const isOlder = world.nodes[0] !== undefined && compareEpochs(world.nodes[0].epoch, before?.epoch ?? NO_EPOCH) < 0;
      assert(!isGone || !isOlder || kind === "expire", "an older leader came back");
    }
    if (world.leaders.length === 0) return;
    for (const who of [0, 1, 2]) world.hear(who);
    for (let round = 0, isQuiet = false; !isQuiet; round += 1) {
      assert(round < 10, "they never agree");
      isQuiet = true;
      for (const who of [0, 1, 2]) {
        world.look(who);
        isQuiet = world.act(who, true) && isQuiet;
      }
    }
    const { master: owner, epoch: newest } = world.leaders[0]!;
    assert.partialDeepStrictEqual(world.nodes[0], { epoch: newest, owner });
  });
  t.notThrows(() => fc.assert(property, runs(500)));
});
