import assert from "node:assert/strict";
import test from "ava";
import * as fc from "fast-check";
import { compareEpochs, type Epoch, NO_EPOCH } from "../../../src/util/base/epoch.ts";
import { epochOf, type Leader, type Member, memberId, numbered, nextAction } from "../../../src/master/zookeeper/node-order.ts";
import { runs } from "../../support/property-runs.ts";

const epoch = (revision: number): Epoch => ({ generation: 1, revision });
const leads = (revision: number, isSelf: boolean): Leader => ({ epoch: epoch(revision), isSelf });
const node = (name: string, revision: number | undefined, isOwn = false): Member => ({
  name,
  epoch: revision === undefined ? undefined : revision === 0 ? NO_EPOCH : epoch(revision),
  isOwn,
});

test("a new leader appends its node, then removes the earlier nodes of its own cluster only", (t) => {
  const before = [node("1", 5), node("2", undefined), node("3", 0, true), node("4", 0)];
  t.deepEqual(nextAction(before, leads(7, true), false), { add: "leader" });
  const after = [...before, node("5", 7, true), node("6", 0)];
  t.deepEqual(nextAction(after, leads(7, true), false), { remove: ["1", "3", "4"] });
  t.is(nextAction([node("2", undefined), ...after.slice(4)], leads(7, true), false), "right");
});

test("a leader replaces the node that a standby published for it", (t) => {
  t.deepEqual(nextAction([node("1", 7)], leads(7, true), false), { add: "leader" });
  t.deepEqual(nextAction([node("1", 7), node("2", 7, true)], leads(7, true), false), { remove: ["1"] });
});

test("a deposed leader that is not yet aware of it does not remove its successor's node", (t) => {
  t.is(nextAction([node("5", 9), node("6", 0, true)], leads(7, true), true), "right");
  t.deepEqual(nextAction([node("5", 9)], leads(7, true), true), { add: "candidate" });
});

test("a standby is published only behind a leader", (t) => {
  t.deepEqual(nextAction([node("1", 7)], undefined, false), { add: "candidate" });
  t.is(nextAction([], undefined, true), "right");
  const alone = [node("2", 0, true), node("3", 0)];
  t.is(nextAction(alone, undefined, false), "wait");
  t.deepEqual(nextAction(alone, undefined, true), { remove: ["2"] }, "it removes only its own node");
  t.deepEqual(nextAction([node("1", 7, true)], undefined, true), { remove: ["1"] }, "it was the leader, or published the leader's node");
});

test("a standby publishes a leader that does not publish itself", (t) => {
  const members = [node("1", 5), node("2", 0, true)];
  t.is(nextAction(members, leads(7, false), false), "wait");
  t.deepEqual(nextAction(members, leads(7, false), true), { add: "leader" });
  t.deepEqual(nextAction([...members, node("3", 7)], leads(7, false), true), { remove: ["1", "2"] }, "regardless of which master added the node");
});

test("a member id encodes the epoch and the cluster; foreign and malformed ids give no epoch", (t) => {
  t.deepEqual(epochOf(memberId("abc", epoch(12)), "abc"), epoch(12));
  t.deepEqual(epochOf(memberId("abc", NO_EPOCH), "abc"), NO_EPOCH);
  for (const id of [memberId("abcd", epoch(1)), "7b1bb3c5-1f1a-4b3f-8a6e-0d3b5c5e0a11", "", "1-1-", undefined, null, 5, {}])
    t.is(epochOf(id, "abc"), undefined);
});

test("nodes are ordered by sequence number, regardless of their prefix", (t) => {
  const names = ["json.info_0000000010", "log_replicas", "info_0000000009", "0000000011", "json.info_", "x-5", "json.info_-000000002"];
  t.deepEqual(numbered(names), ["json.info_-000000002", "info_0000000009", "json.info_0000000010", "0000000011"]);
});

/** A model of ZooKeeper and three masters. Each master reads the nodes, and acts later on that possibly stale view. */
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

  /** Notifies a master of the newest leader. Notifications may be late, but never go back to an older leader. */
  hear(master: number): void {
    this.masters[master]!.known = this.leaders[0];
  }

  look(master: number): void {
    this.masters[master]!.seen = [...this.nodes];
  }

  /** Returns true if the order was already correct. */
  act(master: number, hasWaited: boolean): boolean {
    const { known, seen } = this.masters[master]!;
    if (seen === undefined) return false;
    this.masters[master]!.seen = undefined;
    const members = seen.map(({ number, epoch: nodeEpoch, owner }) => ({ name: String(number), epoch: nodeEpoch, isOwn: owner === master }));
    const action = nextAction(members, known && { epoch: known.epoch, isSelf: known.master === master }, hasWaited);
    if (typeof action === "string") return action === "right";
    if ("add" in action) this.nodes.push({ number: this.#next++, epoch: action.add === "leader" ? known!.epoch : NO_EPOCH, owner: master });
    else {
      const removed = action.remove.map(Number);
      if (removed.every((number) => this.nodes.some((each) => each.number === number)))
        this.nodes = this.nodes.filter(({ number }) => !removed.includes(number));
    }
    return false;
  }

  /** Expires the master's session. Its nodes disappear, and its pending requests are discarded. */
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

test("in any interleaving, the newest leader ends up first and an older one never replaces it", async (t) => {
  const property = fc.property(events, (history) => {
    const world = new World();
    for (const { kind, master: index } of history) {
      const before = world.nodes[0];
      if (kind === "actLate") world.act(index, true);
      else if (kind === "act") world.act(index, false);
      else world[kind as "elect" | "hear" | "expire" | "look"](index);
      const isGone = before !== undefined && !world.nodes.includes(before);
      // The list may be empty, if the session of the only node behind the leader expired at the same time.
      const isOlder = world.nodes[0] !== undefined && compareEpochs(world.nodes[0].epoch, before?.epoch ?? NO_EPOCH) < 0;
      assert(!isGone || !isOlder || kind === "expire", "an older leader came back");
    }
    if (world.leaders.length === 0) return;
    for (const index of [0, 1, 2]) world.hear(index);
    for (let round = 0, isQuiet = false; !isQuiet; round += 1) {
      assert(round < 10, "the masters do not converge");
      isQuiet = true;
      for (const index of [0, 1, 2]) {
        world.look(index);
        isQuiet = world.act(index, true) && isQuiet;
      }
    }
    const { master: owner, epoch: newest } = world.leaders[0]!;
    assert.partialDeepStrictEqual(world.nodes[0], { epoch: newest, owner });
  });
  await t.notThrowsAsync(fc.assert(property, runs(500)));
});
