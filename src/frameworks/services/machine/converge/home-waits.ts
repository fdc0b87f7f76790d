/** Adapts the rollout of a service to its homes; see rules/homes.ts. */
import { isStateful } from "../../definitions/app.ts";
import { hostPathsOf } from "../../definitions/host-paths.ts";
import { recordInstanceEvent } from "../history/history.ts";
import { recordHomes } from "../instances/home-records.ts";
import type { Instance } from "../instances/instance-state.ts";
import { forgetInstance } from "../instances/instances.ts";
import { isArriving } from "../placement/rebalance-rules.ts";
import { fitsInPlace, needsRoomOfPredecessor } from "../room/home-room.ts";
import { needsSoleUse, waitsForHome } from "../rules/homes.ts";
import { backoffKey, currentVersion, type Service, type State } from "../state.ts";
import { widenRequest } from "../tasks/launches.ts";
import { obstacleAt, requiredHome } from "../tasks/required-homes.ts";
import { isSettling } from "../tasks/restores.ts";

/** The state of a host without instances wakes no service. */
const RECHECK_MS = 1_000;
/** In addition to the grace period: the time in which a host that has returned kills an instance that was given up. */
const KILL_MS = 10_000;
/** After this many failures of a new version, the old one gets its room back. */
const MAX_FAILURES = 3;

/** Call it before the rollout is planned. That creates a waiting instance again if it is dropped here. */
export function reviewHomes(state: State, service: Service): void {
  recordHomes(state, service);
  for (const instance of service.instances.values()) {
    const { phase, record, homeWait } = instance;
    if (phase !== "waiting" || isArriving(instance) || (homeWait === undefined && !service.homes.has(record.index))) continue;
    recheck(state, service);
    const home = requiredHome(state, service, record.index, record.runVersion);
    if (home?.agentId !== homeWait?.home.agentId) forgetInstance(state, instance);
    else if (homeWait !== undefined) followWait(state, instance, homeWait);
  }
}

function followWait(state: State, instance: Instance, wait: NonNullable<Instance["homeWait"]>): void {
  const { service, record, app } = instance;
  if (obstacleAt(state, service, wait.home, record.runVersion) === "lost") {
    wait.notBefore = state.now + KILL_MS + (app.taskKillGracePeriodSeconds ?? 0) * 1_000;
  }
  followLack(state, instance, wait);
  const { runVersion } = currentVersion(service);
  if (record.runVersion !== runVersion || service.inPlaceVersion === runVersion || !needsRoomOfPredecessor(state, instance)) return;
  service.inPlaceVersion = runVersion;
  recordInstanceEvent(state, instance, "restart", `stops before its successor starts, because ${wait.home.host} lacks the room or the port for both`);
}

function followLack(state: State, instance: Instance, wait: NonNullable<Instance["homeWait"]>): void {
  const { request } = instance;
  const wasOverdue = wait.isOverdue === true;
  wait.isOverdue = request?.homeLack?.isOverdue(wait.home) === true;
  if (wait.isOverdue && request!.isWidened !== true) widenRequest(state, instance);
  // This also renews its claim.
  else if (wait.isOverdue !== wasOverdue) state.tracker.revive();
}

/** Whether each index has at most one instance for now, as with volumes. */
export function replacesInPlace(service: Service): boolean {
  if (service.homes.size === 0) return false;
  if (waitsForHome(service)) return true;
  // A released instance may return to the same host.
  const isReleased = service.instances.values().some(({ record }) => service.homes.get(record.index)?.isReleased);
  if (isReleased && needsSoleUse(service)) return true;
  const { runVersion } = currentVersion(service);
  const { proven, indexes } = service.record;
  if (proven[0] === runVersion && service.instances.values().every(({ record }) => record.runVersion === runVersion)) return false;
  if (needsSoleUse(service)) return true;
  const keepsFailing = (index: number): boolean => (service.backoffs.get(backoffKey(index, runVersion))?.failures ?? 0) >= MAX_FAILURES;
  return service.inPlaceVersion === runVersion && !indexes.some(keepsFailing);
}

/** An update does not stop an instance whose successor could not start. */
export function isUpdateHeld(state: State, service: Service, index: number): boolean {
  const { runVersion } = currentVersion(service);
  const home = waitsForHome(service) ? requiredHome(state, service, index, runVersion) : undefined;
  if (home === undefined || obstacleAt(state, service, home, runVersion) === undefined) return false;
  recheck(state, service);
  return true;
}

/** An instance that must stop first keeps serving until its home has the room for a larger successor. `soleUseRule` keeps that one waiting. */
export function awaitsRoom(state: State, old: Instance): boolean {
  const { service, record } = old;
  const { app, runVersion } = currentVersion(service);
  if (!old.isReady || !needsSoleUse(service) || isStateful(app) || app.volumesFrom !== undefined) return false;
  if (requiredHome(state, service, record.index, runVersion)?.agentId !== record.launch!.agentId) return false;
  const successor = successorOf(old);
  return successor?.record.launch === undefined && !fitsInPlace(state, old, app, successor);
}

export function successorOf({ service, record: { index } }: Instance): Instance | undefined {
  const { runVersion } = currentVersion(service);
  return service.instances.values().find(({ record }) => record.index === index && record.runVersion === runVersion);
}

/** After a restore of etcd, only the running tasks show where the data is. */
export function awaitsWriters(state: State, service: Service): boolean {
  if (hostPathsOf(currentVersion(service).app).data.length === 0) return false;
  const orphans = [...(state.orphans.byService.get(service.record.id) ?? [])];
  if (!isSettling(state) && !orphans.some((orphan) => state.orphans.undescribed.has(orphan))) return false;
  recheck(state, service);
  return true;
}

function recheck(state: State, { record }: Service): void {
  state.deadlines.setEarlier(`service:${record.id}`, state.now + RECHECK_MS);
}
