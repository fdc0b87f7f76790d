/** Finds out whether the data at a path is on this host only. */
import { realpath, stat } from "node:fs/promises";
import { dirname, join } from "node:path";
import type { HostPathKind } from "../../core/interfaces/containers.ts";
import { type MountEntry, readMounts } from "../../util/files/mount-points.ts";
import { checkHostPaths, onHostPath } from "./host-paths.ts";

/** An unknown type counts as local, which loses no data. Some FUSE file systems are local, such as mergerfs. */
const NETWORK_TYPES: ReadonlySet<string> = new Set([
  ...["nfs", "nfs4", "cifs", "smb3", "ceph", "afs", "lustre", "gpfs", "beegfs", "gfs2", "ocfs2"],
  ...["glusterfs", "ceph-fuse", "sshfs", "rclone", "s3fs", "gcsfuse", "juicefs", "seaweedfs", "mfs"].map((name) => `fuse.${name}`),
]);

/** See `Containers.hostPathKinds`. */
export async function hostPathKinds(paths: readonly string[], signal: AbortSignal): Promise<Map<string, HostPathKind>> {
  // This also makes an automounter mount them.
  await checkHostPaths(paths, signal);
  const mounts = await readMounts();
  const kinds = new Map<string, HostPathKind>();
  for (const path of new Set(paths)) kinds.set(path, await onHostPath(path, () => kindOf(path, mounts)));
  return kinds;
}

/** A FUSE file system without a subtype names a local path as its source, as bindfs does, or else a server or a bucket. */
function isNetwork({ type, source }: MountEntry): boolean {
  return NETWORK_TYPES.has(type) || (type === "fuse" && !source.startsWith("/"));
}

/** A missing path is created as a directory in its nearest ancestor. */
export async function kindOf(path: string, mounts: readonly MountEntry[]): Promise<HostPathKind> {
  const real = await realpath(path).catch(() => undefined);
  if (real === undefined) return path === "/" ? "directory" : kindOf(dirname(path), mounts);
  const enclosing = mounts.filter(({ point }) => join(real, "/").startsWith(join(point, "/")));
  const innermost = enclosing.sort((a, b) => a.point.length - b.point.length).at(-1);
  if (innermost !== undefined && isNetwork(innermost)) return "network";
  const stats = await stat(real);
  return stats.isDirectory() ? "directory" : stats.isFile() ? "file" : "special";
}
