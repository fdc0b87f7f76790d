/** Shell commands that prepare the inside of mounts before the runtime makes them read-only: directories, owners and mount points. */
import { dirname, join, relative, resolve } from "node:path";
import type { RunContainer, RunVolume } from "../../../core/interfaces/run-container.ts";
import type { FileAccess } from "../../../core/model/containers/docker-annotations.ts";
import { enclosingMount, isNestedVolume } from "../../../core/model/containers/local-mounts.ts";
import { quote } from "../monitor/launch-script.ts";
import type { ContainerUser } from "./configuration.ts";

/**
 * `mount_point SOURCE BASE NAME…` creates the path of the names below BASE, as a directory or a file like SOURCE. Running tasks may
 * change that path, so it enters one directory at a time, and stops if a symbolic link has led it elsewhere.
 */
const MOUNT_POINT_FUNCTION = `mount_point() (
  source=$1 && cd -P "$2" && shift 2 && umask 022 || exit
  while [ $# -gt 1 ]; do
    expected=$PWD/$1
    mkdir "./$1"
    cd -P "./$1" && [ "$PWD" = "$expected" ] && shift || exit
  done
  if [ -d "$source" ]; then mkdir "./$1"; else dd if=/dev/null "of=./$1" conv=excl; fi
) 2> /dev/null`;

/** The entries that their owner can use, but other users cannot. */
const PRIVATE_ENTRIES = "\\( ! -perm -004 -o -perm -100 ! -perm -001 \\)";

/** The absolute targets of all mounts but the anonymous volumes. */
export function mountTargetsOf({ sandbox, volumes, images = [], secrets = [], tmpfs = [], namedVolumes = [] }: RunContainer): Set<string> {
  return new Set([...volumes, ...images, ...secrets, ...tmpfs, ...namedVolumes].map(({ target }) => resolve(sandbox, target)));
}

/** The anonymous volumes that are mounted over another mount. */
export function nestedVolumesOf(container: RunContainer): string[] {
  const { anonymousVolumes = [], nestedVolumes } = container;
  if (nestedVolumes === undefined) return [];
  const targets = mountTargetsOf(container);
  return [...new Set(anonymousVolumes.map((target) => resolve("/", target)))].filter((path) => isNestedVolume(path, targets, nestedVolumes));
}

/**
 * Applies `container.mountAccess` to mounts that only this run has. The files of a restricted run always belong to its user.
 * In an image, only the files that the user could not use otherwise change their owner, because each takes an inode.
 */
export function mountAccessLines(
  container: RunContainer,
  { images, tmpfs }: Readonly<Record<"images" | "tmpfs", readonly RunVolume[]>>,
  user: ContainerUser,
  isRestricted: boolean,
): string[] {
  const targets = mountTargetsOf(container);
  const own = `${user.uid}:${user.gid}`;
  const keepsOwner = ({ uid }: FileAccess): boolean => uid !== undefined && !isRestricted;
  const set = (access: FileAccess, path: string): string =>
    `chown ${keepsOwner(access) ? `${access.uid}:${access.gid ?? user.gid}` : own} ${quote(path)} && chmod ${access.mode.padStart(5, "0")} ${quote(path)}`;
  return (container.mountAccess ?? []).flatMap((access) => {
    const image = images.find(({ target }) => target === access.path)?.source;
    if (image !== undefined) {
      const top = `{ [ ! -d ${quote(image)} ] || { ${set(access, image)}; }; }`;
      return keepsOwner(access) ? [top] : [top, `find ${quote(image)} ${PRIVATE_ENTRIES} -exec chown -h ${own} {} +`];
    }
    const outer = enclosingMount(access.path, targets);
    const volume = tmpfs.find(({ target }) => target === outer);
    const path = volume && join(volume.source, relative(volume.target, access.path));
    return path === undefined ? [] : [`mkdir -p ${quote(path)} && ${set(access, path)}`];
  });
}

/** Whether the source is in a writable volume, or in the run's own sandbox. */
export function hasWritableSource({ source, within, isInWritableVolume }: RunVolume): boolean {
  return isInWritableVolume === true || (within === undefined && !source.startsWith("/"));
}

/**
 * The runtime cannot create a mount point in a read-only mount. These commands do so in the `changeable` ones. If they fail, the runtime
 * reports why.
 */
export function mountPointLines(volumes: readonly RunVolume[], changeable: readonly RunVolume[]): string[] {
  const targets = new Set(volumes.map(({ target }) => resolve("/", target)));
  const outers = new Map(changeable.filter(({ isReadOnly }) => isReadOnly).map((volume) => [resolve("/", volume.target), volume]));
  const lines = volumes.flatMap(({ source, target }) => {
    const outer = target.startsWith("/") ? outers.get(enclosingMount(dirname(resolve(target)), targets) ?? "") : undefined;
    if (outer?.target.startsWith("/") !== true) return [];
    return [`{ mount_point ${[source, outer.source, ...relative(outer.target, target).split("/")].map(quote).join(" ")} || :; }`];
  });
  return lines.length === 0 ? [] : [MOUNT_POINT_FUNCTION, ...lines];
}
