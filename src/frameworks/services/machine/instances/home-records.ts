/** Stores the home of each index. The records outlast scaling and the removal of their service, as the data does. */
import { FACT_LIMITS } from "../../../../core/model/images/image-facts.ts";
import { sameContent } from "../../../../util/base/same-content.ts";
import type { App } from "../../definitions/app.ts";
import { hostPathsOf, withoutDisposable } from "../../definitions/host-paths.ts";
import { recordEvent } from "../history/history.ts";
import { type HomeRecord, keys, type Location } from "../records.ts";
import { firstIndexOf, tyingPaths, waitsForHome } from "../rules/homes.ts";
import { currentVersion, type Service, type State } from "../state.ts";
import { staysEnded } from "./ended.ts";
import type { Instance } from "./instance-state.ts";
import { isOutOfContact, isStaying } from "./lifecycle.ts";
import type { DescribedOrphan } from "./orphan-state.ts";
import { ownedOrphans } from "./orphan-traffic.ts";

/** For the removed services of one owner. */
export const MAX_REMEMBERED_HOMES = 500;

/** A task that has had the host paths of `app`. */
interface Writer extends Pick<Location, "agentId" | "host"> {
  readonly index: number;
  readonly app: App;
  readonly reported?: HomeRecord["paths"] | undefined;
}

/** The first start makes a host the home. A replacement must be ready, so that a host on which it cannot work does not keep it. */
export function recordHome(state: State, instance: Instance): void {
  const { service, app, record } = instance;
  const { index, launch, startedAt, image } = record;
  if (launch === undefined || hostPathsOf(app).writable.length === 0 || record.stopReason === "reserving") return;
  const mayHaveStarted = isOutOfContact(instance) && waitsForHome(service);
  if (startedAt === undefined && !mayHaveStarted) return;
  const home = service.homes.get(index);
  if (home === undefined || determinesHome(state, instance, home)) setHome(state, service, { ...launch, index, app, reported: image?.hostPaths });
}

function determinesHome(state: State, instance: Instance, home: HomeRecord): boolean {
  if (!isStaying(instance)) return false;
  if (home.isReleased === true) return true;
  const { agentId, stagedAt } = instance.record.launch!;
  const others = instancesAt(state, home).filter((other) => other !== instance && isStaying(other));
  if (agentId === home.agentId) return others.every(({ record }) => record.launch!.stagedAt < stagedAt);
  return instance.isReady && others.length === 0;
}

/** Call it before an update stops an instance. From then on, only the record shows that the successor belongs on that home. */
export function keepHomeForUpdate(state: State, stopped: Instance): void {
  const { service, record } = stopped;
  const home = service.homes.get(record.index);
  if (home === undefined || home.agentId !== record.launch?.agentId || home.awaitsUpdate === true) return;
  if (!instancesAt(state, home).some((other) => other !== stopped && works(other))) saveHome(state, service, { ...home, awaitsUpdate: true });
}

/**
 * An update is over when an instance of its index works, or has exited for good. A start is not enough, because the earlier version may have
 * to return. An index that returns after scaling or a removal does not continue its update.
 */
export function endUpdatesAtHomes(state: State, service: Service): void {
  const awaiting = [...service.homes.values().filter(({ awaitsUpdate }) => awaitsUpdate)];
  if (awaiting.length === 0) return;
  const unserved = new Set(service.record.indexes);
  for (const instance of service.instances.values()) if (works(instance)) unserved.delete(instance.record.index);
  for (const home of awaiting) {
    if (!unserved.has(home.index) || staysEnded(service, home.index)) saveHome(state, service, { ...home, awaitsUpdate: undefined });
  }
}

function works(instance: Instance): boolean {
  return isStaying(instance) && instance.isAvailable;
}

/** The launched instances of the home's index on its agent. */
export function instancesAt(state: State, { serviceId, index, agentId }: HomeRecord): Instance[] {
  return [...state.instances.byAgent.get(agentId)].filter(({ record }) => record.index === index && record.serviceId === serviceId);
}

/** The instances that a release has yet to stop, and whose host has gone out of contact since. Only another release gives them up. */
export function strandedAt(state: State, home: HomeRecord): Instance[] {
  if (home.isReleased !== true) return [];
  return instancesAt(state, home).filter((instance) => instance.record.stopReason !== undefined && isOutOfContact(instance));
}

/** Whether an instance of the home's index is there, or one that a restored store lacks. */
export function isHomeInUse(state: State, home: HomeRecord): boolean {
  return instancesAt(state, home).length > 0 || orphansAt(state, home).length > 0;
}

export function orphansAt(state: State, { serviceId, owner, agentId, index }: HomeRecord): DescribedOrphan[] {
  return ownedOrphans(state, serviceId, owner).filter(({ record: { launch } }) => launch.agentId === agentId && launch.index === index);
}

