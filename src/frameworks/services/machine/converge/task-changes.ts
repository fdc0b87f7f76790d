/** Applies what the task tracker reports to the instances. */
import { PORT_HELD_LABEL } from "../../../../core/model/network/address-holds.ts";
import { HELD_LABEL, HOST_ADDRESS_LABEL, labelOf } from "../../../../core/model/labels.ts";
import { showsNoRecord } from "../../../../core/model/reconciliation.ts";
import { wasDroppedByAgent } from "../../../../core/model/task-state.ts";
import { type TaskChange, TaskState, type TaskStatus, TaskStatus_Reason } from "../../../../sdk/index.ts";
import { backoffMs } from "../../../../util/base/backoff.ts";
import { causeOf } from "../../health.ts";
import { isCheckPassed } from "../../launch/checks.ts";
import { diagnosisOf } from "../../launch/diagnosis.ts";
import { isLoopbackOnly } from "../../launch/loopback.ts";
import { applyCopyChange } from "../volumes/copies/copy-reports.ts";
import { applyWriterStatus, reviewRefusal } from "../volumes/copies/writers.ts";
import { backendsChanged } from "../feature.ts";
import { noteEndWithHolder } from "../volumes/guests/guest-instances.ts";
import { noteEarlyFailure } from "../placement/moves.ts";
import { millisecondsOf } from "../placement/placement.ts";
import { isArriving } from "../placement/rebalance-rules.ts";
import { applyStepChange } from "../rollout/release-steps.ts";
import { backoffKey, currentVersion, runsOnEveryHost, type State, updateInstance } from "../state.ts";
import { checkResultsOf } from "../history/check-results.ts";
import { failureRemedy } from "../views/failure-remedy.ts";
import { recordFailedChecks, recordFailure, recordInstanceEvent, recordRestart } from "../history/history.ts";
import { healthOf, stateName } from "../views/instance-view.ts";
import { isCreated } from "../rules/lifecycle.ts";
import { confirmVolume, saveVolume } from "../volumes/volumes.ts";
import { acceptExit, hasSuccessor } from "../instances/ended.ts";
import { addImageVolumes, recordImage, replaceIfOtherImage } from "../tasks/images.ts";
import { failedDiskOf } from "../instances/failed-disks.ts";
import type { Instance } from "../instances/instance-state.ts";
import { emitInstance, forgetInstance, reviewInstance } from "../instances/instances.ts";
import { applyOneOffChange } from "../tasks/one-offs.ts";
import { addOrphan, forgetOrphan, updateOrphan } from "../instances/orphans.ts";
import { countFailure } from "../instances/stability.ts";
import { readStamp, stampOf } from "../../../common/clock-stamps.ts";
import { recordHome } from "../instances/home-records.ts";
import { keepRoomForSuccessor } from "../room/home-room.ts";

const MAX_MESSAGE_LENGTH = 1_000;
/** A failover drops the launches that are in flight, so a few drops in a row are retried without a delay. */
const IMMEDIATE_DROPS = 3;
/** Keeps a service without a backoff from occupying the masters. */
const MIN_DELAY_MS = 250;
const HELD_PORT_DELAY_MS = 1_000;
/** Any other state means that the task may have had its volume, and written to it while no framework was listening. */
const MAY_NOT_HAVE_LAUNCHED: ReadonlySet<TaskState | undefined> = new Set([
  undefined,
  TaskState.TASK_STAGING,
  TaskState.TASK_DROPPED,
  TaskState.TASK_ERROR,
  TaskState.TASK_UNREACHABLE,
]);
/** The instance did nothing wrong, so its replacement is not delayed. */
const EVICTIONS: ReadonlySet<TaskStatus_Reason | undefined> = new Set([
  TaskStatus_Reason.REASON_AGENT_DRAINING,
  TaskStatus_Reason.REASON_CONTAINER_PREEMPTED,
]);

