/** The share of work that each owner's waiting tasks get on an offer. */
import test from "ava";
import { type DesiredTask, type Placement, TaskTracker, type TrackerCall } from "../../../src/sdk/index.ts";
import { cpus, desired, launchedIds, offered, ports } from "./fixtures.ts";

/** Each task has a placement function of its own, which rejects every agent. Returns the comparisons that are made. */
function addUnplaceable(tracker: TaskTracker, owner: string | undefined, count: number, cost: number, more = (_: number) => ({})): string[] {
  const compared: string[] = [];
  for (let i = 0; i < count; i += 1) {
    const placement: Placement = ({ hostname }, _planned, spend) => {
      compared.push(`${i} ${hostname}`);
      spend(cost);
      return false;
    };
    tracker.add(desired(`${owner}-${i}`, { owner, placement, ...more(i) }));
  }
  return compared;
}

function answer(tracker: TaskTracker, agent: string = "a"): TrackerCall & { readonly refuseSeconds: number } {
  tracker.handle(offered(agent, [cpus(1_000), ports(1_000, 2_000)]));
  return tracker.take(0).calls.find((call) => "offerId" in call);
}

const shapes: Record<string, (i: number) => Partial<DesiredTask>> = {
  "placement functions": () => ({}),
  "amounts of resources": (i) => ({ resources: [cpus(1 + i / 1_000)] }),
};
for (const [name, shape] of Object.entries(shapes)) {
  test(`the work for an offer does not grow with an owner's distinct ${name}, and another owner's task starts`, (t) => {
    const [fewer, more] = [3_000, 6_000].map((count) => {
      const tracker = new TaskTracker();
      const compared = addUnplaceable(tracker, "ads", count, 0, shape);
      tracker.add(desired("web", { owner: "pay" }));
      t.deepEqual(launchedIds([answer(tracker)]), ["web"]);
      return compared.length;
    });
    t.is(more, fewer);
  });
}

test("a search resumes after a short filter, until every task has met every agent", (t) => {
  const tracker = new TaskTracker();
  const compared = addUnplaceable(tracker, "ads", 12, 500);
  const filters = "abcabcabc".split("").map((agent) => answer(tracker, agent).refuseSeconds);
  t.is(new Set(compared).size, 36);
  t.true(filters.slice(0, 6).every((seconds) => seconds > 0 && seconds < 1));
  t.deepEqual(filters.slice(6), [5, 5, 5]);
});

test("an owner's new task does not wait for its unfinished search", (t) => {
  const tracker = new TaskTracker();
  addUnplaceable(tracker, "ads", 100, 500);
  answer(tracker);
  tracker.add(desired("web", { owner: "ads" }));
  t.deepEqual(launchedIds([answer(tracker)]), ["web"]);
});

test("a comparison that exceeds the budget is paid for by the next offers", (t) => {
  const tracker = new TaskTracker();
  const compared = addUnplaceable(tracker, "ads", 100, 20_000);
  for (let i = 0; i < 30; i += 1) answer(tracker);
  t.is(compared.length, 3);
});

test("an owner with little work moves ahead of owners that use up an offer's budget together", (t) => {
  const tracker = new TaskTracker();
  const compared = Array.from({ length: 20 }, (_, i) => addUnplaceable(tracker, `owner${i}`, 100, 500));
  const light = addUnplaceable(tracker, "pay", 1, 0);
  answer(tracker);
  t.true(compared.flat().length <= 20);
  for (let i = 0; i < 13; i += 1) answer(tracker);
  t.is(light.length, 10);
});

test("an offer is used for few tasks that are large or cannot be built, and then for the next owner first", (t) => {
  for (const isBroken of [false, true]) {
    const tracker = new TaskTracker();
    let builds = 0;
    const build = (): object => {
      builds += 1;
      if (isBroken) throw new Error("a secret is missing");
      return { command: { value: "x".repeat(12_000) } };
    };
    for (let i = 0; i < 100; i += 1) tracker.add(desired(`ads-${i}`, { owner: "ads", build }));
    tracker.add(desired("web", { owner: "pay" }));
    t.true(answer(tracker).refuseSeconds <= 1);
    t.true(builds > 0 && builds <= 10);
    t.is(launchedIds([answer(tracker)])[0], "web");
  }
});

test("an owner skips offers after a launch that cost several times the budget", (t) => {
  const tracker = new TaskTracker();
  for (let i = 0; i < 10; i += 1) tracker.add(desired(`ads-${i}`, { owner: "ads", buildCost: 40_000 }));
  t.is(launchedIds(Array.from({ length: 20 }, () => answer(tracker))).length, 2);
});

test("tasks without an owner are all compared with each offer", (t) => {
  const tracker = new TaskTracker();
  const compared = addUnplaceable(tracker, undefined, 100, 20_000);
  t.is(answer(tracker).refuseSeconds, 5);
  t.is(compared.length, 100);
});

test("a task gets its ports in its own order, after a task with the same resources was rejected", (t) => {
  const tracker = new TaskTracker();
  tracker.add(desired("rejected", { ports: [1_001, 0, 0], placement: () => false }));
  tracker.add(desired("web", { ports: [0, 0, 1_001] }));
  answer(tracker);
  t.deepEqual(tracker.get("web").ports, [1_000, 1_002, 1_001]);
  t.throws(() => tracker.add(desired("twice", { ports: [80, 80] })), { code: "invalid" });
});
