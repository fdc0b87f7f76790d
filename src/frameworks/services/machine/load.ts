/** Rebuilds the state from the stored records. The store may hold only a prefix of the last change, so leftovers are deleted. */
import { MesarchError } from "../../../sdk/index.ts";
import type { Failure } from "../views.ts";
import { addService, addVersion, countCurrent, setGroup, storedBytes } from "./changes/catalog.ts";
import { loadReceipt } from "./changes/repeats.ts";
import { loadSecretHistory, type SecretHistory } from "./secrets/secret-history.ts";
import { rememberSecret } from "./secrets/secrets.ts";
import { adoptHomes, completeRules, originOf, readHistory, readService, readVersion, withOriginalRoutes } from "./older-records.ts";
import type { StoredVersion } from "./versions/stored-versions.ts";
import { finishLoadingSets } from "./volumes/load-sets.ts";
import { rememberSlot } from "./every-host/slots.ts";
import type { Feature, Loader } from "./feature.ts";
import { newDrain } from "./instances/drains.ts";
import { loadEnded } from "./instances/ended.ts";
import { addInstance, reviewInstance } from "./instances/instances.ts";
import { loadOrphan, noteSurvivor } from "./instances/orphans.ts";
import { parseTaskId, predatesRestore } from "./instances/task-ids.ts";
import { resumeMove } from "./placement/moves.ts";
import {
  type EndedRecord,
  type GroupRecord,
  type HistoryRecord,
  type HomeRecord,
  type HostRecord,
  type InstanceRecord,
  type OrphanRecord,
  parseRecord,
  type RemovalRecord,
  type RestoreRecord,
  type ServiceRecord,
  type SilenceRecord,
  type VolumeRecord,
} from "./records.ts";
import { awaitDependencies, joinDeployment } from "./rollout/deployments.ts";
import { adoptStep } from "./rollout/release-steps.ts";
import { loadRestore } from "./tasks/restores.ts";
import { isDeploying, type State } from "./state.ts";
import { loadPage, type PastPage } from "./history/past-instances.ts";
import { loadLoss } from "./volumes/losses.ts";
import { addRemoval, deleteRemoval, resumeRetention, transferVolumes } from "./volumes/removals.ts";
import { resumeSwitch } from "./volumes/set-aside.ts";
import { loadVolume } from "./volumes/volumes.ts";
import { parseTimedRecord } from "./past-times.ts";
import { loadHome } from "./instances/home-records.ts";

