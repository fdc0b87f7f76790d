/** Bounds a task's unacknowledged updates, however often its health changes and however many updates its executor sends (13.4). */
import { contentSize } from "../../util/base/content-size.ts";
import { memoized } from "../../util/base/memoized.ts";
import { limits } from "../model/bounds/limits.ts";
import type { UpdateMade } from "../../wire/gen/mesarch/v1/checkpoint.ts";
import { type TaskStatus, TaskStatus_Reason as Reason } from "../../wire/gen/mesos/v1/mesos.ts";

/** An update with one of these reasons carries a check result. Its other fields are copied from the previous status. */
const CHECK_REASONS: ReadonlySet<number | undefined> = new Set([
  Reason.REASON_TASK_HEALTH_CHECK_STATUS_UPDATED,
  Reason.REASON_TASK_CHECK_STATUS_UPDATED,
]);

const sizeOf = memoized<TaskStatus, number>(contentSize);

/**
 * Returns the sequence numbers of the unacknowledged updates that `next` supersedes: the previous result of the same check, or else
 * the oldest updates that exceed the limits. The head of the queue is never superseded, because it may have been sent.
 */
export function supersededBy(next: TaskStatus, [, ...waiting]: readonly UpdateMade[]): number[] {
  if (CHECK_REASONS.has(next.reason)) {
    const before = waiting.find(({ status }) => status?.reason === next.reason && status?.state === next.state);
    if (before !== undefined) return [before.seq];
  }
  const replaced: number[] = [];
  let bytes = waiting.reduce((sum, { status }) => sum + sizeOf(status!), sizeOf(next));
  for (const { seq, status } of waiting) {
    if (waiting.length - replaced.length < limits.waitingUpdates && bytes <= limits.waitingUpdatesBytes) break;
    replaced.push(seq);
    bytes -= sizeOf(status!);
  }
  return replaced;
}
