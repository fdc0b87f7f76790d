import test from "ava";
import { explainEnding } from "../../src/ui/pages/task/ending.ts";
import { withSample } from "../../src/ui/pages/task/usage-history.ts";
import { TaskStatus_Reason as Reason } from "../../src/wire/gen/mesos/v1/mesos.ts";

const exited = (status: number) => ({ labels: { labels: [{ key: "mesarch.exit_status", value: String(status) }] } });

test("an ending is explained by its reason first, then by its exit status, then by its state", (t) => {
  const title = (state: string, status?: object) => explainEnding(state, status).title;
  t.is(title("TASK_FAILED", { ...exited(137), reason: Reason.REASON_CONTAINER_LIMITATION_MEMORY }), "It used more memory than its limit");
  t.is(title("TASK_KILLED", { reason: Reason.REASON_AGENT_DRAINING }), "Its agent was drained");
  t.is(title("TASK_KILLED", { reason: Reason.REASON_CONTAINER_PREEMPTED }), "It was preempted");
  t.is(title("TASK_FAILED", { ...exited(3), reason: Reason.REASON_RECONCILIATION }), "Its command exited with status 3");
  t.is(title("TASK_FAILED", exited(127)), "Its command was not found (status 127)");
  t.is(title("TASK_FAILED", exited(3)), "Its command exited with status 3");
  t.is(title("TASK_KILLED", exited(143)), "It was killed on request");
  t.is(title("TASK_KILLED", { ...exited(143), healthy: false }), "It was killed while its health check was failing");
  t.is(title("TASK_FINISHED", exited(0)), "It completed successfully");
  t.is(title("TASK_GONE_BY_OPERATOR"), "An operator marked its agent as gone");
  t.is(title("TASK_FAILED", { reason: 9_999 }), "It failed");
});

test("CPU usage is the rate between two samples, a pause is a gap, and the history is bounded", (t) => {
  const series = (...samples: [number, number][]) =>
    samples.reduce((points, [atMs, cpuSeconds]) => withSample(points, { atMs, cpuSeconds }), [] as any).map(({ cpusUsed }) => cpusUsed);
  t.deepEqual(series([0, 1], [2_000, 2], [2_000, 2], [4_000, 0]), [undefined, 0.5, undefined]);
  t.deepEqual(series([0, 0], [60_000, 60]), [undefined, undefined, 1]);
  t.deepEqual(series([9_000, 0], [11_000, 1], [5_000, 2]), [undefined]);
  t.is(series(...Array.from({ length: 1_000 }, (_, i): [number, number] => [i * 2_000, i])).length, 300);
});
