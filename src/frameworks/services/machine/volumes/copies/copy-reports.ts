/** Applies the statuses of the tasks that follow, take over and seal volumes. */
import { reportIn } from "../../../../../core/model/volumes/copy-labels.ts";
import { type CopyReport, latestOf } from "../../../../../core/model/volumes/copy-tasks.ts";
import { isFromMaster, showsNoRecord } from "../../../../../core/model/reconciliation.ts";
import { type TaskChange, TaskState, type TaskStatus } from "../../../../../sdk/index.ts";
import { sameContent } from "../../../../../util/base/same-content.ts";
import { backoffMs } from "../../../../../util/base/backoff.ts";
import { parseCopyTaskId, predatesRestore } from "../../instances/task-ids.ts";
import type { State } from "../../state.ts";
import { awaitsFirstReport } from "../volumes.ts";
import { applySealEnd } from "./kept-sets.ts";
import { noteRollback } from "./rollbacks.ts";
import type { CopyRecord, SetRecord, Writer } from "./set-records.ts";
import { updateCopy } from "./set-updates.ts";
import { abandoned, copyOf, wakeSet, withoutLastReport } from "./sets.ts";
import { measureClock } from "./snapshot-times.ts";
import { dropTask } from "./task-slots.ts";
import { finishHandover } from "./transfers.ts";

type Ended = TaskChange & { readonly type: "ended" };

const FIRST_RETRY_MS = 1_000;
const MAX_RETRY_MS = 60_000;
const MAX_MESSAGE_LENGTH = 500;
/** Only these show that the task was on its agent, and no longer runs. */
const STOPPED: ReadonlySet<TaskState | undefined> = new Set([TaskState.TASK_FINISHED, TaskState.TASK_FAILED, TaskState.TASK_KILLED]);

/** Returns whether the change was about such a task. */
export function applyCopyChange(state: State, change: TaskChange): boolean {
  const taskId = change.type === "orphan" ? (change.status.taskId?.value ?? "") : change.task.key;
  if (parseCopyTaskId(taskId) === undefined) return false;
  if (change.type === "orphan" && state.tracker.get(taskId) === undefined) {
    state.tracker.adopt(taskId, { taskId });
    state.tracker.remove(taskId);
  }
  const token = state.copies.tasks.get(taskId) ?? "";
  const writer = state.copies.writers.get(token);
  if (writer === undefined || (change.type !== "updated" && change.type !== "ended")) return true;
  wakeSet(state, writer);
  if (copyOf(writer, token)?.task?.taskId === taskId && change.status !== undefined) applyStatus(state, writer, token, change.status);
  if (change.type === "ended" && state.copies.tasks.has(taskId)) applyEnd(state, state.copies.writers.get(token)!, token, change);
  return true;
}

function applyStatus(state: State, writer: Writer, token: string, status: TaskStatus): void {
  const copy = copyOf(writer, token)!;
  const report = reportIn(status);
  const hasArrived = report !== undefined || status.state === TaskState.TASK_RUNNING || STOPPED.has(status.state);
  if (!hasArrived) return;
  const [changes, more] = report === undefined ? [] : changesFor(state, writer, copy, report);
  const task = { ...copy.task!, ...changes?.task, origin: undefined };
  const updated = { ...copy, ...changes, task, isConfirmed: true };
  if (!sameContent(updated, copy)) updateCopy(state, writer, token, updated, more);
  if (report === undefined) return;
  if (report.problem?.isRolledBack === true && task.generation === writer.set.generation) noteRollback(state, state.copies.writers.get(token)!);
  const watch = state.copies.watch(token);
  watch.progress = report.progress;
  watch.hasReported = true;
  if (task.rounds > 0) {
    watch.failures = 0;
    Object.assign(state.copies.watch(writer.token), { failures: 0, creationFailure: undefined });
  }
}

