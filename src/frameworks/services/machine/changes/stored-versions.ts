/**
 * Writes and reads version records. Release 0.2.0 knows no release steps, and may take over during an upgrade. So a version whose step
 * is pending is stored with a dependency on its own service, which no user can define. That release then waits instead of rolling it out.
 */
import { keys, type VersionRecord } from "../records.ts";
import type { Service, State } from "../state.ts";

export function writeVersion(state: State, service: Service, record: VersionRecord, isStepPending: boolean): void {
  const { version, app } = record;
  const stored = isStepPending ? { ...app, dependencies: [...app.dependencies, app.id] } : app;
  state.put(service.record.owner.principal, keys.version(app.id, version), { ...record, app: stored }, { secret: true });
}

export function readVersion(stored: VersionRecord): VersionRecord {
  const { app } = stored;
  return { ...stored, app: { ...app, dependencies: app.dependencies.filter((id) => id !== app.id) } };
}