export function applyTaskChange(state: State, change: TaskChange): void {
  const isOfFeature = state.features.map((feature) => feature.taskChanged?.(state, change)).includes(true);
  if (isOfFeature || applyCopyChange(state, change) || applyOneOffChange(state, change) || applyStepChange(state, change)) return;
  if (change.type === "orphan") return addOrphan(state, change.status);
  if (change.type !== "updated" && change.type !== "ended") return;
  const instance = state.instances.byTaskId.get(change.task.key);
  if (instance === undefined)
    return change.type === "ended" ? forgetOrphan(state, change.task.key) : updateOrphan(state, change.task.key, change.status);
  instance.launchId ??= change.status?.containerStatus?.containerId?.value;
  const hasLaunched = !MAY_NOT_HAVE_LAUNCHED.has(change.status?.state) && !wasNeverSent(state, instance, change.status);
  if (change.task.hasStarted || hasLaunched) confirmVolume(state, instance);
  if (change.status !== undefined) applyWriterStatus(state, instance, change.status);
  if (change.type === "updated") update(state, instance, change.status);
  else if (!addImageVolumes(state, instance, change.status)) end(state, instance, change.status, change.error);
  if (change.type === "ended") keepRoomForSuccessor(state, instance);
  if (change.type === "ended") reviewRefusal(state, instance, change.status);
}

/**
 * Decides a launch that the master answers with "unknown" (10.10). The master forgets a task that ran only after its updates were
 * acknowledged, and the volume is stored as confirmed before that. After a restore, load.ts confirms the volume instead.
 */
function wasNeverSent({ settings }: State, { record: { origin } }: Instance, status: TaskStatus | undefined): boolean {
  const isSameFramework = origin === undefined || origin.frameworkId === settings.term?.frameworkId;
  return isSameFramework && status !== undefined && showsNoRecord(status);
}

function update(state: State, instance: Instance, status: TaskStatus): void {
  const [before, wasHealthy] = [instance.status?.state, healthOf(instance)];
  const checksBefore = checkResultsOf(instance);
  const isReconciled = state.instances.unconfirmed.delete(instance);
  const isUnreachable = status.state === TaskState.TASK_UNREACHABLE;
  const hasStarted = status.state === TaskState.TASK_RUNNING && instance.record.startedAt === undefined;
  if (hasStarted) {
    const startedAt = isReconciled ? recoveredStart(state, instance, status) : state.now;
    updateInstance(state, instance, { startedAt, startStamp: stampOf(state.clockOffset, startedAt), origin: undefined });
  }
  // A host that has rebooted reports its tasks as running just before it reports them as gone, so surplus.ts decides which instance stays.
  if (instance.phase === "unreachable" && instance.isLost && !isUnreachable && !runsOnEveryHost(instance.service))
    updateInstance(state, instance, { isReplaced: true });
  instance.phase = isUnreachable ? "unreachable" : instance.record.startedAt === undefined ? "staging" : "running";
  instance.status = { state: status.state, message: status.message?.slice(0, MAX_MESSAGE_LENGTH) };
  instance.unreachableSince = isUnreachable ? (instance.unreachableSince ?? beginUnreachable(state, instance, status)) : undefined;
  const addresses = status.containerStatus?.networkInfos.flatMap(({ ipAddresses }) => ipAddresses.flatMap(({ ipAddress }) => ipAddress ?? [])) ?? [];
  const isBackend = instance.published.isListed || instance === instance.service.primary;
  if (isBackend && addresses.length > 0 && addresses[0] !== instance.addresses[0]) backendsChanged(state, instance.service.record.id);
  if (addresses.length > 0) instance.addresses = addresses;
  followHostAddress(state, instance, labelOf(status, HOST_ADDRESS_LABEL));
  recordImage(state, instance, status);
  recordHome(state, instance);
  const heldLabel = labelOf(status, HELD_LABEL);
  if (heldLabel !== undefined) instance.holdMessageAt = heldLabel === "true" ? (instance.holdMessageAt ?? state.now) : undefined;
  const loopbackOnly = isLoopbackOnly(status) ?? instance.record.isLoopbackOnly;
  if (loopbackOnly !== instance.record.isLoopbackOnly) updateInstance(state, instance, { isLoopbackOnly: loopbackOnly });
  instance.diagnosis = diagnosisOf(status) ?? instance.diagnosis;
  instance.isHealthy = status.healthy ?? instance.isHealthy;
  const mayStillServe = isUnreachable && instance.record.startedAt !== undefined && failedDiskOf(state, instance) !== undefined;
  if (isReconciled && (status.healthy === false || mayStillServe))
    instance.hasPassed = instance.service.record.proven.includes(instance.record.runVersion);
  if (status.healthy === true) instance.healthFailures = 0;
  else if (status.healthy === false && status.reason === TaskStatus_Reason.REASON_TASK_HEALTH_CHECK_STATUS_UPDATED) {
    instance.healthFailures += 1;
    instance.healthMessage = instance.status.message;
  }
  if (status.checkStatus !== undefined) {
    const isPassed = isCheckPassed(instance.app, status.checkStatus);
    if (isPassed || instance.isCheckPassed === true) instance.checkFailingSince = isPassed ? undefined : state.now;
    instance.isCheckPassed = isPassed;
  }
  if (before !== status.state) {
    state.dirty.add(instance.service);
    emitInstance(state, instance, "status");
  }
  if (!isReconciled) recordFailedChecks(state, instance, checksBefore);
  if (wasHealthy !== healthOf(instance)) emitInstance(state, instance, "health");
  if (hasStarted) replaceIfOtherImage(state, instance);
  reviewInstance(state, instance);
}

