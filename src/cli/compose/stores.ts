/**
 * Where the data of a project's volumes is. A *store* is a service with persistent volumes: a Compose service, or a generated holder.
 * Each Compose volume has a *key*, which is its path in the store:
 *
 *     volume-NAME/data              a named volume
 *     local/project/PATH            a local directory; nested ones are nested here too. Also local/up-N/PATH and local/home/PATH
 *     local/files/NAME/file         a writable local file
 *     anonymous/SERVICE/TARGET      an anonymous volume of a guest
 *
 * The first part of a key is a persistent volume of the store. If the store lacks that, the key is inside its first persistent volume,
 * because a service cannot get further ones. A label lists those keys and the local ones, so that later translations find them.
 */
import { type App, persistentVolumes } from "../../frameworks/services/definitions/app.ts";
import { listedVolumesOf, VOLUMES_LABEL } from "../../frameworks/services/definitions/default-sizes.ts";
import { addedVolumeOf, storedNamesOf } from "../../frameworks/services/definitions/image-volumes.ts";

/** The only persistent volume of a generated holder. */
export const HOLDER_VOLUME = "volumes";

export function isGeneratedHolder(app: App): boolean {
  return app.container?.docker === undefined && VOLUMES_LABEL in app.labels;
}

export function keysIn(app: App): string[] {
  const inAdded = addedVolumeOf(app) === undefined ? [] : Array.from(storedNamesOf(app), (name) => name.split("/", 1)[0]!);
  const names = [...persistentVolumes(app).map(({ containerPath }) => containerPath), ...inAdded];
  return [...names.filter((name) => name.startsWith("volume-")).map((name) => `${name}/data`), ...listedVolumesOf(app).keys()];
}

/** Whether `key` is `outer`, or a directory in it. */
export function isInside(key: string, outer: string): boolean {
  return `${key}/`.startsWith(`${outer}/`);
}

export function overlaps(a: string, b: string): boolean {
  return isInside(a, b) || isInside(b, a);
}

/** The name that a Compose file has for the volume. */
export function describeKey(key: string): string {
  const [first = "", place = "", ...rest] = key.split("/");
  if (first === "anonymous") return `${decodeURIComponent(rest.join("/"))} of ${place}`;
  if (first !== "local") return first.slice("volume-".length);
  if (place === "files") return describeKey(decodeURIComponent(rest[0] ?? ""));
  const start = place.startsWith("up-") ? Array<string>(Number(place.slice("up-".length))).fill("..") : [place === "home" ? "~" : "."];
  return [...start, ...rest].join("/");
}
