/**
 * Launching one task (6.1, 10.3): a row per task, written before anybody hears of it. A task id that is known already
 * is answered, never launched again, so that an ACCEPT repeated after an unknown outcome does no harm.
 */
import { labelOf, TRACEPARENT_LABEL } from "../../model/labels.ts";
import { newNameError } from "../../model/ids.ts";
import { limits } from "../../model/bounds/limits.ts";
import { remainderAfter } from "../../model/resources/fits.ts";
import { hasTooManyValues } from "../../model/resources/mesos-resources.ts";
import { Resources } from "../../model/resources/resources.ts";
import type { RunGrant, TaskRecord } from "../../../wire/gen/mesarch/v1/registry.ts";
import {
  type ExecutorInfo,
  ExecutorInfo_Type as ExecutorType,
  type Resource,
  type TaskInfo,
  TaskState,
  type TaskStatus_Reason,
  TaskStatus_Reason as Reason,
} from "../../../wire/gen/mesos/v1/mesos.ts";
import type { Checked } from "../../model/checked.ts";
import type { Change } from "../../registry/change.ts";
import { type Placement, place } from "../executors/placement.ts";
import * as delivery from "./delivery.ts";
import { sayStatus } from "../outbound/to-framework.ts";
import * as history from "./history.ts";
import type { LaunchTrace } from "../step/input.ts";
import * as notices from "../outbound/operator-events.ts";
import { TaskSummary } from "../../registry/task-summary.ts";
import * as reconcile from "./reconcile.ts";
import { sameContent } from "../../../util/base/same-content.ts";
import { isSettled, toldState } from "../../registry/task-view.ts";
import { type Subscription, type MasterState, clusterClock } from "../state/state.ts";
import { type Verdict, masterStatus } from "../outbound/task-status.ts";
import type { Tx } from "../step/tx.ts";
import { isConfidential } from "./encryption.ts";
import { inferredType } from "../../validation/checks.ts";
import { authorizeLaunch } from "./launch-authorization.ts";
import { mixedRevocableError, taskError, taskIdError } from "../../validation/task.ts";
import { priorityOfRole } from "../../model/offers/priority.ts";

const NO_UUID = new Uint8Array();

/** What is left of the accepted offers. */
export interface Grant {
  readonly frameworkId: string;
  readonly agentId: string;
  readonly role: string;
  resources: Resources;
}

/** Launches a task on a grant and takes its resources out of it. */
export function launch(
  state: MasterState,
  tx: Tx,
  subscription: Subscription,
  asked: TaskInfo,
  grant: Grant,
  trace: LaunchTrace,
): void {
  const info = normalised(asked, subscription.frameworkId);
  const refused = (why: string): void => refuse(state, tx, subscription, { ...info, agentId: info.agentId ?? { value: grant.agentId } }, why);
  const malformed = taskIdError(info);
  if (malformed !== undefined) return refused(malformed);
  const known = state.tables.taskById(subscription.frameworkId, info.taskId!.value!);
  // Told to be over by the master's word: the id is free, and the offer shows that this is no repetition.
  if (known !== undefined && isSettled(toldState(state.tables, known))) history.retireShown(state, tx, known, true);
  else if (known !== undefined) return answerTaken(state, tx, subscription, info, known);
  const resources = checkedResources(state, info, asked, grant);
  if (!resources.ok) return refused(resources.error);
  const error = taskError({ ...info, resources: asked.resources }, resources.value, grant);
  if (error !== undefined) return refused(error);
  const authorized = authorizeLaunch(state, subscription, info, grant.role, resources.value);
  if (!authorized.ok) {
    return refuse(state, tx, subscription, { ...info, agentId: { value: grant.agentId } }, authorized.error, Reason.REASON_TASK_UNAUTHORIZED);
  }
  const staging = (each: TaskInfo, runGrant?: RunGrant): TaskRecord => stagingRecord(state, tx.now, each, grant, trace, runGrant, info.priority);
  const host = info.executor && place(state, grant, info.executor, (each) => staging(each, authorized.value.executor), [resources.value]);
  if (host?.kind === "refused") {
    return host.isTerminating ? say(state, tx, subscription, info, terminating(host.why)) : refused(host.why);
  }
  book(state, tx, [{ record: { ...staging(info, authorized.value.task), runId: host?.record.launchId }, resources: resources.value }], host, grant, refused);
}

