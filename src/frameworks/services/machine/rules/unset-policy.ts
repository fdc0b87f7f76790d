/**
 * The default for a version without `hostPathPolicy`: one from Marathon's API, or one that a release up to 0.9.0 stored. Only a
 * directory at a `VOLUME` of the image counts as a database. Its update stops the old instance first, and it waits if it is the only one.
 */
import type { App } from "../../definitions/app.ts";
import { hostPathsOf } from "../../definitions/host-paths.ts";
import type { HomeRecord } from "../records.ts";

export function isSingle({ instances, autoscale }: App): boolean {
  return (autoscale?.max ?? instances) <= 1;
}

export function isSingleDatabase(app: App, { paths, isReleased }: HomeRecord): boolean {
  return isSingle(app) && isReleased !== true && paths.some(({ path, isVolume }) => isVolume === true && hostPathsOf(app).mounted.includes(path));
}

/** Agents up to 0.6.0 do not report whether a path is at a `VOLUME`. */
export function mayBeDatabase(home: HomeRecord | undefined): boolean {
  return home?.paths.some(({ isVolume }) => isVolume !== false) === true;
}
