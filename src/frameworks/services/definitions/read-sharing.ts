/** Reads `volumesFrom` and `sharedPath`. The checks that need the holder's definition are in machine/volumes/guests/guest-checks.ts. */
import type { Field, Fields } from "../../common/documents/field.ts";
import { type App, isStateful, sharedVolumes } from "./app.ts";
import { parentOf, readId, segmentsOf } from "./ids.ts";

export function readVolumesFrom(field: Field | undefined, id: string): string | undefined {
  if (field === undefined) return undefined;
  const holder = readId(field, parentOf(id));
  return holder === id ? field.refuse("names the service itself", "Name the service that has the persistent volumes.") : holder;
}

/** @param path the field's value, which has no `..`. */
export function readSharedPath(field: Field, path: string): string {
  const segments = segmentsOf(path).filter((segment) => segment !== ".");
  if (path.startsWith("/") || segments.length === 0) {
    field.refuse("must begin with the name of a persistent volume", 'Use a path such as "data" or "data/uploads".');
  }
  return segments.join("/");
}

export function checkSharing(fields: Fields, app: App): void {
  const shared = sharedVolumes(app);
  const relative = shared.find(({ containerPath }) => !containerPath.startsWith("/"));
  if (relative !== undefined) {
    fields.require("container").refuse(`mounts a sharedPath at the relative path ${relative.containerPath}`, "Use an absolute containerPath.");
  }
  if (app.volumesFrom === undefined) {
    if (shared.length > 0) fields.require("container").refuse("has a sharedPath without volumesFrom", "Name the volume's service in volumesFrom.");
    return;
  }
  const field = fields.require("volumesFrom");
  // Only a Docker parameter makes an older agent refuse the task, instead of starting it without the volumes.
  if (app.container?.type !== "DOCKER") field.refuse("needs a container of type DOCKER", "Set container.docker.image, and remove container.type.");
  if (isStateful(app))
    field.refuse("cannot be combined with persistent volumes", `Keep the data in a volume of ${app.volumesFrom}, with sharedPath.`);
  if (app.everyHost === true) field.refuse("cannot be combined with everyHost", "Remove one of them.");
  if (app.durability !== undefined) {
    fields.get("durability")!.refuse("cannot be combined with volumesFrom", `Set it on ${app.volumesFrom}, which has the volumes.`);
  }
}
