/**
 * The rules for data in a path of the host (docs/data/host-paths.md). The *home* of an index is the agent on which it has written to
 * such a path. Its instances start only there, for as long as that agent can take them. If it is lost or drained:
 *
 *   hostPathPolicy   instances   a local directory at a VOLUME    the instance    in an update, the old instance
 *   wait             any         any                              waits           stops first
 *   replace          any         any                              is replaced     follows upgradeStrategy
 *   not set          one         yes                              waits           stops first
 *   not set          several     yes                              is replaced     stops first
 *   not set          any         no                               is replaced     follows upgradeStrategy
 *   not set          any         unknown: an agent of 0.6.0       is replaced     stops first
 *
 * An instance that is replaced, and whose old instance need not stop first, also leaves a home that lacks room; see tasks/full-homes.ts.
 * After its own update has stopped it, it does so only with `replace`.
 */
import type { App } from "../../definitions/app.ts";
import { hostPathsOf } from "../../definitions/host-paths.ts";
import type { HomeRecord } from "../records.ts";
import { currentVersion, type Service } from "../state.ts";

/** The paths that tie an instance of `app` to this home. With `wait`, the owner overrules the agent's finding that they hold no local data. */
export function tyingPaths(home: HomeRecord, app: App, policy: App["hostPathPolicy"]): readonly string[] {
  const { mounted, writable, data } = hostPathsOf(app);
  const kept = home.paths.map(({ path }) => path).filter((path) => mounted.includes(path));
  if (kept.length > 0) return kept;
  if (policy === "wait") return writable;
  // The owner may have moved the data to another path of that host.
  return home.paths.length > 0 ? data : [];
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

export function isSingle({ instances, autoscale }: App): boolean {
  return (autoscale?.max ?? instances) <= 1;
}

/** Whether the instances of `app` wait for a lost or drained home. `home` is that of its first index. */
export function wouldWait(app: App, home: HomeRecord | undefined): boolean {
  if (app.hostPathPolicy !== undefined) return app.hostPathPolicy === "wait" && hostPathsOf(app).writable.length > 0;
  return isSingle(app) && home?.paths.some(({ path, isVolume }) => isVolume === true && hostPathsOf(app).mounted.includes(path)) === true;
}

export function waitsForHome(service: Service): boolean {
  const home = service.homes.get(firstIndexOf(service));
  return wouldWait(currentVersion(service).app, home?.isReleased === true ? undefined : home);
}

/** Whether two instances of an index must not run on its home at the same time. Two databases on one directory would damage it. */
export function needsSoleUse(service: Service, app: App = currentVersion(service).app): boolean {
  if (hostPathsOf(app).writable.length === 0) return false;
  if (app.hostPathPolicy !== undefined) return app.hostPathPolicy === "wait";
  return service.record.indexes.some((index) => service.homes.get(index)?.paths.some(({ isVolume }) => isVolume !== false));
}

/** Whether an index stays on a home that lacks room, because its own update has stopped it there. */
export function staysForUpdate(service: Service, index: number): boolean {
  return service.homes.get(index)?.awaitsUpdate === true && currentVersion(service).app.hostPathPolicy !== "replace";
}
