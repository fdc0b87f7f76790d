/**
 * The rules for data in a path of the host (docs/data/host-paths.md). The *home* of an index is the agent on which it has written to
 * such a path. Its instances start only there, for as long as that agent can take them. If it is lost or drained:
 *
 *   hostPathPolicy   the instance                              in an update, the old instance
 *   auto             waits, if a path there holds local data   stops first, if it would wait
 *   wait             waits                                     stops first
 *   replace          is replaced                               follows upgradeStrategy
 *
 * `apply` records `auto` in a version whose file sets no policy. For the versions that still have none, see unset-policy.ts.
 *
 * An instance that is replaced, and whose old instance need not stop first, also leaves a home that lacks room; see tasks/full-homes.ts.
 * After its own update has stopped it, it does so only with `replace`.
 */
import { FACT_LIMITS } from "../../../../core/model/images/image-facts.ts";
import type { App } from "../../definitions/app.ts";
import { hostPathsOf, withoutDisposable } from "../../definitions/host-paths.ts";
import type { HomeRecord } from "../records.ts";
import { currentVersion, type Service } from "../state.ts";
import { isSingleDatabase, mayBeDatabase } from "./unset-policy.ts";

/** The paths that tie an instance of `app` to this home. With `wait`, the owner overrules the agent's finding that they hold no local data. */
export function tyingPaths(home: HomeRecord, app: App, policy: App["hostPathPolicy"]): readonly string[] {
  const { mounted, writable, data } = hostPathsOf(app);
  const counted = (paths: readonly string[]): readonly string[] => (policy === "auto" ? withoutDisposable(paths, app) : paths);
  const written = counted(home.paths.map(({ path }) => path));
  const kept = written.filter((path) => mounted.includes(path));
  if (kept.length > 0) return kept;
  if (policy === "wait") return writable;
  // The owner may have moved the data to another path of that host, or the agent's list was cut off.
  return written.length > 0 || home.paths.length >= FACT_LIMITS.directories ? counted(data) : [];
}

export function homeOf(service: Service, index: number, app?: App): HomeRecord | undefined {
  const home = service.homes.get(index);
  if (home === undefined || home.isReleased === true) return undefined;
  const current = currentVersion(service).app;
  return tyingPaths(home, app ?? current, current.hostPathPolicy).length > 0 ? home : undefined;
}

/** A suspended service and a step have no index. */
export function firstIndexOf({ record }: Service): number {
  return record.indexes[0] ?? 0;
}

export function hasHome(service: Service): boolean {
  return service.homes.size > 0 && service.record.indexes.some((index) => homeOf(service, index) !== undefined);
}

/** Whether the instances of `app` wait for a lost or drained home. `home` is that of its first index. */
export function wouldWait(app: App, home: HomeRecord | undefined): boolean {
  const policy = app.hostPathPolicy;
  if (policy === "replace") return false;
  if (policy === "wait") return hostPathsOf(app).writable.length > 0;
  if (home === undefined) return false;
  return policy === "auto" ? hostPathsOf(app).writable.length > 0 && tyingPaths(home, app, policy).length > 0 : isSingleDatabase(app, home);
}

/** The first index can still lack a home when others have one. */
export function waitsForHome(service: Service): boolean {
  const { app } = currentVersion(service);
  const first = service.homes.get(firstIndexOf(service));
  return wouldWait(app, app.hostPathPolicy === "auto" ? (first ?? service.homes.values().next().value) : first);
}

/** Whether two instances of an index must not run on its home at the same time. Two databases on one directory would damage it. */
export function needsSoleUse(service: Service): boolean {
  const { app } = currentVersion(service);
  if (app.hostPathPolicy !== undefined) return waitsForHome(service);
  return hostPathsOf(app).writable.length > 0 && service.record.indexes.some((index) => mayBeDatabase(service.homes.get(index)));
}

/** Whether an index stays on a home that lacks room, because its own update has stopped it there. */
export function staysForUpdate(service: Service, index: number): boolean {
  return service.homes.get(index)?.awaitsUpdate === true && currentVersion(service).app.hostPathPolicy !== "replace";
}
