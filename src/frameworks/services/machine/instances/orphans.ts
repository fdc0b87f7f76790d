/**
 * Handles live tasks that have no record. One that this store launched was given up deliberately, and is killed. Any other lost its
 * record when etcd was restored or lost. It may be serving users, so it runs until its service exists and has replaced it.
 */
import { isStateful } from "../../definitions/app.ts";
import { currentVersion, runsOnEveryHost, type Service, type State } from "../state.ts";
import { parseTaskId, predatesRestore } from "./task-ids.ts";

/** The replacements may need the orphans' ports or resources, so the wait for them is limited. */
const REPLACEMENT_MS = 60_000;

export function addOrphan(state: State, taskId: string): void {
  if (state.tracker.get(taskId) !== undefined) return;
  state.tracker.adopt(taskId, { taskId });
  const { serviceId, uuid } = parseTaskId(taskId);
  if (!predatesRestore(state, uuid)) return state.tracker.remove(taskId);
  state.instances.orphans.add(serviceId, taskId);
  const service = state.services.get(serviceId);
  if (service === undefined) state.abandoned.push(taskId);
  else state.dirty.add(service);
}

export function forgetOrphan(state: State, taskId: string): void {
  state.instances.orphans.delete(parseTaskId(taskId).serviceId, taskId);
}

/** Kills the service's orphans when each of its indexes is ready. Those that hold its volumes or its place on a host go first. */
export function replaceOrphans(state: State, service: Service): void {
  const { id, indexes } = service.record;
  if (state.instances.orphans.get(id).size === 0) return;
  const ready = new Set(service.instances.values().flatMap(({ isReady, record }) => (isReady ? [record.index] : [])));
  if (isStateful(currentVersion(service).app) || runsOnEveryHost(service) || indexes.every((index) => ready.has(index))) killOrphans(state, id);
  else state.deadlines.setEarlier(`orphans:${id}`, state.now + REPLACEMENT_MS);
}

export function killOrphans(state: State, serviceId: string): void {
  state.deadlines.clear(`orphans:${serviceId}`);
  for (const taskId of state.instances.orphans.get(serviceId)) {
    state.instances.orphans.delete(serviceId, taskId);
    state.tracker.remove(taskId);
  }
}
