/** Rebuilds the state from the stored records. The store may hold only a prefix of the last change, so leftovers are deleted. */
import { type LaunchOrigin, MesarchError } from "../../../sdk/index.ts";
import { earliestOrigin } from "../../common/tracking.ts";
import { routesOf } from "../definitions/routes.ts";
import type { Failure } from "../views.ts";
import type { BackupRecord } from "./backups/backup-state.ts";
import { loadBackups } from "./backups/backup-tasks.ts";
import { addService, addVersion, countCurrent, setGroup, storedBytes } from "./changes/catalog.ts";
import { loadSecretHistory, type SecretHistory } from "./changes/secret-history.ts";
import { rememberSecret } from "./changes/secrets.ts";
import { readVersion, type StoredVersion } from "./changes/stored-versions.ts";
import { finishLoadingSets } from "./copies/loading.ts";
import { rememberSlot } from "./every-host/slots.ts";
import { loadEnded } from "./instances/ended.ts";
import { addInstance, reviewInstance } from "./instances/instances.ts";
import { loadOrphan } from "./instances/orphans.ts";
import { parseTaskId, predatesRestore } from "./instances/task-ids.ts";
import { type JoinedRecord, loadJoined } from "./network/joined-groups.ts";
import { resumeMove } from "./placement/moves.ts";
import type {
  AcmeRecord,
  CertificateRecord,
  OrderBudgetRecord,
  StandbyRecord,
  EndedRecord,
  GrantRecord,
  GroupRecord,
  HistoryRecord,
  HostRecord,
  IngressesRecord,
  InstanceRecord,
  OrphanRecord,
  RemovalRecord,
  RestoreRecord,
  ServiceRecord,
  SilenceRecord,
  VolumeRecord,
} from "./records.ts";
import { awaitDependencies, joinDeployment } from "./rollout/deployments.ts";
import { adoptStep } from "./rollout/release-steps.ts";
import { indexesRunning } from "./rollout/rollout-rules.ts";
import { rememberCertificate } from "./routing/acme-orders.ts";
import { rememberStandby } from "./routing/standbys.ts";
import { indexRoutes, noteSurvivor } from "./routing/claims.ts";
import { beginDrain } from "./routing/drains.ts";
import { loadIngresses } from "./routing/known-ingresses.ts";
import { loadRestore } from "./routing/restores.ts";
import { withOriginalRoutes } from "./routing/stored-routes.ts";
import { readdressDisplaced } from "./stable/addresses.ts";
import { expectFollower } from "./stable/followers.ts";
import { isDeploying, type Service, type State } from "./state.ts";
import { loadHistory } from "./views/history.ts";
import { loadPage, type PastPage } from "./views/past-instances.ts";
import { loadLoss } from "./volumes/losses.ts";
import { addRemoval, purgeRemoval, transferVolumes } from "./volumes/removals.ts";
import { resumeSwitch } from "./volumes/set-aside.ts";
import { loadVolume } from "./volumes/volumes.ts";

const utf8 = new TextDecoder();

/** The principal that owns a record, or undefined if the record belongs to nothing. */
type Loaded = string | undefined;