function changesFor(state: State, writer: Writer, copy: CopyRecord, report: CopyReport): [Partial<CopyRecord>, Partial<SetRecord>] {
  const { set } = writer;
  const { address, snapshots, replaced, problem, wait, snapshot, source, images, state: found } = report;
  const task = copy.task!;
  const isFresh = !predatesRestore(state, parseCopyTaskId(task.taskId)!.uuid);
  const isOurs = found?.lineage === set.lineage;
  const hasFetched = isOurs && snapshot !== undefined && snapshot !== task.snapshot;
  const isHealthy = problem === undefined && report.progress === undefined;
  const clock = hasFetched ? measureClock(state, writer, copy, snapshot, isHealthy) : undefined;
  const isOfWriter = hasFetched && isFresh && task.generation === set.generation;
  return [
    {
      address,
      problem,
      wait,
      ...(task.imagesKey !== undefined && { images: { state: images?.state ?? "unknown", message: images?.message, key: task.imagesKey } }),
      ...(isOurs && { snapshots, replaced }),
      ...(hasFetched && { clock, task: { ...task, snapshot, rounds: task.rounds + 1 } }),
    },
    isOfWriter
      ? {
          reached: latestOf([set.reached, snapshot]),
          snapshots: source?.snapshots ?? set.snapshots,
          fetchedSerial: Math.max(set.fetchedSerial ?? 0, task.leaseSerial ?? 0),
        }
      : {},
  ];
}

function applyEnd(state: State, writer: Writer, token: string, { task: { key, hasStarted }, status, error }: Ended): void {
  dropTask(state, key);
  const watch = state.copies.watch(token);
  if (watch.waiting?.taskId === key) watch.waiting = undefined;
  const copy = copyOf(writer, token);
  const hasFailed = status?.state !== TaskState.TASK_KILLED && status?.state !== TaskState.TASK_FINISHED;
  const retryAt = state.now + backoffMs(watch.failures, FIRST_RETRY_MS, MAX_RETRY_MS);
  if (hasFailed) Object.assign(watch, { retryAt, failures: watch.failures + 1 });
  if (copy === undefined) return applySealEnd(state, writer, status);
  if (copy.task?.taskId !== key) return;
  // The masters also report TASK_GONE for a task of the backup whose volumes were destroyed since.
  const hasDiedWithHost = status?.state === TaskState.TASK_GONE && !isFromMaster(status);
  const wasOnAgent = STOPPED.has(status?.state) || hasDiedWithHost;
  if (wasOnAgent && state.copies.inventory.hasListed(copy.agentId, writer.serviceId)) watch.wasUsedAfterListing = true;
  const writerWatch = state.copies.watch(writer.token);
  if (copy.task.leaseSerial !== undefined) writerWatch.renewedAt = state.now;
  const cause = ((error instanceof Error ? error.message : status?.message) ?? "no reason was given").slice(0, MAX_MESSAGE_LENGTH).toWellFormed();
  const isDropped = !hasStarted && (status?.state === TaskState.TASK_DROPPED || status?.state === TaskState.TASK_ERROR);
  if (awaitsFirstReport(state, copy)) {
    writerWatch.creationFailure = `a copy could not be created on ${copy.host}: ${cause}`;
    writerWatch.retryAt = state.now + backoffMs(writerWatch.failures++, FIRST_RETRY_MS, MAX_RETRY_MS);
    if (isDropped || (!hasStarted && status === undefined)) watch.hasNeverRun = true;
  }
  const failure = { code: "failed", message: `its task failed: ${cause}` } as const;
  const problem = hasFailed ? (reportIn(status)?.problem ?? failure) : copy.problem;
  const isOver = isDropped || STOPPED.has(status?.state) || (status?.state === TaskState.TASK_GONE && !showsNoRecord(status));
  const ended = isDropped || STOPPED.has(status?.state) ? { task: undefined } : withoutLastReport(copy);
  const updated = updateCopy(state, writer, token, { ...ended, problem, wait: undefined }, isOver ? {} : abandoned(writer.set, [copy]));
  if (copy.task.action === "handover")
    finishHandover(state, updated, copy.task, status?.state === TaskState.TASK_FINISHED ? undefined : (problem ?? failure));
}
