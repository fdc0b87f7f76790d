/**
 * Launches the commands of `mesarch service run`. Nothing is stored: a command that still waits is lost in a takeover, so it starts at
 * most once, and the next term recognizes a running one by its task id.
 *
 * The exception is a command to which the volumes are lent. It is launched and stored as the instance of their index, with the stop reason
 * `lent`. So it gets no traffic, no instance starts beside it, and moves, leases and recoveries treat it like any other writer.
 */
import { labelOf } from "../../../../core/model/labels.ts";
import { PORT_HELD_LABEL } from "../../../../core/model/network/address-holds.ts";
import { exitStatus, MesarchError, type TaskChange, type TaskInfo, TaskState, TaskStatus_Reason } from "../../../../sdk/index.ts";
import { reserveFor } from "../../../../util/base/reserve.ts";
import { briefReason } from "../../../common/waiting/brief-reason.ts";
import { type App, roleOf } from "../../definitions/app.ts";
import type { Launch } from "../../launch/launch.ts";
import { endMessageOf, oneOffTaskOf } from "../../launch/one-off.ts";
import type { VolumeVariants } from "../../launch/one-off-volumes.ts";
import type { OneOffView } from "../../views.ts";
import { holderWait } from "../volumes/guests/guest-views.ts";
import { servingVersion } from "../rules/rollout-view.ts";
import { backoffKey, isRemoving, type Service, type State } from "../state.ts";
import { learnImage } from "./images.ts";
import type { OneOff } from "../instances/instance-state.ts";
import { addInstance, forgetInstance } from "../instances/instances.ts";
import { endOneOff, LEASE_MS } from "../instances/one-off-ends.ts";
import { newOneOffTaskId, parseOneOffTaskId } from "../instances/task-ids.ts";
import { isolationOf } from "../instances/task-isolation.ts";
import { requestOffer } from "./launches.ts";
import { requestSingleTask } from "./task-requests.ts";
import { chooseAccess, VOLUME_REVIEW_MS, VOLUME_WAIT_MS, type VolumeAccess } from "./volume-access.ts";

export interface OneOffRequest {
  /** The result of `oneOffAppOf` for this version of the service. */
  readonly app: App;
  readonly version: string;
  readonly timeLimitSeconds: number;
  readonly owner?: OneOff["owner"];
  /** `app` is the result of `backupAppOf` instead, which has network groups of its own. */
  readonly isForBackups?: boolean;
  /** If the command asks for its service's volumes, one of these runs instead of `app`. */
  readonly variants?: VolumeVariants | undefined;
}

const MAX_PER_OWNER = 100;
const MAX_TOTAL = 2_000;

export function startOneOff(state: State, request: OneOffRequest): OneOffView {
  const { app, version, timeLimitSeconds, isForBackups = false, variants } = request;
  const service = state.services.get(app.id);
  if (service === undefined || isRemoving(service) || ![servingVersion(service), service.record.version].includes(version)) {
    throw new MesarchError("conflict", `${app.id} has changed, or is being removed`, { remedy: "Repeat the command." });
  }
  checkCount(state, service.record.owner.principal);
  const taskId = newOneOffTaskId(state, app.id);
  const oneOff: OneOff = { service, role: roleOf(app), launched: { app, version }, isForBackups, owner: request.owner };
  state.instances.oneOffs.set(taskId, oneOff);
  const { runVersion } = service.versions.get(version)!;
  const build = (launch: Launch): TaskInfo =>
    oneOffTaskOf(isForBackups ? launch : { ...launch, app: { ...launch.app, ...isolationOf(service, runVersion) } }, timeLimitSeconds);
  if (variants === undefined) requestSingleTask(state, service, { taskId, app, version: () => version, build });
  else {
    oneOff.volumes = { taskId, version, runVersion, variants, build, waitsUntil: state.now + VOLUME_WAIT_MS };
    state.instances.oneOffsWithVolumes.add(service, oneOff);
    state.dirty.add(service);
  }
  return renewOneOff(state, taskId);
}

