/** The directories of an agent's PATH and MOUNT disks. */
import { existsSync, realpathSync } from "node:fs";
import { basename, dirname, join, resolve } from "node:path";
import type { DiskSource } from "../../core/model/resources/resource-traits.ts";
import type { Resources } from "../../core/model/resources/resources.ts";
import { MesarchError } from "../../util/base/errors.ts";
import { makeDirectory } from "../../util/files/make-directory.ts";

/** Throws `invalid` if a MOUNT disk contains another disk: destroying its volume would remove the volumes of that disk too. */
export function checkDiskRoots(workDirectory: string, resources: Resources): void {
  const disks = sourcesOf(resources).map((source) => ({ ...source, path: join(realPathOf(resolve(workDirectory, source.root)), "/") }));
  const work = { root: workDirectory, path: join(realPathOf(workDirectory), "/") };
  for (const mount of disks.filter(({ type }) => type === "mount")) {
    const inside = [...disks, work].find((other) => other !== mount && other.path.startsWith(mount.path));
    if (inside === undefined) continue;
    throw new MesarchError("invalid", `--resources: the MOUNT disk ${mount.root} contains ${inside.root}, and one volume takes all of a MOUNT disk`, {
      remedy: "Give each disk a directory of its own, or declare this one as a PATH disk.",
    });
  }
}

/**
 * Returns the directories that hold the volumes of these disks. A container hides only those that exist when it starts, so those of
 * PATH disks are created here. If that fails, so does the creation of a volume, which reports it.
 */
export async function volumeDirectories(workDirectory: string, resources: Resources): Promise<string[]> {
  const directories = new Set<string>();
  for (const { type, root } of sourcesOf(resources)) {
    const base = resolve(workDirectory, root);
    const directory = type === "mount" ? base : join(base, "volumes");
    if (directory.startsWith(join(workDirectory, "/"))) continue;
    if (type === "path") {
      await makeDirectory(base, 0o755)
        .then(() => makeDirectory(directory, 0o711))
        .catch(() => {});
    }
    directories.add(directory);
  }
  return [...directories];
}

export function sourcesOf({ entries }: Resources): DiskSource[] {
  return entries.flatMap(({ traits }) => traits?.source ?? []);
}

/** Resolves the links in the part of the path that exists. */
function realPathOf(path: string): string {
  return existsSync(path) ? realpathSync(path) : join(realPathOf(dirname(path)), basename(path));
}
