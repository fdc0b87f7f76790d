/**
 * Where volumes are. The base of the ROOT disk is the work directory, and that of a PATH disk is its root.
 *
 *     <base>/volumes                     mode 711, like the directories down to each volume: a plain task follows a link to it
 *     ├── roles/<role>/<id>              a volume, as in Mesos; a space stands for each "/" in the role
 *     └── .state                         mode 700
 *         ├── <name>.img                 the volume's own file system, if it has one
 *         ├── <name>.link                a path to the volume without spaces, for the quota tools
 *         ├── set-<random>.btrfs         the file system of a volume set, mounted on set-<random>: see set-image.ts
 *         ├── quotas/<name>              the project of its quota, if it has one
 *         └── trash-<name>-<random>      data that is being removed, or an image that is being made
 *     <work dir>/volume-records
 *     ├── <name>.json                    the record of a volume on any disk
 *     ├── set-<random>.json              the record of a volume set; see rewrite-file.ts for the files beside it
 *     └── disk-<hash>                    where the file system of a PATH or MOUNT disk is mounted
 *
 * The volume of a MOUNT disk is the root of that disk. Records are beside the journal, so they are there when a disk is not.
 */
import { createHash } from "node:crypto";
import { existsSync } from "node:fs";
import { chmod, readdir, rename } from "node:fs/promises";
import { dirname, join, resolve } from "node:path";
import type { VolumeSpec } from "../../core/model/volumes/volume-spec.ts";
import { makeDirectory } from "../../util/files/make-directory.ts";
import { syncDirectory } from "../../util/files/replace-file.ts";
import { namedVolumeDirectory } from "../containers/oci/docker-volumes.ts";

const ROLES = "roles";
const NAME_MAX = 255;
/** Hashed names begin with "%". macOS does not distinguish file names by case or by Unicode normal form. */
const UNSAFE = process.platform === "darwin" ? /[^!-@[-~]|[/\\%]/ : /[\p{Cc}\p{Cs}\s/\\%]/u;

export interface VolumePaths {
  /** Identifies the storage: the same for all volumes of one MOUNT disk, and otherwise unique. It is safe in any command. */
  readonly name: string;
  readonly directory: string;
  /** The root of the disk. */
  readonly base: string;
  /** `.state` on the volume's disk. A MOUNT disk has none. */
  readonly state: string;
}

export function volumePaths(workDirectory: string, { role, id, disk }: VolumeSpec): VolumePaths {
  const base = disk.type === "ROOT" ? workDirectory : resolve(workDirectory, disk.root);
  const state = stateDirectory(base);
  // A relative root keeps its names when the work directory moves.
  const root = disk.type === "ROOT" ? "" : disk.root;
  if (disk.type === "MOUNT") return { name: hashOf(["MOUNT", root]), directory: base, base, state };
  const directory = join(base, "volumes", ROLES, fileName(role.split("/")), fileName([id]));
  return { name: hashOf([root, role, id]), directory, base, state };
}

function stateDirectory(base: string): string {
  return join(base, "volumes", ".state");
}

export function hashOf(parts: readonly string[]): string {
  return createHash("sha256").update(JSON.stringify(parts)).digest("hex").slice(0, 40);
}

/** Different parts give different names, and no name leaves its directory. */
function fileName(parts: readonly string[]): string {
  const name = parts.join(" ");
  const isSafe = !parts.some((part) => part === "" || UNSAFE.test(part)) && name !== "." && name !== ".." && Buffer.byteLength(name) <= NAME_MAX;
  return isSafe ? name : `%${hashOf(parts)}`;
}

/** Earlier releases kept the Docker volume named "roles" where the persistent volumes are now. Call it before any container starts. */
export async function moveNamedVolumeAside(workDirectory: string): Promise<void> {
  const volumes = join(workDirectory, "volumes");
  if (existsSync(stateDirectory(workDirectory)) || !existsSync(join(volumes, ROLES, "data"))) return;
  await rename(join(volumes, ROLES), namedVolumeDirectory(volumes, ROLES));
  await syncDirectory(volumes);
}

/** Named Docker volumes relied on the mode of `volumes`, which must let every user pass from now on. */
async function openUpVolumes(volumes: string): Promise<void> {
  for (const entry of await readdir(volumes, { withFileTypes: true })) {
    if (entry.isDirectory() && entry.name !== ROLES) await chmod(join(volumes, entry.name), 0o700);
  }
  await chmod(volumes, 0o711);
}

/** Durably creates the directory of a volume on a ROOT or PATH disk. */
export async function makeVolumeDirectory({ directory, base, state }: VolumePaths, workDirectory: string): Promise<void> {
  const [volumes, role] = [dirname(state), dirname(directory)];
  if (base === workDirectory && existsSync(volumes) && !existsSync(state)) await openUpVolumes(volumes);
  await makeDirectory(volumes, 0o711);
  await makeDirectory(state, 0o700);
  await makeDirectory(role, 0o711);
  await makeDirectory(directory, 0o700);
  for (const parent of [role, dirname(role), volumes, base]) await syncDirectory(parent);
}