/** Besides instances, the first release step writes to the paths, and so does an instance that a restored store lacks. */
export function recordHomes(state: State, service: Service): void {
  for (const instance of service.instances.values()) recordHome(state, instance);
  const { id, owner, step } = service.record;
  const { app, runVersion } = currentVersion(service);
  if (hostPathsOf(app).writable.length === 0) return;
  const orphans = ownedOrphans(state, id, owner.principal).filter(({ record }) => record.isStopping !== true);
  for (const orphan of new Map(orphans.map((each) => [each.record.launch.index, each])).values()) {
    const { index, agentId, host } = orphan.record.launch;
    const isTaken = service.instances.values().some(({ record }) => record.index === index && record.launch !== undefined);
    const [home, hostname] = [service.homes.get(index), state.roster.get(agentId)?.hostname ?? orphan.hostname];
    if (isTaken) continue;
    // An orphan's record has only its agent's address, which stands in for the name until that is known.
    if (home?.agentId !== agentId) setHome(state, service, { index, agentId, host: hostname ?? host, app });
    else if (hostname !== undefined && hostname !== home.host) saveHome(state, service, { ...home, host: hostname });
  }
  if (service.homes.size === 0 && step?.state === "succeeded" && step.runVersion === runVersion) {
    setHome(state, service, { index: firstIndexOf(service), agentId: step.agentId!, host: step.host!, app });
  }
}

export function setHome(state: State, service: Service, { index, agentId, host, app, reported }: Writer): void {
  const { id: serviceId, owner } = service.record;
  const old = service.homes.get(index);
  const paths = reported ?? assumedPaths(app, old);
  const home: HomeRecord =
    old?.agentId === agentId
      ? { ...old, host, paths, isReleased: undefined }
      : { serviceId, owner: owner.principal, index, agentId, host, paths, since: state.now, left: old && leave(state, service, old, host) };
  if (!sameContent(home, old)) saveHome(state, service, home);
}

/** Without a report, each path is taken to be local. A container without an image has no `VOLUME`. */
function assumedPaths(app: App, old: HomeRecord | undefined): HomeRecord["paths"] {
  const isVolume = app.container?.docker === undefined ? false : undefined;
  const paths = hostPathsOf(app).data.slice(0, FACT_LIMITS.directories);
  return paths.map((path) => old?.paths.find((known) => known.path === path) ?? { path, isVolume });
}

function leave(state: State, service: Service, old: HomeRecord, newHost: string): HomeRecord["left"] {
  const { app } = currentVersion(service);
  const written = old.paths.length > 0 ? old.paths.map(({ path }) => path) : tyingPaths(old, app, app.hostPathPolicy);
  const all = app.hostPathPolicy === "auto" ? withoutDisposable(written, app) : written;
  if (all.length === 0) return undefined;
  const left = {
    host: old.host,
    paths: all.slice(0, FACT_LIMITS.directories),
    isIntended: old.isReleased === true || app.hostPathPolicy === "replace",
  };
  recordEvent(state, service, { kind: "move", message: describeLeft(left, newHost), indexes: [old.index] });
  return left;
}

export function describeLeft({ host, paths }: NonNullable<HomeRecord["left"]>, newHost: string): string {
  return `${paths.join(", ")} stayed behind on ${host}, and the instance continues on ${newHost} without those files`;
}

export function saveHome(state: State, service: Service, home: HomeRecord): void {
  service.homes.set(home.index, home);
  state.put(home.owner, keys.home(home), home);
  state.dirty.add(service);
}

/** Returns the record's owner. */
export function loadHome(state: State, home: HomeRecord): string {
  const service = state.services.get(home.serviceId);
  if (service?.record.owner.principal === home.owner) service.homes.set(home.index, home);
  else state.instances.rememberedHomes.add(home.owner, home);
  return home.owner;
}

/** Call it for a new service. It continues with the homes that its id had under the same owner. */
export function inheritHomes({ instances: { rememberedHomes } }: State, { record, homes }: Service): void {
  for (const home of rememberedHomes.get(record.owner.principal)) {
    if (home.serviceId !== record.id) continue;
    rememberedHomes.delete(home.owner, home);
    homes.set(home.index, home);
  }
}

/** Call it when a service is deleted. Beyond the limit, the oldest records are dropped, those with a directory at a `VOLUME` last. */
export function rememberHomes(state: State, { record, homes }: Service): void {
  if (homes.size === 0) return;
  const { rememberedHomes } = state.instances;
  for (const home of homes.values()) rememberedHomes.add(home.owner, home);
  const rank = ({ paths }: HomeRecord): number => Number(paths.some(({ isVolume }) => isVolume));
  const ordered = [...rememberedHomes.get(record.owner.principal)].sort((a, b) => rank(b) - rank(a) || b.since - a.since);
  for (const home of ordered.slice(MAX_REMEMBERED_HOMES)) {
    rememberedHomes.delete(home.owner, home);
    state.delete(keys.home(home));
  }
}
