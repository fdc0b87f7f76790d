import test from "ava";
import { type SchedulerEvent, TaskState, TaskStatus_Arrival as Arrival, TaskStatus_Reason as Reason, TaskTracker } from "../../../src/sdk/index.ts";
import { cpus, desired, offered, reconciled, subscribed, updated } from "./fixtures.ts";

const origin = { offerId: "1-1-abt7-O3", frameworkId: "f" };
const answer = (state: TaskState, more: object) => updated("t", state, { uuid: undefined, reason: Reason.REASON_RECONCILIATION, ...more });
const message = "Reconciliation: Task is unknown to the agent";
const never = answer(TaskState.TASK_DROPPED, { arrival: Arrival.ARRIVAL_NEVER });
const unknown = answer(TaskState.TASK_GONE, { arrival: Arrival.ARRIVAL_UNKNOWN, message });

function adopted(): TaskTracker {
  const tracker = new TaskTracker();
  tracker.adopt(desired("t"), { taskId: "t", agentId: "a", origin });
  tracker.handle(subscribed);
  return tracker;
}

function launched(): TaskTracker {
  const tracker = new TaskTracker();
  tracker.add(desired("t"));
  tracker.handle(subscribed);
  tracker.handle(offered("a", [cpus(1)], { id: { value: origin.offerId }, frameworkId: { value: "f" } }));
  return tracker;
}

function resultOf(tracker: TaskTracker, ...events: SchedulerEvent[]): string {
  tracker.take(0);
  for (const event of events) tracker.handle(event);
  const last = tracker.take(0).changes.at(-1);
  return last.type === "ended" ? last.outcome : last.type;
}

test("10.10 the tracker names a launch's offer until an update shows that the launch arrived", (t) => {
  const tracker = launched();
  t.like(tracker.take(0).changes, [{ type: "launched", task: { origin } }]);
  const askedAfter = (state: TaskState) => {
    for (const event of [reconciled("t", state), subscribed]) tracker.handle(event);
    return tracker.take(0).calls[0].tasks;
  };
  t.deepEqual(askedAfter(TaskState.TASK_UNREACHABLE), [{ taskId: "t", agentId: "a", origin }]);
  t.deepEqual(askedAfter(TaskState.TASK_STAGING), [{ taskId: "t", agentId: "a" }]);
});

test("10.10 a launch is repeated if it will never start, but not if it is unknown", (t) => {
  t.is(resultOf(adopted(), never), "relaunching");
  t.is(resultOf(adopted(), unknown), "unknown");
});

test("10.10 a launch whose call was rejected ends with the error", (t) => {
  const tracker = launched();
  const error = new Error("not authorized");
  tracker.callFailed(tracker.take(0).calls[0], error);
  tracker.handle(never);
  t.like(tracker.take(0).changes, [{ type: "ended", outcome: "never_started", error }]);
});

test("10.3 a dead offer permits no relaunch if the cluster was restored since", (t) => {
  const dropped = answer(TaskState.TASK_DROPPED, { reason: Reason.REASON_INVALID_OFFERS });
  const restored = { ...subscribed, leader: { epoch: { generation: 2, revision: 1 } } };
  t.is(resultOf(launched(), subscribed, dropped), "relaunching");
  t.is(resultOf(launched(), restored, dropped), "unknown");
});

test("10.10 a launch is not repeated only because a master has no record of it", (t) => {
  t.is(resultOf(adopted(), answer(TaskState.TASK_GONE, { message })), "unknown");
});