const loaders = {
  "group/": (state, value): Loaded => {
    const record = parse<GroupRecord>(value);
    setGroup(state, record.id, record);
    return record.owner.principal;
  },
  "secret/": (state, value, key): Loaded => {
    const [, principal = "", ...name] = key.split("/");
    rememberSecret(state, decodeURIComponent(principal), name.join("/"), new Uint8Array(value));
    return decodeURIComponent(principal);
  },
  "changed/": (state, value): Loaded => loadSecretHistory(state, parse<SecretHistory>(value)),
  "service/": (state, value): Loaded => {
    const record = parse<ServiceRecord>(value);
    joinDeployment(state, addService(state, record));
    return record.owner.principal;
  },
  "version/": (state, value): Loaded => {
    const stored = parse<StoredVersion>(value);
    const service = state.services.get(stored.app.id);
    const record = readVersion(stored, service);
    if (service === undefined || record.version > service.record.version) return undefined;
    addVersion(state, service, record, storedBytes(record.app));
    // A late ingress may still have a route that the current version has dropped.
    service.wasRouted ||= routesOf(record.app).length > 0;
    state.routing.known.hadRoutes ||= service.wasRouted;
    if (record.version === service.record.version) {
      countCurrent(state, service, 1);
      indexRoutes(state, service);
    }
    return service.record.owner.principal;
  },
  "failure/": (state, value, key): Loaded => {
    const service = state.services.get(key.slice(key.indexOf("/")));
    if (service !== undefined) service.lastFailure = parse<Failure>(value);
    return service?.record.owner.principal;
  },
  "history/": (state, value, key): Loaded => {
    const service = state.services.get(key.slice(key.indexOf("/")));
    return service !== undefined && loadHistory(service, parse<HistoryRecord>(value)) ? service.record.owner.principal : undefined;
  },
  "past/": (state, value): Loaded => loadPage(state, parse<PastPage>(value)),
  "host/": (state, value): Loaded => {
    const { serviceId, ...slot } = parse<HostRecord>(value);
    const service = state.services.get(serviceId);
    if (service !== undefined) rememberSlot(state, state.roster.coverageOf(service), slot);
    return service?.record.owner.principal;
  },
  "silent/": (state, value): Loaded => {
    const record = parse<SilenceRecord>(value);
    state.instances.silentHosts.adopt(record.agentId, record.state);
    state.instances.storedHosts.add(record.agentId);
    return "";
  },
  "instance/": (state, value): Loaded => {
    const record = parse<InstanceRecord>(value);
    const service = state.services.get(record.serviceId);
    if (service?.versions.has(record.runVersion) !== true) return undefined;
    const instance = addInstance(state, service, record);
    state.instances.unconfirmed.add(instance);
    expectFollower(state, instance);
    if (predatesRestore(state, parseTaskId(record.taskId).uuid)) noteSurvivor(state, record.serviceId);
    const { taskId, launch, startedAt, stopReason, isDisplaced } = record;
    state.tracker.adopt(taskId, { taskId, agentId: launch!.agentId, origin: originOf(state, record), hasStarted: startedAt !== undefined });
    if (isDisplaced === true) state.placement.vacatedAgents.add(launch!.agentId);
    if (stopReason !== undefined) instance.killAt = state.now + state.settings.deregistrationMs;
    reviewInstance(state, instance);
    if (stopReason !== undefined) beginDrain(state, instance);
    return service.record.owner.principal;
  },
  "ended/": (state, value): Loaded => {
    const record = parse<EndedRecord>(value);
    const service = state.services.get(record.serviceId);
    return service !== undefined && loadEnded(service, record) ? service.record.owner.principal : undefined;
  },
  "orphan/": (state, value): Loaded => {
    loadOrphan(state, parse<OrphanRecord>(value));
    return "";
  },
  "restore/": (state, value): Loaded => (loadRestore(state, parse<RestoreRecord>(value)) ? "" : undefined),
  "ingresses/": (state, value): Loaded => {
    loadIngresses(state, parse<IngressesRecord>(value), value.length);
    return "";
  },
  "removed/": (state, value): Loaded => {
    const record = parse<RemovalRecord>(value);
    return addRemoval(state, { ...record, app: withOriginalRoutes(record.app) }).record.owner.principal;
  },
  "volume/": (state, value): Loaded => {
    const record = parse<VolumeRecord>(value);
    return loadVolume(state, record) ? record.owner : undefined;
  },
  "lost/": (state, value): Loaded => {
    const record = parse<VolumeRecord>(value);
    return loadLoss(state, record) ? record.owner : undefined;
  },
  "backup/": (state, value): Loaded => loadBackups(state, parse<BackupRecord>(value)),
  "joined/": (state, value): Loaded => loadJoined(state, parse<JoinedRecord>(value)),
  "grant/": (state, value): Loaded => {
    const record = parse<GrantRecord>(value);
    state.routing.grants.set(record.target, record);
    return "";
  },
  "acme/": (state, value): Loaded => {
    state.routing.acme = parse<AcmeRecord>(value);
    return "";
  },
  "certificate/": (state, value): Loaded => {
    rememberCertificate(state, parse<CertificateRecord>(value));
    return "";
  },
  "standby/": (state, value): Loaded => {
    const record = parse<StandbyRecord>(value);
    rememberStandby(state, record);
    return record.principal;
  },
  "orders/": (state, value): Loaded => {
    const record = parse<OrderBudgetRecord>(value);
    state.routing.orderBudgets.set(record.principal, record);
    return "";
  },
} satisfies Record<string, (state: State, value: Uint8Array, key: string) => Loaded>;

/** Load the entries with these prefixes in this order, and those of one prefix in the order of their keys. */
export const LOAD_ORDER: readonly string[] = Object.keys(loaders);

export function loadEntry(state: State, key: string, value: Uint8Array): void {
  const prefix = key.slice(0, key.indexOf("/") + 1) as keyof typeof loaders;
  try {
    const principal = loaders[prefix](state, value, key);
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
  finishLoadingSets(state);
  readdressDisplaced(state);
  for (const { id, pending } of state.rollouts.deployments.values()) if (pending === 0) state.rollouts.deployments.delete(id);
  for (const service of state.services.values()) {
    if (isDeploying(service)) completeRules(service);
    awaitDependencies(state, service);
    adoptStep(state, service);
    resumeMove(state, service);
    transferVolumes(state, service);
  }
  for (const removal of state.volumes.removals.values()) resumeSwitch(state, removal);
  for (const removal of state.volumes.removals.values()) if (removal.volumes.size + removal.lostVolumes.size === 0) purgeRemoval(state, removal);
}

/** Release 0.2.0 did not record which instances ran when a rollout began. */
function completeRules(service: Service): void {
  const { deployment, proven } = service.record;
  if (deployment?.action !== "restart" || deployment.fallbackIndexes !== undefined) return;
  service.record = { ...service.record, deployment: { ...deployment, fallbackIndexes: indexesRunning(service, proven[0]), minReadyMs: 0 } };
}

function originOf(state: State, { taskId, origin }: InstanceRecord): LaunchOrigin | undefined {
  const { term } = state.settings;
  if (origin !== undefined || term === undefined) return origin;
  return predatesRestore(state, parseTaskId(taskId).uuid) ? undefined : earliestOrigin(term);
}

function parse<T>(value: Uint8Array): T {
  return JSON.parse(utf8.decode(value)) as T;
}
