/** Reads and checks the volumes that take files from another image. */
import { mountContaining } from "../../../core/model/volumes/volume-spec.ts";
import { pathComponents } from "../../../core/model/containers/privileges.ts";
import type { Field, Fields } from "../../common/documents/field.ts";
import type { Container, Volume } from "./app.ts";

/** `entries` are the fields from which the container's volumes were read. */
export function checkImageMounts({ type, volumes }: Container, entries: readonly Field[]): void {
  for (const [at, volume] of volumes.entries()) {
    const needsDocker = "imagePath" in volume || "fillFrom" in volume;
    if (needsDocker && type !== "DOCKER") {
      entries[at]!.refuse("imagePath and fillFrom need a container of type DOCKER", "Give the service an image, and set container.type to DOCKER.");
    }
    if ("fillFrom" in volume && !isInPersistentVolume(volume, volumes)) {
      entries[at]!.refuse(
        "fillFrom needs a directory inside a writable persistent volume",
        'Use a path such as "data/uploads", where "data" is the volume.',
      );
    }
  }
}

export function refuseWritableImage(fields: Fields): void {
  const mode = fields.nonEmpty("mode");
  if (mode?.string() === "RW") mode.refuse("must be RO for the files of an image", "For a writable copy, use fillFrom with a persistent volume.");
}

/** The agent records at the top of the volume which directories it has filled, so the top itself cannot be one of them. */
function isInPersistentVolume(volume: Volume, all: readonly Volume[]): boolean {
  if ("sharedPath" in volume) return pathComponents(volume.sharedPath).length > 1;
  if (!("hostPath" in volume) || volume.hostPath.startsWith("/")) return false;
  const writable = all.flatMap((each) => ("persistent" in each && each.mode === "RW" ? [{ path: each.containerPath }] : []));
  return (mountContaining(writable, volume.hostPath)?.below.length ?? 0) > 0;
}