/** Returns since when the instance has been unreachable. The leader's time of day may be wrong, so a wait does not count from that (11.3). */
function beginUnreachable(state: State, instance: Instance, status: TaskStatus): number {
  const reportedAt = millisecondsOf(status.unreachableTime) ?? state.now;
  const strategy = currentVersion(instance.service).app.unreachableStrategy;
  const hasWait = runsOnEveryHost(instance.service) || (strategy !== "disabled" && strategy.expungeAfterSeconds > 0);
  if (!hasWait || state.clockOffset === undefined) return Math.min(state.now, reportedAt);
  const since = readStamp(state.clockOffset, instance.record.unreachableStamp, reportedAt);
  if (since !== undefined) return Math.min(state.now, since);
  if (!state.isStoreFull) updateInstance(state, instance, { unreachableStamp: stampOf(state.clockOffset, state.now, reportedAt) });
  return state.now;
}

/**
 * The previous term may have sent traffic to an instance whose start it could not store, so the time to become ready must not begin again.
 * The host's clock may be wrong, so it moves the start by no more than that time. If it is certainly wrong, the launch counts as the start.
 */
function recoveredStart({ now, settings }: State, { record }: Instance, { timestamp = 0 }: TaskStatus): number {
  const reportedAt = Math.round(timestamp * 1_000);
  const { stagedAt } = record.launch!;
  const startedAt = reportedAt < stagedAt || reportedAt > now ? stagedAt : reportedAt;
  return Math.min(now, Math.max(startedAt, now - settings.startupMs));
}

/** Names, routes and the templates of later launches get the host's new address. */
function followHostAddress(state: State, instance: Instance, hostAddress: string | undefined): void {
  const { service, record } = instance;
  if (hostAddress === undefined || record.launch === undefined || hostAddress === record.launch.hostAddress) return;
  updateInstance(state, instance, { launch: { ...record.launch, hostAddress } });
  const volume = service.volumes.get(record.index);
  if (volume?.agentId === record.launch.agentId) saveVolume(state, service, { ...volume, hostAddress });
  backendsChanged(state, service.record.id);
  emitInstance(state, instance, "status");
}

