/** Adds and removes services, versions and groups, and keeps the indexes and the usage in step with them. */
import { type App, roleOf } from "../../definitions/app.ts";
import { claimedInstances } from "../../definitions/autoscale.ts";
import { ROOT } from "../../definitions/ids.ts";
import { routesOf } from "../../definitions/routes.ts";
import { changesIsolation } from "../instances/task-isolation.ts";
import { type GroupRecord, keys, type ServiceRecord, type VersionRecord } from "../records.ts";
import { neighborhoodOf } from "../instances/primary.ts";
import { currentVersion, type Service, type State } from "../state.ts";
import { inheritHomes, rememberHomes } from "../instances/home-records.ts";

/** The caller adds its versions, and then calls `countCurrent`. */
export function addService(state: State, record: ServiceRecord): Service {
  const service: Service = {
    record,
    versions: new Map(),
    instances: new Map(),
    ended: new Map(),
    homes: new Map(),
    volumes: new Map(),
    lostVolumes: new Map(),
    backoffs: new Map(),
    placements: new Map(),
    spreads: new Map(),
    healthRestarts: new Map(),
    readyCount: 0,
    lastFailure: undefined,
    failureSeries: new Map(),
    history: { events: [], restarts: 0, restartsByVersion: new Map(), health: "healthy", past: { instances: [] }, pages: [], isChanged: false },
  };
  state.services.set(record.id, service);
  inheritHomes(state, service);
  state.tree.add(record.id);
  state.usage.add(record.owner.principal, { objects: 1 });
  state.owners.add(record.owner, record.id);
  state.dirty.add(service);
  for (const feature of state.features) feature.serviceAdded?.(state, service);
  return service;
}

/** The service must have no instances or volumes left. */
export function deleteService(state: State, service: Service): void {
  const { id, owner, version } = service.record;
  state.events.push({ type: "service", change: "removed", id, owner, version, app: currentVersion(service).app });
  countCurrent(state, service, -1);
  state.services.delete(id);
  for (const feature of state.features) feature.serviceDeleted?.(state, service);
  state.tree.delete(id);
  state.usage.add(owner.principal, { objects: -1 });
  state.owners.delete(owner, id);
  state.deadlines.clear(`service:${id}`);
  state.reviews.clear(id);
  state.dirty.delete(service);
  state.delete(keys.service(id));
  rememberHomes(state, service);
  state.delete(keys.failure(id));
  state.delete(keys.history(id));
  for (const { number } of service.history.pages) state.delete(keys.pastPage(id, number));
  for (const each of service.versions.keys()) deleteVersion(state, service, each);
}

/** Counts or uncounts the instances, role and service ports of the current version. */
export function countCurrent(state: State, service: Service, sign: 1 | -1): void {
  const { app } = currentVersion(service);
  state.usage.add(service.record.owner.principal, { instances: sign * claimedInstances(app), everyHost: app.everyHost ? sign : 0 });
  state.owners.countRole(service.record.owner.principal, roleOf(app), sign);
  for (const { servicePort } of app.ports) state.servicePorts.add(servicePort, sign);
  if (app.primaryCheck !== undefined) state.instances.primaryChecks.add(neighborhoodOf(service), sign);
}

export function addVersion(state: State, service: Service, record: VersionRecord, bytes: number): void {
  const replaced = service.versions.get(record.version)?.bytes ?? 0;
  service.versions.set(record.version, { ...record, bytes });
  state.usage.add(service.record.owner.principal, { bytes: bytes - replaced });
  // A late ingress may still have a route that the current version has dropped.
  service.wasRouted ||= routesOf(record.app).length > 0;
  state.lastVersionAt = Math.max(state.lastVersionAt, Date.parse(record.version));
  if (record.app.volumesFrom === undefined) return;
  state.guests.services.add(record.app.volumesFrom, service);
}

export function storedBytes(app: App): number {
  return new TextEncoder().encode(JSON.stringify(app)).length;
}

/** Deletes old versions, except those that instances run or that a rollback would return to. Scalings displace only scalings. */
export function pruneVersions(state: State, service: Service): void {
  const { versions, record, instances } = service;
  const old = [...versions.keys()].slice(0, -state.settings.keptVersions);
  if (old.length === 0) return;
  const definitions = [...versions.values()].filter(({ isScaling }) => isScaling !== true).slice(-state.settings.keptVersions);
  const running = new Set(instances.values().map((each) => each.record.runVersion));
  const latest = new Map(versions.values().map(({ runVersion, version }) => [runVersion, version]));
  const pinned = new Set([
    ...definitions.map(({ version }) => version),
    ...record.proven,
    record.deployment?.previousVersion,
    record.deployment?.rollbackTo,
    ...running,
    // Without it, old instances would return to groups that they have left.
    ...[...running].flatMap((runVersion) => latest.get(runVersion) ?? []).filter((version) => changesIsolation(service, version)),
  ]);
  const kept = [...versions.values()].filter(({ version }, position) => position >= old.length || pinned.has(version));
  const needed = new Set(kept.flatMap(({ version, runVersion }) => [version, runVersion]));
  for (const version of old) if (!needed.has(version)) deleteVersion(state, service, version);
}

function deleteVersion(state: State, service: Service, version: string): void {
  const { bytes, app } = service.versions.get(version)!;
  state.usage.add(service.record.owner.principal, { bytes: -bytes });
  service.versions.delete(version);
  if (app.volumesFrom !== undefined && service.versions.values().every((other) => other.app.volumesFrom !== app.volumesFrom))
    state.guests.services.delete(app.volumesFrom, service);
  service.placements.delete(version);
  service.spreads.delete(version);
  state.delete(keys.version(service.record.id, version));
}

export function setGroup(state: State, id: string, record: GroupRecord | undefined): void {
  const old = state.groups.get(id);
  if (old !== undefined) {
    state.groups.delete(id);
    state.tree.delete(id);
    state.usage.add(old.owner.principal, { objects: -1, bytes: -groupBytes(old) });
  }
  if (record !== undefined) {
    state.groups.set(id, record);
    state.tree.add(id);
    state.usage.add(record.owner.principal, { objects: 1, bytes: groupBytes(record) });
  }
  if (id === ROOT || old?.owner.principal === record?.owner.principal) return;
  for (const each of state.tree.subtree(id)) {
    if (state.services.has(each)) for (const feature of state.features) feature.ownersChanged?.(state, each);
  }
}

export function groupBytes({ dependencies }: Pick<GroupRecord, "dependencies">): number {
  return dependencies.join().length;
}
