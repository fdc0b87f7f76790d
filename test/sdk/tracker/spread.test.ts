import test from "ava";
import * as fc from "fast-check";
import { type DesiredTask, type Spread, TaskTracker, zoneOf } from "../../../src/sdk/index.ts";
import { superlinearCost } from "../../support/growth.ts";
import { runs } from "../../support/property-runs.ts";
import { cpus, desired, disconnected, launchedIn, offerOf, subscribed } from "./fixtures.ts";

const TICK_MS = 50;
const inZone = (zone: string) => [{ name: "zone", text: { value: zone } }];

/** Offers each agent's free cpus once in a tick, unless they are filtered or suppressed. The agent `a1` is in zone a, and `1` in none. */
class OfferSource {
  readonly tracker = new TaskTracker();
  readonly free: Map<string, number>;
  now = 0;
  readonly #filters = new Map<string, number>();
  #isSuppressed = false;

  constructor(free: Record<string, number>) {
    this.free = new Map(Object.entries(free));
  }

  /** Adds tasks that share a spread. Returns a function that counts them on each agent. */
  add(count: number, more: Partial<DesiredTask> = {}, options: Partial<Spread> = {}): () => number[] {
    const keys = Array.from({ length: count }, (_, index) => `t${this.tracker.size + index}`);
    const placed = () => keys.map((key) => this.tracker.get(key)!);
    const spread = { placed, ...options };
    for (const key of keys) this.tracker.add(desired(key, { spread, ...more }));
    return () => [...this.free.keys()].map((agent) => placed().filter(({ agentId }) => agentId === agent).length);
  }

