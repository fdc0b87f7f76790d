import test from "ava";
import { supersededBy } from "../../../src/core/agent/backlog.ts";
import { limits } from "../../../src/core/model/bounds/limits.ts";
import type { UpdateMade } from "../../../src/wire/gen/mesarch/v1/checkpoint.ts";
import { TaskState, TaskStatus, TaskStatus_Reason as Reason } from "../../../src/wire/gen/mesos/v1/mesos.ts";

const { TASK_RUNNING, TASK_KILLING, TASK_FAILED } = TaskState;
const HEALTH_CHECK = Reason.REASON_TASK_HEALTH_CHECK_STATUS_UPDATED;

const status = (state: TaskState, more: Partial<TaskStatus> = {}): TaskStatus => TaskStatus.fromPartial({ state, taskId: { value: "t" }, ...more });

/** Builds updates with sequence numbers from 1. */
const updates = (statuses: readonly TaskStatus[]): UpdateMade[] =>
  statuses.map((each, at) => ({ launchId: "l", seq: at + 1, status: each, replaces: [] }));

test("13.4 a check result supersedes the queued result of the same check and state, but never the head of the queue", (t) => {
  const found = status(TASK_RUNNING, { reason: HEALTH_CHECK, healthy: false });
  t.deepEqual(supersededBy(found, []), []);
  t.deepEqual(supersededBy(found, updates([found])), []);
  t.deepEqual(supersededBy(found, updates([found, found])), [2]);
  const other = status(TASK_RUNNING, { reason: Reason.REASON_TASK_CHECK_STATUS_UPDATED });
  t.deepEqual(supersededBy(found, updates([found, other, found, other])), [3], "each kind of check supersedes only its own results");
  t.deepEqual(supersededBy(found, updates([found, status(TASK_KILLING, { reason: HEALTH_CHECK })])), [], "another state");
  t.deepEqual(supersededBy(status(TASK_FAILED), updates([found, found])), [], "a terminal update");
  t.deepEqual(supersededBy(status(TASK_RUNNING), updates([found, found])), [], "an executor's update supersedes nothing");
});

test("13.4 the oldest queued updates are dropped when the count or byte limit is exceeded", (t) => {
  const queued = Array.from({ length: limits.waitingUpdates }, () => status(TASK_RUNNING));
  t.deepEqual(supersededBy(status(TASK_RUNNING), updates(queued)), [], "the head of the queue does not count");
  t.deepEqual(supersededBy(status(TASK_FAILED), updates([...queued, status(TASK_RUNNING)])), [2]);
  const large = status(TASK_RUNNING, { data: Buffer.alloc(limits.waitingUpdatesBytes / 2) });
  t.deepEqual(supersededBy(large, updates([large, large])), [2]);
  t.deepEqual(
    supersededBy(status(TASK_RUNNING, { data: Buffer.alloc(2 * limits.waitingUpdatesBytes) }), updates([large, large, large])),
    [2, 3],
    "the new update is kept regardless of its size",
  );
});
