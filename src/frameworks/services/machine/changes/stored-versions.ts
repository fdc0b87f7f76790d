/**
 * Writes and reads version records. Release 0.2.0 knows no release steps, and may take over during an upgrade. So a version whose step
 * is pending is stored with a dependency on its own service, which no user can define. That release then waits instead of rolling it out.
 */
import { keys, type VersionRecord } from "../records.ts";
import { withOriginalRoutes, withStoredRoutes } from "../routing/stored-routes.ts";
import type { Service, State } from "../state.ts";

/** The digest is stored outside the definition. Earlier releases would show it to Marathon's clients, and restart when a PUT lacks it. */
export type StoredVersion = VersionRecord & { readonly imageDigest?: string | undefined };

export function writeVersion(state: State, service: Service, record: VersionRecord, isStepPending: boolean): void {
  const { imageDigest, ...app } = withStoredRoutes(record.app);
  const stored = isStepPending ? { ...app, dependencies: [...app.dependencies, app.id] } : app;
  state.put(service.record.owner.principal, keys.version(app.id, record.version), { ...record, app: stored, imageDigest }, { secret: true });
}

/** `service` has the earlier versions. The digest is that of the run version, because an earlier release scales without it. */
export function readVersion({ imageDigest: own, ...stored }: StoredVersion, service: Service | undefined): VersionRecord {
  const app = withOriginalRoutes(stored.app);
  const imageDigest = service?.versions.get(stored.runVersion)?.app.imageDigest ?? own;
  const dependencies = app.dependencies.filter((id) => id !== app.id);
  return { ...stored, app: { ...app, dependencies, ...(imageDigest !== undefined && { imageDigest }) } };
}