export interface NewTask {
  readonly record: TaskRecord;
  readonly resources: Resources;
}

/** What a task takes, if its content may be in the registry at all. */
export function checkedResources(state: MasterState, info: TaskInfo, asked: TaskInfo, grant: Grant): Checked<Resources> {
  const refused = (error: string): Checked<Resources> => ({ ok: false, error });
  const unseen = newNameError("Task ID", info.taskId!.value!);
  if (unseen !== undefined) return refused(unseen);
  if (hasTooManyValues(asked.resources)) return refused(`Task uses more than ${limits.resourceValues} ranges and items`);
  const resources = Resources.fromMesos(info.resources);
  if (!resources.ok) return refused(`Task uses invalid resources: ${resources.error}`);
  if (state.tables.frameworkIndex(grant.frameworkId).live.size >= limits.liveTasksPerFramework) {
    return refused(`The framework has ${limits.liveTasksPerFramework} tasks already`);
  }
  return resources;
}

/** Writes the rows of tasks that are launched together, and of the executor that they begin, as one atom; then gives the orders. */
export function book(
  state: MasterState,
  tx: Tx,
  tasks: readonly NewTask[],
  host: Extract<Placement, { kind: "placed" }> | undefined,
  grant: Grant,
  refused: (why: string) => void,
): void {
  const all: NewTask[] = host?.isNew === true ? [{ record: host.record, resources: host.resources }, ...tasks] : [...tasks];
  const wanted = Resources.sum(all.map(({ resources }) => resources));
  const mixed = mixedRevocableError(wanted);
  if (mixed !== undefined) return refused(`Task and its executor use invalid resources: ${mixed}`);
  // One at a time: in their sum, a port or a volume that two of them name would count once.
  const rest = all.reduce<Resources | undefined>((left, { resources }) => left && remainderAfter(left, resources), grant.resources);
  if (rest === undefined) {
    const whose = host?.isNew === true ? "Task and its executor use" : "Task uses";
    return refused(`${whose} more resources ${wanted} than available ${grant.resources}`);
  }
  const changes = all.map(({ record }): Change => ({ table: "tasks", id: record.launchId, record }));
  const sizes = changes.map((change) => tx.sizeOf(change));
  if (sizes.some((size) => size > limits.taskInfoBytes)) return refused(`Task is larger than ${limits.taskInfoBytes} bytes`);
  if (sizes.reduce((sum, size) => sum + size, 0) > limits.batchBytes) {
    return refused(`What is launched together is larger than ${limits.batchBytes} bytes`);
  }
  tx.put(...changes);
  grant.resources = rest;
  state.claims.charges.refund(grant.frameworkId, grant.agentId, wanted);
  for (const { record, resources } of all) {
    state.allocator.convertOffer(grant.frameworkId, grant.role, grant.agentId, resources);
    delivery.launch(state, tx, record);
    notices.task(state, tx, record);
  }
}

/** Its executor is about to end, so it never starts. */
export function terminating(message: string): Verdict {
  return { state: TaskState.TASK_DROPPED, reason: Reason.REASON_EXECUTOR_TERMINATED, message };
}

/** The offers are dead (10.3): a known task is answered, from history too; one never seen was never launched. */
export function launchWithoutOffer(
  state: MasterState,
  tx: Tx,
  subscription: Subscription,
  asked: TaskInfo,
  why: string,
): void {
  const info = normalised(asked, subscription.frameworkId);
  const taskId = info.taskId?.value ?? "";
  const known = state.tables.taskById(subscription.frameworkId, taskId);
  if (known !== undefined) return answerTaken(state, tx, subscription, info, known);
  const finished = state.tables.finishedById(subscription.frameworkId, taskId)?.task;
  if (finished !== undefined) {
    if (isSameTask(finished, info)) return reconcile.answerFinished(state, tx, subscription, finished);
    return refuse(state, tx, subscription, info, `Task ID '${taskId}' was used before, and the offer is no longer valid: ${why}`);
  }
  const verdict = {
    state: TaskState.TASK_DROPPED,
    reason: Reason.REASON_INVALID_OFFERS,
    message: `Task launched with invalid offers: ${why}`,
  };
  say(state, tx, subscription, info, verdict);
}

