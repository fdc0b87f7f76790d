/**
 * Volumes that have no source on the host: tmpfs mounts, anonymous volumes and named volumes. Shell commands prepare them in the
 * run's mount namespace, after its root is mounted and before the container exists, so no task can change that root meanwhile.
 *
 *     <bundle>/tmpfs/<n>           mount point of a tmpfs
 *     <bundle>/anonymous/<n>       anonymous volume of a privileged container; removed with the run
 *     <bundle>/nested/<n>          mount point of an anonymous volume that is inside another mount
 *     <volumes>/<name>/data        named volume; <name> appears by one rename, so a volume is complete or absent
 *     <volumes>/.<run id>          a named volume that is being filled
 */
import { join } from "node:path";
import { MesarchError } from "../../../util/base/errors.ts";
import { makeDirectory } from "../../../util/files/make-directory.ts";
import type { RunContainer, RunVolume } from "../../../core/interfaces/run-container.ts";
import { quote } from "../monitor/launch-script.ts";
import { nestedVolumesOf } from "./nested-mounts.ts";

export interface VolumeDirectories {
  readonly bundle: string;
  /** The mount point of the container's root. */
  readonly root: string;
  /** Holds the named volumes. Undefined if the agent keeps none. */
  readonly named: string | undefined;
}

/** An image chooses the number, and each takes a few processes. */
const MAX_ANONYMOUS_VOLUMES = 256;
/** `test -L` cannot examine a path of this length, but `mkdir -p` would follow a symbolic link in it, possibly out of the root. */
const PATH_MAX = 4_096;

/**
 * `in_root ROOT PATH` sets `found` to where PATH leads, following symbolic links as the container would. `copy_found DIRECTORY` creates
 * a copy of that, with its owner and permissions and without device nodes.
 */
export const VOLUME_FUNCTIONS = `in_root() {
  found= rest=$2 steps=0
  while [ -n "$rest" ]; do
    [ $((steps += 1)) -le 256 ] || { printf 'volume %s: too many components or symbolic links\\n' "$2" >&2; return 1; }
    name=\${rest%%/*}
    case $rest in */*) rest=\${rest#*/} ;; *) rest= ;; esac
    case $name in '' | .) continue ;; ..) found=\${found%/*}; continue ;; esac
    path=$1$found/$name
    [ \${#path} -lt ${PATH_MAX} ] || { printf 'volume %.200s: the path is too long\\n' "$2" >&2; return 1; }
    [ -L "$path" ] || { found=$found/$name; continue; }
    link=$(readlink "$path" && echo .) || return
    case $link in /*) found= ;; esac
    rest=\${link%??}/$rest
  done
  found=$1$found
} &&
copy_found() {
  if [ -d "$found" ]; then cp -a "$found" "$1" && find "$1" \\( -type b -o -type c \\) -delete; else mkdir -m 755 "$1"; fi
}`;

/** Persistent volumes are below `roles`, as in Mesos. No name of a Docker volume begins with a dot. */
export function namedVolumeDirectory(volumes: string, name: string): string {
  return join(volumes, name === "roles" ? `.${name}` : name);
}

/** Returns the volumes to give to the runtime, and the shell commands that prepare them. Rejects with a system error, or `invalid`. */
export async function readyDockerVolumes(
  runId: string,
  container: RunContainer,
  directories: VolumeDirectories,
): Promise<{ readonly volumes: RunVolume[]; readonly tmpfs: RunVolume[]; readonly lines: string[] }> {
  const { tmpfs = [], namedVolumes = [], mountAccess = [] } = container;
  const volumes: RunVolume[] = [];
  const lines: string[] = [];
  for (const [at, { target, options }] of tmpfs.entries()) {
    const source = join(directories.bundle, "tmpfs", String(at));
    await makeDirectory(source, 0o700);
    lines.push(`mount -t tmpfs -o ${quote(options.join(","))} tmpfs ${quote(source)}`);
    // A bind mount inherits "ro" and the other flags, which the runtime would reset if it remounted it.
    volumes.push({ source, target, isReadOnly: mountAccess.some(({ path }) => path === target) });
  }
  const tmpfsVolumes = [...volumes];
  for (const { name, target, isReadOnly, copiesImage } of namedVolumes) {
    const { named, root } = directories;
    if (named === undefined) throw new MesarchError("refused", "this agent keeps no named volumes");
    await makeDirectory(named, 0o700);
    const [volume, draft] = [quote(namedVolumeDirectory(named, name)), quote(join(named, `.${runId}`))];
    const find = copiesImage ? `in_root ${quote(root)} ${quote(target)}` : "found=";
    // The rename fails if another task has created the volume meanwhile.
    const create = `mkdir -m 700 ${draft} && ${find} && copy_found ${draft}/data && { mv -T ${draft} ${volume} 2> /dev/null || :; }`;
    lines.push(`{ [ -d ${volume}/data ] || { ${create}; rm -rf ${draft}; [ -d ${volume}/data ]; }; }`);
    volumes.push({ source: join(namedVolumeDirectory(named, name), "data"), target, isReadOnly });
  }
  lines.push(...anonymousVolumeLines(container, directories));
  for (const [at, target] of nestedVolumesOf(container).entries()) {
    const source = join(directories.bundle, "nested", String(at));
    await makeDirectory(source, 0o700);
    // The runtime mounts it again after the mount around it. A link to the root would give the container a writable root.
    const isDirectory = `[ "$found" != ${quote(directories.root)} ] && [ -d "$found" ]`;
    lines.push(`in_root ${quote(directories.root)} ${quote(target)} && { ! { ${isDirectory}; } || mount --bind "$found" ${quote(source)}; }`);
    volumes.push({ source, target, isReadOnly: false });
  }
  return { volumes, tmpfs: tmpfsVolumes, lines: lines.length === 0 ? [] : [VOLUME_FUNCTIONS, ...lines] };
}

/**
 * An anonymous volume is mounted into the root before the runtime's mounts, so by itself it hides no other mount. It is
 * that directory of the root itself, which stays writable when the root becomes read-only. A privileged container gets a copy on the
 * agent's disk instead, because a container engine inside it cannot keep its layers on an overlay file system.
 */
function anonymousVolumeLines({ anonymousVolumes = [], isPrivileged }: RunContainer, { bundle, root }: VolumeDirectories): string[] {
  const targets = [...new Set(anonymousVolumes.map((target) => join("/", target)))].toSorted();
  if (targets.length > MAX_ANONYMOUS_VOLUMES)
    throw new MesarchError("invalid", `a container can have at most ${MAX_ANONYMOUS_VOLUMES} anonymous volumes`);
  const copies = join(bundle, "anonymous");
  return targets.map((target, at) => {
    const copy = quote(join(copies, String(at)));
    // A recursive bind would double the number of mounts for each volume that is above the earlier ones.
    const mount = isPrivileged === true ? `mkdir -p ${quote(copies)} && copy_found ${copy} && mount --bind ${copy}` : 'mount --bind "$found"';
    // A file stays part of the root, as does the root itself.
    const isSkipped = `[ "$found" = ${quote(root)} ] || { [ -e "$found" ] && [ ! -d "$found" ]; }`;
    return `in_root ${quote(root)} ${quote(target)} && { ${isSkipped} || { (umask 022 && mkdir -p "$found") && ${mount} "$found"; }; }`;
  });
}