/** Call it before the service launches instances. Until a command is launched, its access to the volumes follows their state. */
export function reviewOneOffs(state: State, service: Service): void {
  for (const oneOff of state.instances.oneOffsWithVolumes.get(service)) {
    const request = oneOff.volumes!;
    // `none` and `absent` are final, because the request that it has replaced may have been the only evidence that the host is down.
    if (!isWaiting(state, request.taskId) || request.access?.kind === "none" || request.access?.kind === "absent") continue;
    const access = chooseAccess(state, service, request);
    const isRequested = access.kind === request.access?.kind && state.tracker.get(request.taskId) !== undefined;
    request.access = access;
    if (!isRequested) requestAccess(state, oneOff, access);
    state.deadlines.setEarlier(`service:${service.record.id}`, state.now + VOLUME_REVIEW_MS);
  }
}

function requestAccess(state: State, oneOff: OneOff, access: VolumeAccess): void {
  const { service, volumes } = oneOff;
  const { taskId, version, runVersion, variants, build } = volumes!;
  withdraw(state, taskId);
  if (access.kind === "pending") return;
  const app = variants[access.kind]!;
  oneOff.launched = { app, version };
  if (access.kind !== "lent") return requestSingleTask(state, service, { taskId, app, version: () => version, build });
  for (const waiting of service.instances.values()) forgetInstance(state, waiting);
  // The command may remove the cause of the crashes, so the instance starts right after it.
  service.backoffs.delete(backoffKey(access.index, runVersion));
  const instance = addInstance(state, service, { taskId, serviceId: app.id, index: access.index, version, runVersion, stopReason: "lent" });
  instance.buildTask = (launch) => build({ ...launch, app, requiresVolumes: false });
  requestOffer(state, instance, false);
}

/** Returns the command's state, and extends its lease. */
export function renewOneOff(state: State, taskId: string): OneOffView {
  const oneOff = state.instances.oneOffs.get(taskId);
  if (oneOff === undefined) throw new MesarchError("not_found", "there is no such command");
  state.deadlines.set(`oneOff:${taskId}`, state.now + LEASE_MS);
  if (oneOff.result !== undefined) return oneOff.result;
  const task = state.tracker.get(taskId);
  if (isWaiting(state, taskId)) {
    const access = oneOff.volumes?.access;
    if (access?.kind === "pending") return { taskId, state: "waiting", message: `the service's volumes are not free, because ${access.reason}` };
    const wait = oneOff.launched && holderWait(state, oneOff.launched.app, oneOff.service.record.owner.principal);
    return { taskId, state: "waiting", message: wait ?? briefReason(state.tracker, taskId)?.message, notice: noticeOf(oneOff) };
  }
  return { taskId, state: task?.hasStarted === true ? "running" : "starting", host: task?.hostname, notice: noticeOf(oneOff) };
}

export function killOneOff(state: State, taskId: string): void {
  const oneOff = state.instances.oneOffs.get(taskId);
  if (oneOff === undefined) return;
  if (!isWaiting(state, taskId)) return state.tracker.kill(taskId);
  withdraw(state, taskId);
  endOneOff(state, oneOff, { taskId, hasRun: false });
}

/** Call it when the service is removed, so that a later owner of its id finds none of them. */
export function dropOneOffs(state: State, service: Service): void {
  for (const [taskId, oneOff] of state.instances.oneOffs) if (oneOff.service === service) drop(state, taskId);
}

/** The deadline `oneOff`. A command that was launched continues without its client. */
export function expireOneOff(state: State, taskId: string): void {
  if (state.instances.oneOffs.get(taskId)!.result !== undefined || isWaiting(state, taskId)) drop(state, taskId);
}

