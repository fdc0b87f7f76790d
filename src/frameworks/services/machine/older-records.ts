/**
 * Converts the stored records of every release to today's form. Only load.ts calls this, so the rest of the machine sees one form.
 *
 * These readers stay for good, because restoring a backup can bring back records of any age.
 */
import type { LaunchOrigin } from "../../../sdk/index.ts";
import { earliestOrigin } from "../../common/tracking.ts";
import type { App } from "../definitions/app.ts";
import { hostPathsOf } from "../definitions/host-paths.ts";
import { isOnHostNetwork } from "../definitions/isolation.ts";
import type { Route } from "../definitions/routes.ts";
import { pastInstancesOf } from "./history/past-instances.ts";
import { recordHome, setHome } from "./instances/home-records.ts";
import { parseTaskId, predatesRestore } from "./instances/task-ids.ts";
import type { HistoryRecord, InstanceRecord, ServiceRecord, VersionRecord } from "./records.ts";
import { indexesRunning } from "./rules/rollout-rules.ts";
import type { Service, State } from "./state.ts";
import { lastClosingApp } from "./versions/closed-ports.ts";
import { mapRoutes, type StoredVersion } from "./versions/stored-versions.ts";

interface OlderVersion extends StoredVersion {
  /** Older records have the digest here, and not in the definition. */
  readonly imageDigest?: string | undefined;
}

/** Older records wrap protected routes in a placeholder, and routes with TLS passthrough in up to two. */
interface StoredRoute extends Route {
  readonly original?: StoredRoute;
  readonly passthrough?: Route;
  /** A route with `stripPrefix` that lacks it keeps its responses unchanged. */
  readonly rewritesResponses?: true | undefined;
}

/** Older records show only that another deployment has continued the attempt, which is usually a scaling. */
export function readService(record: ServiceRecord): ServiceRecord {
  const { deployment } = record;
  if (deployment?.attemptId === undefined || deployment.wasScaled !== undefined) return record;
  return { ...record, deployment: { ...deployment, wasScaled: true } };
}

/** `service` has the earlier versions. */
export function readVersion(
  { imageDigest: own, hasAutoPolicy, closesPorts: isClosed, ...stored }: OlderVersion,
  service: Service | undefined,
): VersionRecord {
  const app = withOriginalRoutes(stored.app);
  // The older record of a scaling may lack the digest of its run version.
  const imageDigest = service?.versions.get(stored.runVersion)?.app.imageDigest ?? own;
  // In older records, a version whose release step is pending depends on its own service.
  const dependencies = app.dependencies.filter((id) => id !== app.id);
  const policy = hasAutoPolicy && ({ hostPathPolicy: "auto" } as const);
  // Release 0.9.0 may also have scaled a later definition during the upgrade.
  const isOpen = isClosed !== true && isOnHostNetwork(app) && lastClosingApp(service) === undefined;
  const ports = isOpen && ({ opensAllPorts: true } as const);
  return { ...stored, app: { ...app, dependencies, ...policy, ...ports, ...(imageDigest !== undefined && { imageDigest }) } };
}

export function withOriginalRoutes(app: App): App {
  return mapRoutes(app, (stored: StoredRoute) => {
    const route = stored.original ?? stored;
    return route.passthrough ?? (route.stripPrefix && !stored.rewritesResponses ? { ...route, rewriteResponses: false } : route);
  });
}

/** Returns undefined for the history of an earlier service with the same id, which older stores may still have. */
export function readHistory({ record: service, versions }: Service, record: HistoryRecord): Service["history"] | undefined {
  const { owner, createdAt, events, restarts, restartsByIndex = [], health } = record;
  if (owner !== service.owner.principal || createdAt !== service.createdAt) return undefined;
  // Older records list no instances. The replaced ones ended at about the time of the last event, or before.
  const past = record.past ?? { instances: [], incompleteUntil: events.at(-1)?.at };
  const counted = record.restartsByVersion ?? [[versions.get(service.version)?.runVersion ?? "", restartsByIndex]];
  const restartsByVersion = new Map(counted.map(([runVersion, counts]) => [runVersion, new Map(counts)]));
  return { events: [...events], restarts, restartsByVersion, health, past, pages: [], isChanged: false };
}

/** Older records of instances lack the origin of their launch. */
export function originOf(state: State, { taskId, origin }: InstanceRecord): LaunchOrigin | undefined {
  const { term } = state.settings;
  if (origin !== undefined || term === undefined) return origin;
  return predatesRestore(state, parseTaskId(taskId).uuid) ? undefined : earliestOrigin(term);
}

/** Call it after loading. Older records do not show which instances ran when a rollout began. */
export function completeRules(service: Service): void {
  const { deployment, proven } = service.record;
  if (deployment?.action !== "restart" || deployment.fallbackIndexes !== undefined) return;
  service.record = { ...service.record, deployment: { ...deployment, fallbackIndexes: indexesRunning(service, proven[0]), minReadyMs: 0 } };
}

/** Call it after loading. Older stores have no homes, but the history shows where an index without an instance last ran. */
export function adoptHomes(state: State, service: Service): void {
  if (service.homes.size > 0) return;
  for (const instance of service.instances.values()) recordHome(state, instance);
  const app = service.versions.get(service.record.proven[0] ?? "")?.app;
  if (app === undefined || hostPathsOf(app).writable.length === 0) return;
  for (const past of pastInstancesOf(service).instances.toReversed()) if (!service.homes.has(past.index)) setHome(state, service, { ...past, app });
}
