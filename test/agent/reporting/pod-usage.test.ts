import test from "ava";
import { PodUsage } from "../../../src/agent/reporting/pod-usage.ts";

const podOf = (...runs) => ({ members: new Map(runs.map((id) => [`task-${id}`, { run: { id } }])) });
const use = (cpusUserTimeSecs, memRssBytes) => ({ cpusUserTimeSecs, memRssBytes });

test("a pod's counters do not decrease when one of its tasks ends or is removed", (t) => {
  const pods = new PodUsage();
  const pod = podOf("a", "b");
  t.deepEqual(pods.of(pod, new Map(Object.entries({ a: use(5, 10n), b: use(1, 1n), other: use(9, 9n) }))), use(6, 11n));
  t.deepEqual(pods.of(pod, new Map([["b", use(2, 1n)]])), use(7, 1n));
  pod.members.delete("task-a");
  pod.members.set("task-c", { run: { id: "c" } });
  const both = new Map(Object.entries({ b: use(3, 1n), c: use(4, 2n) }));
  t.deepEqual(pods.of(pod, both), use(12, 3n));
  t.deepEqual(pods.of(pod, new Map([...both, ["a", use(5, 10n)], ["b", use(2, 1n)]])), use(12, 3n), "an older sample arrives late");
  t.deepEqual(pods.of(podOf("b"), both), use(3, 1n));
  t.is(pods.of(pod, new Map()), undefined, "no task of the pod is running");
});
