/**
 * Writes and reads version records. Release 0.2.0 knows no release steps, and may take over during an upgrade. So a version whose step
 * is pending is stored with a dependency on its own service, which no user can define. That release then waits instead of rolling it out.
 */
import { isOnHostNetwork } from "../../definitions/isolation.ts";
import { closesPorts, lastClosingApp } from "./closed-ports.ts";
import { keys, type VersionRecord } from "../records.ts";
import { closedKeysOf, withOriginalRoutes, withStoredRoutes } from "./stored-routes.ts";
import type { Service, State } from "../state.ts";

export interface StoredVersion extends VersionRecord {
  /** The digest is stored outside the definition. Earlier releases would show it to Marathon's clients, and restart when a PUT lacks it. */
  readonly imageDigest?: string | undefined;
  /** So is `hostPathPolicy: auto`, which releases up to 0.9.0 would treat as `replace`. */
  readonly hasAutoPolicy?: true | undefined;
  /** Releases up to 0.9.0 do not write it, so a definition on the host's network that lacks it gets `opensAllPorts`. */
  readonly closesPorts?: true | undefined;
}

/** The service must have the version already. */
export function writeVersion(state: State, service: Service, record: VersionRecord, isStepPending: boolean): void {
  const versions = [...service.versions.values()];
  const newest = versions.at(-1)!;
  const closedKeys = closedKeysOf(newest.app);
  // Release 0.3.0 takes an old instance's port from the last version of its run version, so a route must be closed there too.
  const lastVersions = new Map(record.version === newest.version ? versions.map((each) => [each.runVersion, each]) : []);
  for (const { bytes: _bytes, ...earlier } of closedKeys.length === 0 ? [] : lastVersions.values()) {
    const isOpen = new Set(closedKeys).difference(new Set(closedKeysOf(earlier.app))).size > 0;
    const mayRun =
      service.record.proven.includes(earlier.runVersion) || service.instances.values().some((each) => each.record.runVersion === earlier.runVersion);
    if (isOpen && mayRun) put(state, service, earlier, service.record.pendingSteps?.includes(earlier.runVersion) === true, closedKeys);
  }
  put(state, service, record, isStepPending, closedKeys);
}

function put(state: State, service: Service, record: VersionRecord, isStepPending: boolean, closedKeys: readonly string[]): void {
  const { imageDigest, opensAllPorts: _opens, ...app } = withStoredRoutes(record.app, closedKeys);
  const hasAutoPolicy = app.hostPathPolicy === "auto" || undefined;
  const dependencies = isStepPending ? [...app.dependencies, app.id] : app.dependencies;
  const stored = { ...record, app: { ...app, dependencies, ...(hasAutoPolicy && { hostPathPolicy: undefined }) }, imageDigest, hasAutoPolicy };
  state.put(
    service.record.owner.principal,
    keys.version(app.id, record.version),
    { ...stored, closesPorts: closesPorts(record.app) || undefined },
    { secret: true },
  );
}

/** `service` has the earlier versions. The digest is that of the run version, because an earlier release scales without it. */
export function readVersion(
  { imageDigest: own, hasAutoPolicy, closesPorts: isClosed, ...stored }: StoredVersion,
  service: Service | undefined,
): VersionRecord {
  const app = withOriginalRoutes(stored.app);
  const imageDigest = service?.versions.get(stored.runVersion)?.app.imageDigest ?? own;
  const dependencies = app.dependencies.filter((id) => id !== app.id);
  const policy = hasAutoPolicy && ({ hostPathPolicy: "auto" } as const);
  // Such a release may also have scaled a later definition during the upgrade.
  const isOpen = isClosed !== true && isOnHostNetwork(app) && lastClosingApp(service) === undefined;
  const ports = isOpen && ({ opensAllPorts: true } as const);
  return { ...stored, app: { ...app, dependencies, ...policy, ...ports, ...(imageDigest !== undefined && { imageDigest }) } };
}