/** Returns whether the change was about a one-off command that has no record of an instance. */
export function applyOneOffChange(state: State, change: TaskChange): boolean {
  if (change.type === "orphan") return adopt(state, change.status.taskId?.value ?? "");
  const { key: taskId, hostname: host } = change.task;
  const oneOff = state.instances.oneOffs.get(taskId);
  const version = oneOff?.launched && oneOff.service.versions.get(oneOff.launched.version);
  // A task for backups runs the image of restic, to which the version must not be pinned.
  if (version !== undefined && oneOff!.isForBackups !== true) learnImage(state, oneOff!.service, version.runVersion, change.task.status);
  const isHandled = oneOff !== undefined && !state.instances.byTaskId.has(taskId);
  if (oneOff === undefined || change.type !== "ended") return isHandled;
  const { status, error } = change;
  const message = error instanceof Error ? error.message : status && endMessageOf(status);
  const hasRun = change.task.hasStarted || (status && exitStatus(status)) !== undefined;
  const isPortHeld = !hasRun && labelOf(status, PORT_HELD_LABEL) !== undefined;
  const isDropped = !hasRun && status?.state === TaskState.TASK_DROPPED && status.reason === TaskStatus_Reason.REASON_INVALID_OFFERS;
  const marks = { ...(isPortHeld && { isPortHeld }), ...(isDropped && { isDropped }) };
  endOneOff(state, oneOff, { taskId, host, hasRun, message, notice: noticeOf(oneOff), ...marks });
  return isHandled;
}

function isWaiting({ instances, tracker }: State, taskId: string): boolean {
  return instances.oneOffs.get(taskId)!.result === undefined && (tracker.get(taskId)?.phase ?? "waiting") === "waiting";
}

function noticeOf({ service: { record }, volumes }: OneOff): string | undefined {
  const access = volumes?.access;
  if (access?.kind === "lent")
    return `the command has the volumes of ${record.id}, whose instance waits until it ends. A command that needs the instance must run with --no-volumes`;
  if (access?.kind !== "none" && access?.kind !== "absent") return undefined;
  const effect = access.kind === "none" ? "Writes to their paths fail" : "Reads and writes of their data fail";
  return `the command runs without the volumes of ${record.id}, because ${access.reason}. ${effect}; mesarch service exec runs in an instance`;
}

function adopt(state: State, taskId: string): boolean {
  const serviceId = parseOneOffTaskId(taskId);
  if (serviceId === undefined) return false;
  if (state.tracker.get(taskId) !== undefined || state.instances.oneOffs.has(taskId)) return true;
  state.tracker.adopt(taskId, { taskId });
  const service = state.services.get(serviceId);
  // Without its service, as after a restore, it runs until its time limit.
  if (service !== undefined) state.instances.oneOffs.set(taskId, { service });
  return true;
}

function drop(state: State, taskId: string): void {
  const oneOff = state.instances.oneOffs.get(taskId)!;
  state.instances.oneOffsWithVolumes.delete(oneOff.service, oneOff);
  state.instances.oneOffs.delete(taskId);
  state.deadlines.clear(`oneOff:${taskId}`);
  withdraw(state, taskId);
}

/** The tracker kills the task, if that is alive. One that was launched with lent volumes is stopped as an instance instead. */
function withdraw(state: State, taskId: string): void {
  const instance = state.instances.byTaskId.get(taskId);
  if (instance === undefined) state.tracker.remove(taskId);
  else if (instance.phase === "waiting") forgetInstance(state, instance);
}

function checkCount({ instances: { oneOffs } }: State, principal: string): void {
  const owned = [...oneOffs.values()].filter(({ service }) => service.record.owner.principal === principal);
  if (owned.length < MAX_PER_OWNER && oneOffs.size < MAX_TOTAL - reserveFor(owned.length, MAX_TOTAL)) return;
  throw new MesarchError("exhausted", `one owner may have ${MAX_PER_OWNER} one-off commands at a time, and all owners ${MAX_TOTAL}`, {
    remedy: "Wait for some to end, or stop them with mesarch task kill.",
  });
}
