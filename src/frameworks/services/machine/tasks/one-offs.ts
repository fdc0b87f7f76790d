/**
 * Launches the commands of `mesarch service run`. Nothing is stored: a command that still waits is lost in a takeover, so it starts at
 * most once, and the next term recognizes a running one by its task id.
 */
import { exitStatus, MesarchError, type TaskChange, type TaskInfo } from "../../../../sdk/index.ts";
import { reserveFor } from "../../../../util/base/reserve.ts";
import { briefReason } from "../../../common/waiting/brief-reason.ts";
import { type App, roleOf } from "../../definitions/app.ts";
import type { Launch } from "../../launch/launch.ts";
import { endMessageOf, oneOffTaskOf, SETUP_REMEDY, volumesRefusal } from "../../launch/one-off.ts";
import type { OneOffView } from "../../views.ts";
import { holderWait } from "../volumes/guests/guest-views.ts";
import { runningInstanceOf } from "../volumes/guests/holders.ts";
import { servingVersion } from "../rules/rollout-view.ts";
import { isRemoving, type Service, type State } from "../state.ts";
import { learnImage } from "./images.ts";
import { newOneOffTaskId, parseOneOffTaskId } from "../instances/task-ids.ts";
import { isolationOf } from "../instances/task-isolation.ts";
import { requestSingleTask } from "./task-requests.ts";

export interface OneOffRequest {
  /** The result of `oneOffAppOf` for this version of the service. */
  readonly app: App;
  readonly version: string;
  readonly timeLimitSeconds: number;
  /** `app` is the result of `backupAppOf` instead, which has network groups of its own. */
  readonly isForBackups?: boolean;
  /** `app` is the result of `oneOffAppWithVolumes` instead. */
  readonly hasVolumes?: boolean;
}

/** A command that waits or has ended is forgotten when its client has not asked about it for this long. */
const LEASE_MS = 15_000;
const MAX_PER_OWNER = 100;
const MAX_TOTAL = 2_000;

export function startOneOff(state: State, request: OneOffRequest): OneOffView {
  const { app, version, timeLimitSeconds, isForBackups = false, hasVolumes = false } = request;
  const service = state.services.get(app.id);
  if (service === undefined || isRemoving(service) || ![servingVersion(service), service.record.version].includes(version)) {
    throw new MesarchError("conflict", `${app.id} has changed, or is being removed`, { remedy: "Repeat the command." });
  }
  if (hasVolumes) checkVolumes(state, service, app);
  checkCount(state, service.record.owner.principal);
  const taskId = newOneOffTaskId(state, app.id);
  state.instances.oneOffs.set(taskId, { service, role: roleOf(app), launched: { app, version }, isForBackups });
  const { runVersion } = service.versions.get(version)!;
  const build = (launch: Launch): TaskInfo =>
    oneOffTaskOf(isForBackups ? launch : { ...launch, app: { ...app, ...isolationOf(service, runVersion) } }, timeLimitSeconds);
  requestSingleTask(state, service, { taskId, app, version: () => version, build });
  return renewOneOff(state, taskId);
}

/** Returns the command's state, and extends its lease. */
export function renewOneOff(state: State, taskId: string): OneOffView {
  const oneOff = state.instances.oneOffs.get(taskId);
  if (oneOff === undefined) throw new MesarchError("not_found", "there is no such command");
  state.deadlines.set(`oneOff:${taskId}`, state.now + LEASE_MS);
  if (oneOff.result !== undefined) return oneOff.result;
  const task = state.tracker.get(taskId);
  if (task?.phase === "waiting") {
    const wait = oneOff.launched && holderWait(state, oneOff.launched.app, oneOff.service.record.owner.principal);
    return { taskId, state: "waiting", message: wait ?? briefReason(state.tracker, taskId)?.message };
  }
  return { taskId, state: task?.hasStarted === true ? "running" : "starting", host: task?.hostname };
}

export function killOneOff(state: State, taskId: string): void {
  if (state.instances.oneOffs.has(taskId)) state.tracker.kill(taskId);
}

/** Call it when the service is removed, so that a later owner of its id finds none of them. */
export function dropOneOffs(state: State, service: Service): void {
  for (const [taskId, oneOff] of state.instances.oneOffs) if (oneOff.service === service) drop(state, taskId);
}

/** The deadline `oneOff`. A command that was launched continues without its client. */
export function expireOneOff(state: State, taskId: string): void {
  if (state.instances.oneOffs.get(taskId)!.result !== undefined || state.tracker.get(taskId)?.phase === "waiting") drop(state, taskId);
}

/** Returns whether the change was about a one-off command. */
export function applyOneOffChange(state: State, change: TaskChange): boolean {
  if (change.type === "orphan") return adopt(state, change.status.taskId?.value ?? "");
  const { key: taskId, hostname: host } = change.task;
  const oneOff = state.instances.oneOffs.get(taskId);
  const version = oneOff?.launched && oneOff.service.versions.get(oneOff.launched.version);
  // A task for backups runs the image of restic, to which the version must not be pinned.
  if (version !== undefined && oneOff!.isForBackups !== true) learnImage(state, oneOff!.service, version.runVersion, change.task.status);
  if (oneOff === undefined || change.type !== "ended") return oneOff !== undefined;
  const { status, error } = change;
  const message = error instanceof Error ? error.message : status && endMessageOf(status);
  oneOff.result = { taskId, state: "ended", host, hasRun: change.task.hasStarted || (status && exitStatus(status)) !== undefined, message };
  state.deadlines.set(`oneOff:${taskId}`, state.now + LEASE_MS);
  return true;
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

/** The tracker kills its task, if that is alive. */
function drop(state: State, taskId: string): void {
  state.instances.oneOffs.delete(taskId);
  state.deadlines.clear(`oneOff:${taskId}`);
  state.tracker.remove(taskId);
}

/** A command gets volumes only beside their running instance, which keeps them on its host and ends the command before they move. */
function checkVolumes(state: State, service: Service, { id, volumesFrom }: App): void {
  const { indexes } = service.record;
  const isGuest = volumesFrom !== id;
  // A command has the index 0, and each index of a guest has its own directories.
  if (indexes.length > 1 || (isGuest && indexes.some((index) => index !== 0))) {
    throw volumesRefusal(id, "each of its instances has its own", `Run it in an instance with mesarch service exec ${id}.`);
  }
  if (isGuest || runningInstanceOf(state, service) !== undefined) return;
  throw volumesRefusal(id, "its instance is not running", `Start the service first. ${SETUP_REMEDY}`);
}

function checkCount({ instances: { oneOffs } }: State, principal: string): void {
  const owned = [...oneOffs.values()].filter(({ service }) => service.record.owner.principal === principal);
  if (owned.length < MAX_PER_OWNER && oneOffs.size < MAX_TOTAL - reserveFor(owned.length, MAX_TOTAL)) return;
  throw new MesarchError("exhausted", `one owner may have ${MAX_PER_OWNER} one-off commands at a time, and all owners ${MAX_TOTAL}`, {
    remedy: "Wait for some to end, or stop them with mesarch task kill.",
  });
}
