/** When the tracker repeats calls, and when it wakes its driver. */
import test from "ava";
import { TaskState, TaskTracker } from "../../../src/sdk/index.ts";
import { cpus, desired, offered, reconciled, subscribed, typesOf } from "./fixtures.ts";

function adopted(): TaskTracker {
  const tracker = new TaskTracker({ suppress: false, retryMs: 10 });
  tracker.adopt("t", { taskId: "t", agentId: "a" });
  return tracker;
}

test("every input that can cause output wakes the driver", (t) => {
  for (const input of [
    (tracker) => tracker.add(desired("new")),
    (tracker) => tracker.adopt("old", { taskId: "old" }),
    (tracker) => tracker.kill("t"),
    (tracker) => tracker.remove("t"),
    (tracker) => tracker.revive(),
    (tracker) => tracker.handle(subscribed),
    (tracker) => tracker.callFailed({ type: "revive" }, new Error("refused")),
  ]) {
    const tracker = adopted();
    let isWoken = false;
    tracker.onOutput = () => (isWoken = true);
    input(tracker);
    t.true(isWoken, String(input));
  }
});

test("the pause between checks doubles up to a limit, and a subscription or a kill resets it", (t) => {
  for (const reset of [(tracker) => tracker.handle(subscribed), (tracker) => tracker.kill("t")]) {
    const tracker = adopted();
    const times = [0];
    while (times.length < 7) times.push(tracker.take(times.at(-1)).wakeAt);
    t.deepEqual(times, [0, 10, 30, 70, 150, 310, 470]);
    reset(tracker);
    t.is(tracker.take(400).wakeAt, 410);
  }
});

test("an unreachable task is checked until it runs again", (t) => {
  const tracker = adopted();
  tracker.handle(reconciled("t", TaskState.TASK_UNREACHABLE));
  t.deepEqual(tracker.take(0).calls, []);
  t.like(tracker.take(10).calls, [{ type: "reconcile", tasks: [{ taskId: "t", agentId: "a" }] }]);
  tracker.handle(reconciled("t", TaskState.TASK_RUNNING));
  t.is(tracker.take(10).wakeAt, undefined);
});

test("a second kill is sent only if it has another grace period", (t) => {
  const tracker = adopted();
  tracker.take(0);
  for (const graceMs of [5, 5, undefined, 0]) tracker.kill("t", { graceMs });
  const { calls, changes } = tracker.take(0);
  t.deepEqual([calls.map(({ graceMs }) => graceMs), typesOf(changes)], [[5, 0], ["killing"]]);
});

test("a failed decline and a failed implicit reconciliation are repeated, but not in a new subscription", (t) => {
  const failed = [
    { type: "decline", offerId: "o", refuseSeconds: 1 },
    { type: "reconcile", tasks: [] },
  ];
  for (const resubscribes of [false, true]) {
    const tracker = new TaskTracker({ suppress: false, retryMs: 10 });
    for (const call of [...failed, { type: "reconcile", tasks: [{ taskId: "t" }] }]) tracker.callFailed(call, new Error("refused"));
    t.deepEqual(tracker.take(0).calls, []);
    if (resubscribes) tracker.handle(subscribed);
    t.deepEqual(tracker.take(10).calls, resubscribes ? [] : failed);
  }
});

test("without revive, a new task asks for offers only if they are suppressed", (t) => {
  const tracker = new TaskTracker();
  tracker.take(0);
  tracker.add(desired("first"), { revive: false });
  t.deepEqual(typesOf(tracker.take(0).calls), ["revive"]);
  tracker.handle(offered("a", [cpus(0.5)]));
  tracker.add(desired("second"), { revive: false });
  t.deepEqual(typesOf(tracker.take(0).calls), ["decline"]);
});

test("the rejected offers are those of the 20 agents that were offered last", (t) => {
  const tracker = new TaskTracker();
  tracker.add(desired("t"));
  const agents = Array.from({ length: 20 }, (_, i) => `a${i}`);
  for (const agent of [...agents, "a0", "b"]) tracker.handle(offered(agent, [cpus(0.5)]));
  const listed = tracker.rejectedOffers("t").map(({ offer }) => offer.agentId.value);
  t.deepEqual(listed, [...agents.slice(2), "a0", "b"]);
});
