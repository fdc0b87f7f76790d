/**
 * Keeps a version on a few instances until it is promoted (30.1). Its promotion is the write that makes it `proven`, so until then the
 * version before it stays the one that fills empty indexes. features/canary decides when to promote.
 */
import { differsOnlyInProtections } from "../../definitions/rollback-protections.ts";
import { isStateful } from "../../definitions/app.ts";
import { needsSoleUse, waitsForHome } from "./homes.ts";
import { currentVersion, isRemoving, type Service, type State, updateService } from "../state.ts";
import { capacityOf } from "./rollout.ts";

/** An instance of the earlier version counts as failing for this long after it has crashed. */
const RECENT_CRASH_MS = 60_000;

/** It also accepts a service that has no version yet, or has been deleted. */
export function hasCanary(service: Service): boolean {
  return !isRemoving(service) && isUnpromoted(service);
}

function isUnpromoted(service: Service): boolean {
  const { unpromoted, proven } = service.record;
  if (unpromoted === undefined) return false;
  const { app, runVersion } = currentVersion(service);
  return app.canary !== undefined && unpromoted.includes(runVersion) && proven[0] !== runVersion;
}

/** Call it when an instance of the current version has worked. A removal promotes nothing, because it can be undone. */
export function noteWorkingVersion(state: State, service: Service): void {
  if (!isUnpromoted(service)) markProven(state, service);
}

export function markProven(state: State, service: Service): void {
  const { runVersion } = currentVersion(service);
  const { proven, unpromoted } = service.record;
  if (proven[0] === runVersion) return;
  // A rollback skips the versions that differ only in protections, so it needs one that differs in more.
  const other = proven.find((each) => !runsSameProgram(service, each));
  const earlier = new Set([...proven.slice(0, 1), ...(other === undefined ? [] : [other])]);
  updateService(state, service, { proven: [runVersion, ...earlier], unpromoted: unpromoted?.filter((each) => each !== runVersion) });
}

/** Whether a rollback to this run version would leave the current instances as they are. */
export function runsSameProgram(service: Service, runVersion: string): boolean {
  const [current, other] = [currentVersion(service), service.versions.get(runVersion)];
  return runVersion === current.runVersion || (other !== undefined && differsOnlyInProtections(current.app, other.app));
}

/** One index is left to the earlier version, if there are several. An index that has the new version keeps it. */
export function canaryIndexesOf(service: Service): Set<number> {
  const { app, runVersion } = currentVersion(service);
  const { indexes } = service.record;
  const records = [...service.instances.values().map(({ record }) => record), ...service.ended.values()];
  const taken = new Set(records.flatMap((record) => (record.runVersion === runVersion ? [record.index] : [])));
  const preferred = [...indexes.filter((index) => taken.has(index)), ...indexes.filter((index) => !taken.has(index))];
  return new Set(preferred.slice(0, Math.min(app.canary!.instances, Math.max(1, indexes.length - 1))));
}

/** The canary of a single instance runs beside it, unless the service must never have two. */
export function runsBeside(service: Service): boolean {
  const { app } = currentVersion(service);
  if (service.record.indexes.length !== 1 || isStateful(app) || service.volumes.size > 0) return false;
  if (service.homes.size > 0 && (waitsForHome(service) || needsSoleUse(service))) return false;
  return capacityOf(1, app.upgradeStrategy, false).maxTotal > 1;
}

/** Whether instances of the earlier version should run during the canary. */
export function hasBaseline(service: Service): boolean {
  return service.record.indexes.length > 1 || runsBeside(service);
}

/** Whether each canary index has an instance of the new version that counts in the rollout. */
export function isCanaryAvailable(service: Service): boolean {
  const { runVersion } = currentVersion(service);
  const missing = canaryIndexesOf(service);
  for (const { record, isAvailable } of service.instances.values()) if (isAvailable && record.runVersion === runVersion) missing.delete(record.index);
  for (const ended of service.ended.values()) if (ended.runVersion === runVersion) missing.delete(ended.index);
  return missing.size === 0;
}

/** Whether the earlier version fails its checks or crashes. If the canary does that too, they probably have a common cause. */
export function isBaselineUnstable({ now }: State, service: Service): boolean {
  if (!hasBaseline(service)) return false;
  const { runVersion } = currentVersion(service);
  const isReady = service.instances.values().some((each) => each.isReady && each.record.runVersion !== runVersion);
  const hasEnded = service.ended.values().some((each) => each.runVersion !== runVersion);
  const hasCrashed = service.backoffs.entries().some(([key, { until }]) => !key.endsWith(runVersion) && now - until < RECENT_CRASH_MS);
  return hasCrashed || !(isReady || hasEnded);
}