  tick(): void {
    this.#take();
    for (const [agent, free] of this.#isSuppressed ? [] : this.free) {
      if (free === 0 || (this.#filters.get(agent) ?? 0) > this.now) continue;
      this.tracker.handle({ type: "offers", offers: [offerOf(agent, [cpus(free)], { attributes: inZone(agent.replace(/\d+/, "")) })] });
      // This fails unless every offer is answered immediately.
      const answer = this.#take().find((call) => "offerId" in call)!;
      this.#filters.set(agent, this.now + Math.max(1, answer.refuseSeconds) * 1_000);
      this.free.set(agent, free - launchedIn([answer]).length);
    }
    this.now += TICK_MS;
  }

  /** Returns how long the last task waited. */
  run(limitMs: number = 10_000): number {
    const start = this.now;
    while (this.tracker.waiting > 0 && this.now - start < limitMs) this.tick();
    return this.now - start - TICK_MS;
  }

  #take() {
    const { calls } = this.tracker.take(this.now);
    for (const { type } of calls) {
      if (type === "revive") this.#filters.clear();
      if (type === "revive" || type === "suppress") this.#isSuppressed = type === "suppress";
    }
    return calls;
  }
}

for (const [title, free, count, expected, waitMs] of [
  ["a single task does not wait", { a1: 9, b1: 9 }, 1, [1, 0], 0],
  ["unused hosts are taken immediately", { 1: 9, 2: 9, 3: 9 }, 3, [1, 1, 1], 0],
  ["unused zones are taken immediately", { a1: 9, a2: 9, b1: 9 }, 2, [1, 0, 1], 0],
  ["a single agent gets all tasks in the second round", { 1: 9 }, 5, [5], TICK_MS],
  ["many tasks are divided in the second round", { 1: 99, 2: 99, 3: 99 }, 100, [34, 33, 33], TICK_MS],
  ["zones count before hosts", { a1: 9, a2: 9, a3: 9, b1: 9 }, 6, [1, 1, 1, 3], TICK_MS],
  ["a full host's share goes to the others", { 1: 9, 2: 2, 3: 9 }, 12, [5, 2, 5], 2 * TICK_MS],
] as const) {
  test(title, (t) => {
    const source = new OfferSource(free);
    const counts = source.add(count);
    t.deepEqual([source.run(), counts()], [waitMs, expected]);
  });
}

test("tasks without a spread take the first offer, beside tasks that have one", (t) => {
  const source = new OfferSource({ 1: 9, 2: 9 });
  const [spread, packed] = [source.add(4), source.add(4, { spread: undefined })];
  source.run();
  t.deepEqual([...spread(), ...packed()], [2, 2, 4, 0]);
});

test("zoneOf and hostsFirst change what is compared", (t) => {
  const source = new OfferSource({ a1: 9, a2: 9, a3: 9, b1: 9 });
  const byHost = source.add(4, {}, { hostsFirst: true });
  const byRack = source.add(6, {}, { zoneOf: ({ hostname }) => hostname.at(-1) });
  source.run();
  t.deepEqual(byHost(), [1, 1, 1, 1]);
  t.deepEqual(byRack(), [1, 2, 2, 1]);
});

test("tasks of different sizes can share a spread", (t) => {
  const source = new OfferSource({ a1: 9, a2: 9, a3: 9, b1: 9, b2: 9, b3: 9 });
  const spread = { placed: () => source.tracker.tasks() };
  for (let size = 1; size <= 4; size++) source.add(1, { spread, resources: [cpus(size / 10)] });
  source.run();
  t.deepEqual(Array.from(source.tracker.tasks(), ({ zone }) => zone).sort(), ["a", "a", "b", "b"]);
});

test("no task waits for an agent that its placement rejects, even if other tasks keep that agent's offers coming", (t) => {
  const source = new OfferSource({ 1: 999, 2: 999 });
  const counts = source.add(4, { placement: ({ hostname }) => hostname === "host-2" });
  source.add(1_000);
  source.run(500);
  t.deepEqual(counts(), [0, 4]);
});

function withAbsentAgent(): OfferSource {
  const source = new OfferSource({ 1: 99, 2: 99 });
  source.add(2);
  source.run();
  source.free.set("2", 0);
  return source;
}

test("a task waits for a known agent that another framework holds for a moment", (t) => {
  const source = withAbsentAgent();
  const counts = source.add(2);
  source.run(800);
  t.regex(source.tracker.whyWaiting("t3").message, /less crowded/);
  source.free.set("2", 9);
  t.deepEqual([source.run(), counts()], [0, [1, 1]]);
});

test("an agent that is no longer offered delays tasks by about a second, and only once", (t) => {
  const source = withAbsentAgent();
  for (const waitMs of [1_400, TICK_MS]) {
    source.add(20);
    t.is(source.run(), waitMs);
  }
});

test("a task that has long found no room takes the first offer that fits", (t) => {
  const source = withAbsentAgent();
  source.free.set("1", 0);
  source.add(1, {}, { placed: () => [{ hostname: "host-1" }] });
  source.run(3_000);
  source.free.set("1", 1);
  t.is(source.run(), 0);
});

for (const [cause, pauseMs, events] of [
  ["a stall", 3_000, []],
  ["a failover", 30_000, [disconnected, subscribed]],
] as const) {
  test(`${cause} between two rounds does not give the first agent more than its share`, (t) => {
    const source = new OfferSource({ a1: 9, a2: 9, a3: 9, b1: 9 });
    const counts = source.add(12);
    source.tick();
    source.now += pauseMs;
    for (const event of events) source.tracker.handle(event);
    source.run();
    t.deepEqual(counts(), [2, 2, 2, 6]);
  });
}

test("the fault domain takes precedence over the attribute, which may be a number", (t) => {
  const domain = { faultDomain: { region: { name: "eu" }, zone: { name: "b" } } };
  const agents = [{ domain, attributes: inZone("a") }, { attributes: [{ name: "zone", scalar: { value: 0 } }] }, { attributes: [] }];
  t.deepEqual(agents.map(zoneOf), ["eu/b", "0", ""]);
});

test("a malformed spread is rejected", (t) => {
  for (const spread of [true, {}, { placed: () => [], zoneOf: "rack" }])
    t.throws(() => new TaskTracker().add(desired("t", { spread })), { code: "invalid" });
});

test("all tasks that fit start, and none could move to a less crowded zone or host with room", async (t) => {
  const agents = fc.array(fc.tuple(fc.constantFrom("a", "b", "c"), fc.nat(15)), { minLength: 1, maxLength: 8 });
  const property = fc.property(agents, fc.array(fc.nat(20), { maxLength: 4 }), (layout, sizes) => {
    const source = new OfferSource(Object.fromEntries(layout.map(([zone, free], index) => [zone + index, free])));
    const groups = sizes.map((size, index) => source.add(size, { owner: `user${index % 2}` }));
    source.run(2_000);
    const withRoom = [...source.free.values()].flatMap((free, index) => (free > 0 ? [index] : []));
    if (withRoom.length > 0 && source.tracker.waiting > 0) return false;
    return groups.every((group) => {
      const counts = group();
      const isSameZone = (a: number, b: number) => layout[a][0] === layout[b][0];
      const inZoneOf = (agent: number) => counts.reduce((sum, count, other) => sum + (isSameZone(agent, other) ? count : 0), 0);
      const gap = (from: number, to: number) => (isSameZone(from, to) ? counts[from] - counts[to] : inZoneOf(from) - inZoneOf(to));
      return counts.every((_, from) => withRoom.every((to) => gap(from, to) <= 1));
    });
  });
  await t.notThrowsAsync(fc.assert(property, runs(100)));
});

test("the cost does not grow with the square of offers and tasks", (t) => {
  const prepare = (size: number) => () => {
    const source = new OfferSource(Object.fromEntries(Array.from({ length: size }, (_, index) => ["abc"[index % 3] + index, 9])));
    source.add(2 * size);
    source.run();
    t.is(source.tracker.waiting, 0);
  };
  t.is(superlinearCost(1_600, prepare), undefined);
});
