/**
 * Remembers the instances that have exited with 0 under `restartPolicy: "on-failure"`. A rollout treats such a record like an available
 * instance of its version: the record keeps its place empty, and is dropped when that instance would be stopped.
 */
import { TaskState, type TaskStatus } from "../../../../sdk/index.ts";
import { limits } from "../../definitions/limits.ts";
import type { InstanceView } from "../../views.ts";
import { guestsOf, holderOf } from "../volumes/guests/holders.ts";
import { type EndedRecord, keys } from "../records.ts";
import { noteWorkingVersion } from "../rules/canary.ts";
import { backoffKey, currentVersion, isDeploying, runsOnEveryHost, type Service, type State } from "../state.ts";
import { recordInstanceEvent, restartsOf } from "../history/history.ts";
import type { Instance } from "./instance-state.ts";
import { holdsIndex, isStaying } from "./lifecycle.ts";

/** Call it before the instance is forgotten. Returns false unless it has exited with 0 by itself, and the policy accepts that. */
export function acceptExit(state: State, instance: Instance, status: TaskStatus | undefined): boolean {
  const { service, record, app } = instance;
  const { taskId, serviceId, index, version, runVersion, launch, startedAt, stopReason } = record;
  const current = currentVersion(service);
  if (!mayStayEnded(state, service) || launch === undefined) return false;
  const place = app.everyHost === true ? launch.agentId : String(index);
  const earlier = service.ended.get(place);
  // An earlier term stored the end, but did not delete the instance.
  if (earlier?.taskId === taskId) return true;
  if (status?.state !== TaskState.TASK_FINISHED || stopReason !== undefined || failsUpdate(instance)) return false;
  recordInstanceEvent(state, instance, "end", "exited with status 0");
  if (earlier?.runVersion === current.runVersion || hasSuccessor(instance)) return true;
  const { agentId, host } = launch;
  const volumeToken = service.volumes.get(index)?.token;
  const ended = { serviceId, place, index, taskId, version, runVersion, agentId, host, startedAt: startedAt ?? state.now, volumeToken };
  service.ended.set(place, ended);
  state.put(service.record.owner.principal, keys.ended(serviceId, place), ended satisfies EndedRecord);
  service.backoffs.delete(backoffKey(index, runVersion));
  service.healthRestarts.delete(index);
  if (runVersion !== current.runVersion) return true;
  service.failureSeries.delete(index);
  noteWorkingVersion(state, service);
  return true;
}

/** A new version that should serve routes has failed if it exits before it has worked. Otherwise it would replace the version that serves. */
function failsUpdate({ service, record }: Instance): boolean {
  const { app, runVersion } = currentVersion(service);
  const { proven } = service.record;
  const servesRoutes = (app.routes ?? app.labelRoutes ?? []).some(({ redirect }) => redirect === undefined);
  return servesRoutes && record.runVersion === runVersion && proven.length > 0 && !proven.includes(runVersion);
}

/** Guests run only while their holder does. */
function mayStayEnded(state: State, service: Service): boolean {
  const { id, owner } = service.record;
  return currentVersion(service).app.restartPolicy !== undefined && guestsOf(state, id, owner.principal).length === 0;
}

/** Whether its replacement has been launched already. That is not interrupted, and its own exit then decides. A leaving instance replaces none. */
export function hasSuccessor(instance: Instance): boolean {
  const { index, runVersion } = instance.record;
  const isSuccessor = (other: Instance): boolean =>
    other !== instance && other.record.index === index && other.record.runVersion === runVersion && holdsIndex(other) && isStaying(other);
  return instance.app.everyHost !== true && instance.service.instances.values().some(isSuccessor);
}

/** Returns false if the record is of an earlier service with the same id, which an older release has removed. */
export function loadEnded(service: Service, record: EndedRecord): boolean {
  if (record.runVersion < (service.record.createdAt ?? "")) return false;
  service.ended.set(record.place, record);
  return true;
}

export function dropEnded(state: State, service: Service, { serviceId, place }: EndedRecord): void {
  service.ended.delete(place);
  state.delete(keys.ended(serviceId, place));
  state.dirty.add(service);
}

/** Drops the records that no longer apply. */
export function reviewEnded(state: State, service: Service): void {
  const { app } = currentVersion(service);
  const holder = holderOf(state, app, service.record.owner.principal);
  if (holder !== undefined && holder.ended.size > 0 && !mayStayEnded(state, holder)) state.dirty.add(holder);
  if (service.ended.size === 0) return;
  const isWanted = mayStayEnded(state, service) && service.record.deployment?.action !== "stop" && app.instances > 0;
  const slots = state.roster.coverages.get(service)?.slots;
  for (const record of service.ended.values()) {
    const isOfHost = record.place === record.agentId;
    // A host that has left may return, so its record stays until there are too many.
    const isSurplus = isOfHost && service.ended.size > limits.hosts && slots?.has(record.agentId) === false;
    if (!isWanted || isOfHost !== runsOnEveryHost(service) || isSurplus || hasOtherData(service, record)) dropEnded(state, service, record);
  }
}

/** A wipe, an import, a move and a recovery are completed by an instance that starts on the volumes. */
function hasOtherData({ volumes }: Service, { index, volumeToken }: EndedRecord): boolean {
  const volume = volumes.get(index);
  return volume?.token !== volumeToken || volume?.isImporting === true || volume?.set?.from !== undefined;
}

/** The records of the current version. With `everyHost`, some may be of hosts that have left. */
export function endedAtCurrent(service: Service): EndedRecord[] {
  return [...service.ended.values()].filter(({ runVersion }) => runVersion === currentVersion(service).runVersion);
}

/** For a service with a fixed number of instances. */
export function staysEnded({ ended }: Service, index: number): boolean {
  return ended.has(String(index));
}

/** The ended instances of the wanted indexes. During a rollout, those of other versions are left out, because they will run again. */
export function endedViews(state: State, service: Service): InstanceView[] {
  if (service.ended.size === 0) return [];
  const wanted = new Set(service.record.indexes);
  const slots = state.roster.coverages.get(service)?.slots;
  return (isDeploying(service) ? endedAtCurrent(service) : [...service.ended.values()]).flatMap((record) => {
    const { taskId, serviceId, version, runVersion, agentId, host, startedAt } = record;
    const index = record.place === agentId ? slots?.get(agentId)?.index : record.index;
    if (index === undefined || !wanted.has(index)) return [];
    return {
      ...{ taskId, serviceId, index, version, runVersion, agentId, host, startedAt },
      phase: "ended",
      state: "TASK_FINISHED",
      message: "exited with status 0",
      restarts: restartsOf(service, runVersion, index),
      isReady: false,
      ...{ addresses: [], ports: [], volumes: [], hostAddress: undefined, stagedAt: undefined, healthy: undefined, stopReason: undefined },
    };
  });
}
