import test from "ava";
import { TaskTracker } from "../../../src/sdk/index.ts";
import { cpus, desired, launchedIds, offered, subscribed, typesOf } from "./fixtures.ts";

/** `run` lets time pass, and returns the ids in each call with claims. */
function start(tasks, options = {}) {
  const tracker = new TaskTracker(options);
  for (const task of tasks) tracker.add(task);
  let now = 0;
  const run = (ms: number): string[][] => {
    const sent = [];
    const end = now + ms;
    while (now <= end) {
      const { calls, wakeAt = Infinity } = tracker.take(now);
      sent.push(...calls.flatMap(({ claims }) => (claims ? [claims.flatMap(({ ids }) => ids)] : [])));
      now = wakeAt;
    }
    now = end;
    return sent;
  };
  return { tracker, run };
}

test("a task that has waited makes a claim, which is renewed, repeated to a new leader, and withdrawn", (t) => {
  const { tracker, run } = start([desired("a")]);
  t.deepEqual(run(249), []);
  t.deepEqual(run(1), [["a"]]);
  t.deepEqual(run(15_000), [["a"]]);
  tracker.handle(subscribed);
  t.deepEqual(run(250), [["a"]]);
  tracker.kill("a");
  t.deepEqual(run(60_000), [[]]);
});

test("the offer for a claim goes to its task, and the claim is withdrawn before the launch", (t) => {
  const { tracker, run } = start([desired("small"), desired("large", { resources: [cpus(4)], priority: "critical" })]);
  t.deepEqual(run(250), [["large", "small"]]);
  tracker.handle(offered("a", [cpus(4)], { claims: { ids: ["large"] } }));
  const { calls } = tracker.take(250);
  t.deepEqual([typesOf(calls), launchedIds(calls), calls[0].claims.length], [["claim", "accept"], ["large"], 1]);
});

test("there is no claim for a placement function without a description, or with claims turned off", (t) => {
  t.deepEqual(start([desired("a", { placement: () => true }), desired("b", { claim: () => undefined })]).run(60_000), []);
  t.deepEqual(start([desired("a")], { claims: false }).run(60_000), []);
});

test("a task that rejects the offer for its claim makes no other until its terms change", (t) => {
  let terms = {};
  const { tracker, run } = start([desired("a", { placement: () => false, claim: () => terms })]);
  run(250);
  tracker.handle(offered("a", [cpus(4)], { claims: { ids: ["a"] } }));
  t.deepEqual(run(600_000), [[]]);
  terms = { conditions: [[{ of: "hostname", differsFrom: "host-a" }]] };
  t.deepEqual(run(11_000)[0], ["a"]);
});

test("many tasks that fit nowhere leave claims for another owner, and for a new task", (t) => {
  const stuck = Array.from({ length: 300 }, (_, i) => desired(`stuck-${i}`, { owner: "x", resources: [cpus(100 + i)] }));
  const [ids] = start([...stuck, desired("new", { owner: "x" }), desired("other", { owner: "y" })]).run(250);
  t.deepEqual([ids.length, ids.includes("new"), ids.includes("other")], [128, true, true]);
});