/** TASK_ERROR: it never ran, and needs no row (4.5). */
export function refuse(
  state: MasterState,
  tx: Tx,
  subscription: Subscription,
  info: TaskInfo,
  message: string,
  reason: TaskStatus_Reason = Reason.REASON_TASK_INVALID,
): void {
  say(state, tx, subscription, info, { state: TaskState.TASK_ERROR, reason, message });
}

export function answerTaken(state: MasterState, tx: Tx, subscription: Subscription, info: TaskInfo, known: TaskRecord): void {
  if (isSameTask(known, info)) reconcile.answerKnown(state, tx, subscription, new TaskSummary(known));
  else refuse(state, tx, subscription, info, `Task ID '${info.taskId?.value ?? ""}' is in use by another task`);
}

/** The priority is not compared: a row that was adopted from its agent has the role's, and an older master drops it from JSON. */
export function isSameTask({ info: stored }: TaskRecord, info: TaskInfo): boolean {
  return sameContent(stored, { ...info, priority: stored?.priority });
}

/**
 * The content of a task as it is stored and compared, whatever offer it comes with: without `allocation_info` (the
 * row has the role) and amounts of nothing, with the fields filled in that Mesos fills in (Mesos 6.4).
 */
export function normalised(info: TaskInfo, frameworkId: string): TaskInfo {
  const resources = unallocated(info.resources);
  const { executor, healthCheck } = info;
  const type = healthCheck === undefined ? undefined : inferredType(healthCheck);
  return {
    ...info,
    resources,
    ...(executor !== undefined && { executor: normalisedExecutor(executor, frameworkId) }),
    ...(healthCheck === undefined || type === undefined ? {} : { healthCheck: { ...healthCheck, type } }),
  };
}

/** An older framework names no type: whoever brings a command is a custom one. */
export function normalisedExecutor(executor: ExecutorInfo, frameworkId: string): ExecutorInfo {
  const { type = executor.command === undefined ? undefined : ExecutorType.CUSTOM } = executor;
  return { ...executor, type, frameworkId: executor.frameworkId ?? { value: frameworkId }, resources: unallocated(executor.resources) };
}

function unallocated(resources: readonly Resource[]): Resource[] {
  return resources
    .filter(({ scalar }) => scalar === undefined || scalar.value !== 0)
    .map((resource) => (resource.allocationInfo === undefined ? resource : { ...resource, allocationInfo: undefined }));
}

/** The value is stored and given to the task, so a malformed one is ignored (13.11). */
function ownTraceOf(info: TaskInfo): LaunchTrace | undefined {
  const traceparent = labelOf(info, TRACEPARENT_LABEL) ?? "";
  return /^00-(?!0{32})[0-9a-f]{32}-(?!0{16})[0-9a-f]{16}-[0-9a-f]{2}$/.test(traceparent) ? { traceparent } : undefined;
}

export function stagingRecord(
  state: MasterState,
  now: number,
  info: TaskInfo,
  { frameworkId, agentId, role }: Grant,
  callTrace: LaunchTrace,
  runGrant: RunGrant | undefined,
  inheritedPriority: string = priorityOfRole(state.tables.meta, role),
): TaskRecord {
  const trace = ownTraceOf(info) ?? callTrace;
  return {
    launchId: state.random.hex(16),
    frameworkId,
    info,
    agentId,
    agentTerm: state.tables.agents.get(agentId)!.term,
    generation: state.epoch.generation,
    state: TaskState.TASK_STAGING,
    latestState: TaskState.TASK_STAGING,
    seq: 0,
    uuid: NO_UUID,
    // Fields that are set later are listed too: all versions of the row then have one shape, which V8 copies quickly.
    status: undefined,
    past: undefined,
    runId: undefined,
    traceparent: trace.traceparent,
    settled: false,
    settledTold: false,
    role,
    launchedAt: clusterClock(state, now),
    grant: runGrant,
    ...(info.priority === undefined && inheritedPriority !== "normal" && { priority: inheritedPriority }),
    ...(isConfidential(state, frameworkId, info) && { confidential: true }),
    ...(trace.call !== undefined && { call: trace.call }),
    ...(trace.traceBaggage !== undefined && { traceBaggage: trace.traceBaggage }),
  };
}

export function say(
  state: MasterState,
  tx: Tx,
  subscription: Subscription,
  info: TaskInfo,
  verdict: Verdict,
): void {
  const task = { taskId: info.taskId?.value ?? "", agentId: info.agentId?.value };
  sayStatus(tx, subscription, masterStatus(state, tx.now, task, verdict));
}