const loaders: Readonly<Record<string, Loader>> = {
  "group/": (state, value) => {
    const record = parseRecord<GroupRecord>(value);
    setGroup(state, record.id, record);
    return record.owner.principal;
  },
  "secret/": (state, value, key) => {
    const [, principal = "", ...name] = key.split("/");
    rememberSecret(state, decodeURIComponent(principal), name.join("/"), new Uint8Array(value));
    return decodeURIComponent(principal);
  },
  "receipt/": loadReceipt,
  "changed/": (state, value) => loadSecretHistory(state, parseRecord<SecretHistory>(value)),
  "service/": (state, value) => {
    const record = readService(parseTimedRecord<ServiceRecord>(state, value));
    joinDeployment(state, addService(state, record));
    return record.owner.principal;
  },
  "version/": (state, value) => {
    const stored = parseRecord<StoredVersion>(value);
    const service = state.services.get(stored.app.id);
    const record = readVersion(stored, service);
    if (service === undefined || record.version > service.record.version) return undefined;
    addVersion(state, service, record, storedBytes(record.app));
    if (record.version === service.record.version) {
      countCurrent(state, service, 1);
      for (const feature of state.features) feature.serviceChanged?.(state, service);
    }
    return service.record.owner.principal;
  },
  "failure/": (state, value, key) => {
    const service = state.services.get(key.slice(key.indexOf("/")));
    if (service !== undefined) service.lastFailure = parseTimedRecord<Failure>(state, value);
    return service?.record.owner.principal;
  },
  "history/": (state, value, key) => {
    const service = state.services.get(key.slice(key.indexOf("/")));
    const history = service && readHistory(service, parseRecord<HistoryRecord>(value));
    if (service === undefined || history === undefined) return undefined;
    service.history = history;
    return service.record.owner.principal;
  },
  "past/": (state, value) => loadPage(state, parseRecord<PastPage>(value)),
  "home/": (state, value) => loadHome(state, parseTimedRecord<HomeRecord>(state, value)),
  "host/": (state, value) => {
    const { serviceId, ...slot } = parseRecord<HostRecord>(value);
    const service = state.services.get(serviceId);
    if (service !== undefined) rememberSlot(state, state.roster.coverageOf(service), slot);
    return service?.record.owner.principal;
  },
  "silent/": (state, value) => {
    const record = parseRecord<SilenceRecord>(value);
    if (record.state !== undefined) state.instances.silentHosts.adopt(record.agentId, record.state);
    if (record.diskFailure !== undefined) state.instances.silentHosts.adoptDiskFailure(record.agentId, record.diskFailure);
    state.instances.storedHosts.set(record.agentId, JSON.stringify(record));
    return "";
  },
  "instance/": (state, value) => {
    const record = parseTimedRecord<InstanceRecord>(state, value);
    const service = state.services.get(record.serviceId);
    if (service?.versions.has(record.runVersion) !== true) return undefined;
    const instance = addInstance(state, service, record);
    state.instances.unconfirmed.add(instance);
    state.lastSecretAt = Math.max(state.lastSecretAt, record.secretsAsOf ?? 0);
    if (predatesRestore(state, parseTaskId(record.taskId).uuid)) noteSurvivor(state, record.serviceId);
    const { taskId, launch, startedAt, stopReason, isDisplaced } = record;
    state.tracker.adopt(taskId, { taskId, agentId: launch!.agentId, origin: originOf(state, record), hasStarted: startedAt !== undefined });
    if (isDisplaced === true) state.placement.vacatedAgents.add(launch!.agentId);
    if (stopReason === "lent") state.instances.oneOffs.set(taskId, { service });
    else if (stopReason !== undefined) instance.killAt = state.now + state.settings.deregistrationMs;
    reviewInstance(state, instance);
    if (stopReason !== undefined && stopReason !== "lent") instance.drain = newDrain(state, record);
    return service.record.owner.principal;
  },
  "ended/": (state, value) => {
    const record = parseRecord<EndedRecord>(value);
    const service = state.services.get(record.serviceId);
    return service !== undefined && loadEnded(service, record) ? service.record.owner.principal : undefined;
  },
  "orphan/": (state, value) => {
    loadOrphan(state, parseRecord<OrphanRecord>(value));
    return "";
  },
  "restore/": (state, value) => (loadRestore(state, parseRecord<RestoreRecord>(value)) ? "" : undefined),
  "removed/": (state, value) => {
    const record = parseRecord<RemovalRecord>(value);
    return addRemoval(state, { ...record, app: withOriginalRoutes(record.app) }).record.owner.principal;
  },
  "volume/": (state, value) => {
    const record = parseTimedRecord<VolumeRecord>(state, value);
    return loadVolume(state, record) ? record.owner : undefined;
  },
  "lost/": (state, value) => {
    const record = parseRecord<VolumeRecord>(value);
    return loadLoss(state, record) ? record.owner : undefined;
  },
};

/** By prefix. Load the entries in this order, and those of one prefix in the order of their keys. */
export function loadersOf(features: readonly Feature[]): ReadonlyMap<string, Loader> {
  return new Map([loaders, ...features.map((feature) => feature.loaders ?? {})].flatMap((table) => Object.entries(table)));
}

export function loadEntry(state: State, loader: Loader, key: string, value: Uint8Array): void {
  try {
    const principal = loader(state, value, key);
    if (principal === undefined) state.delete(key);
    else state.usage.setRecord(principal, key, value.length);
  } catch (cause) {
    throw new MesarchError("internal", `the stored record ${key} cannot be read`, {
      cause,
      remedy: "Run the newest version of the services framework.",
    });
  }
}

/** Drops the deployments whose services are all done, and finishes the changes that were stored in part. */
export function finishLoading(state: State): void {
  for (const { record } of state.volumes.removals.values()) resumeRetention(state, record);
  for (const feature of state.features) feature.finishLoading?.(state);
  finishLoadingSets(state);
  for (const { id, pending } of state.rollouts.deployments.values()) if (pending === 0) state.rollouts.deployments.delete(id);
  for (const service of state.services.values()) {
    if (isDeploying(service)) completeRules(service);
    awaitDependencies(state, service);
    adoptStep(state, service);
    adoptHomes(state, service);
    resumeMove(state, service);
    transferVolumes(state, service);
  }
  for (const removal of state.volumes.removals.values()) resumeSwitch(state, removal);
  for (const removal of state.volumes.removals.values()) if (removal.volumes.size + removal.lostVolumes.size === 0) deleteRemoval(state, removal);
}