/** There is no status if the task could not be built. */
function end(state: State, instance: Instance, status: TaskStatus | undefined, error: unknown): void {
  const { service, record } = instance;
  const taskState = status?.state ?? TaskState.TASK_ERROR;
  const cause = record.stopReason === "unhealthy" ? healthFailureOf(instance) : error instanceof Error ? error.message : status?.message;
  instance.status = { state: taskState, message: cause?.slice(0, MAX_MESSAGE_LENGTH) };
  instance.silence = undefined;
  instance.failedDisk = undefined;
  if (isArriving(instance) || noteEndWithHolder(state, instance, status)) return forgetInstance(state, instance);
  if (status !== undefined && labelOf(status, PORT_HELD_LABEL) !== undefined) return retryForHeldPort(state, instance);
  if (!EVICTIONS.has(status?.reason) && acceptExit(state, instance, status)) return forgetInstance(state, instance);
  if (wasReplaced(instance)) return forgetInstance(state, instance);
  const hasFailed =
    record.stopReason === "reserving" ? !isCreated(service.volumes.get(record.index)) : (record.stopReason ?? "unhealthy") === "unhealthy";
  const wasIntended = !hasFailed || EVICTIONS.has(status?.reason);
  if (!wasIntended)
    fail(state, instance, status, record.stopReason === undefined ? failureRemedy(instance.app, status, error, record.launch?.host) : undefined);
  else if (record.stopReason === "requested") recordInstanceEvent(state, instance, "restart", "stopped at a user's request");
  else if (instance.isGivingWay === true)
    recordInstanceEvent(state, instance, "move", `left ${record.launch?.host} to make room for an instance that can run only there`);
  else if (hasFailed || record.stopReason === "drained")
    recordInstanceEvent(state, instance, "move", `left ${record.launch?.host} for a drain or maintenance`);
  forgetInstance(state, instance);
}

/** The agent knew of a hold before the framework did. That is no failure (28.3). */
function retryForHeldPort(state: State, instance: Instance): void {
  const { service, record } = instance;
  const key = backoffKey(record.index, record.runVersion);
  service.backoffs.set(key, { failures: service.backoffs.get(key)?.failures ?? 0, until: state.now + HELD_PORT_DELAY_MS });
  service.portHeldAt = state.now;
  forgetInstance(state, instance);
}

/** Its host was out of contact, and may have rebooted. The event of the replacement has reported that, and nothing restarts now. */
function wasReplaced(instance: Instance): boolean {
  const { isReplaced, stopReason } = instance.record;
  return (isReplaced === true || instance.isLost) && stopReason === undefined && hasSuccessor(instance);
}

function healthFailureOf(instance: Instance): string {
  const { isHealthy, healthMessage, diagnosis } = instance;
  const failing = diagnosis && checkResultsOf(instance).find(({ kind, isPassing }) => kind === "health" && !isPassing);
  if (failing !== undefined) return `its health check failed repeatedly: ${failing.result}`;
  return (isHealthy === false && healthMessage) || "a health check failed repeatedly";
}

/** The first failure of an index is retried immediately. */
function fail(state: State, instance: Instance, final: TaskStatus | undefined, remedy: string | undefined): void {
  const taskState = final?.state ?? TaskState.TASK_ERROR;
  const isForgotten = final !== undefined && showsNoRecord(final);
  const { service, record, status, wasReady } = instance;
  const { taskId, index, version, runVersion, launch, startedAt } = record;
  const key = backoffKey(index, runVersion);
  const wasStable = wasReady && state.now - startedAt! >= state.settings.stableMs;
  if (!wasStable) noteEarlyFailure(state, instance);
  const failures = wasStable ? 1 : (service.backoffs.get(key)?.failures ?? 0) + 1;
  const isDropped = startedAt === undefined && (isForgotten || taskState === TaskState.TASK_DROPPED || taskState === TaskState.TASK_UNKNOWN);
  const isImmediate = failures <= (isDropped ? IMMEDIATE_DROPS : 1);
  const { backoffSeconds, backoffFactor, maxLaunchDelaySeconds } = currentVersion(service).app;
  const grownMs = backoffMs(failures - 2, backoffSeconds * 1_000, maxLaunchDelaySeconds * 1_000, backoffFactor);
  const delayMs = isImmediate ? 0 : Math.max(MIN_DELAY_MS, grownMs);
  service.backoffs.set(key, { failures, until: state.now + delayMs });
  const isEarlyDrop = isDropped && isImmediate;
  if (isEarlyDrop && !wasDroppedByAgent(final!)) return;
  const [agentId, host, message] = [launch?.agentId ?? "", launch?.host ?? "", status?.message ?? ""];
  const failure = { taskId, index, state: stateName(taskState), message, ...(remedy && { remedy }), agentId, host, version, at: state.now };
  recordFailure(state, service, isEarlyDrop ? { ...failure, isEarlyDrop } : failure);
  countFailure(state, instance);
  recordRestart(state, instance, causeOf(failure));
}
