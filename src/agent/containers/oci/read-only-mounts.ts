/** Makes the mounts below a read-only volume read-only too, on kernels that cannot do it in one step. */
import { realpath } from "node:fs/promises";
import { release } from "node:os";
import { join, relative } from "node:path";
import { readMountPoints } from "../../../util/files/mount-points.ts";
import type { RunVolume } from "../../../core/interfaces/run-container.ts";
import { checkHostPaths, onHostPath } from "../../util/host-paths.ts";
import { isPresent } from "../../util/is-present.ts";

/** Compares the running kernel with a version such as "5.12". */
export function isKernelAtLeast(version: string, running: string = release()): boolean {
  const numberOf = (text: string): number => {
    const [major = 0, minor = 0] = text.split(".", 2).map((part) => Number.parseInt(part, 10));
    return major * 1_000 + minor;
  };
  return numberOf(running) >= numberOf(version);
}

/** Reports whether the kernel has mount_setattr(2), which the mount option `rro` needs. */
export function hasRecursiveReadOnly(): boolean {
  return isKernelAtLeast("5.12");
}

/** Adds a read-only volume for each mount of the host that is below the source of a read-only volume. */
export async function withReadOnlySubmounts(volumes: readonly RunVolume[]): Promise<RunVolume[]> {
  const readOnly = volumes.filter(({ isReadOnly }) => isReadOnly);
  const points = readOnly.length === 0 ? [] : await readMountPoints();
  const targets = new Set(volumes.map(({ target }) => join(target, "/")));
  const added: RunVolume[] = [];
  for (const volume of readOnly) {
    const source = await onHostPath(volume.source, () => realpath(volume.source).catch(() => volume.source));
    const below = points.filter((each) => each !== source && each.startsWith(join(source, "/")));
    await checkHostPaths(below);
    for (const point of below) {
      const steps = relative(source, point).split("/");
      const isCovered = steps.some((_, at) => targets.has(join(volume.target, ...steps.slice(0, at + 1), "/")));
      // A mount point that another mount hides is still listed.
      if (isCovered || !(await onHostPath(point, () => isPresent(point)))) continue;
      added.push({ ...volume, source: point, target: join(volume.target, ...steps) });
    }
  }
  return [...volumes, ...added];
}
