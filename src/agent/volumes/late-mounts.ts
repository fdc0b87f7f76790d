/** Mounts a volume into a container that is already running, beside the sandboxes of its nested containers. */
import { rmdir, stat } from "node:fs/promises";
import { dirname, join } from "node:path";
import { volumeKey, type VolumeMount } from "../../core/model/volumes/volume-spec.ts";
import { makeDirectory } from "../../util/files/make-directory.ts";
import { runDiskScript } from "../containers/disk/disk-tools.ts";
import type { SharedMounts } from "../containers/oci/nested-sandboxes.ts";
import { hashOf } from "./layout.ts";

/**
 * Runs in the runtime's mount namespace. The options of a mount propagate only when it is created, so they are set on a staging mount
 * first. A file system that the host mounted after the container started may be missing in that namespace.
 */
const MOUNT = `
mountpoint -q "$point" && exit
[ "$(stat -L -c %d:%i "$directory")" = "$identity" ] || { echo "its file system was mounted after the executor started" >&2; exit 1; }
mount --bind "$directory" "$staging"
trap 'umount "$staging"' EXIT
mount -o "remount,bind,nodev,$mode" "$staging"
mount --bind "$staging" "$point"`;

export function pathInContainer({ destination }: SharedMounts, mount: VolumeMount): string {
  return join(destination, nameOf(mount));
}

export async function mountInContainer(shared: SharedMounts, mount: VolumeMount, directory: string): Promise<void> {
  const name = nameOf(mount);
  const [point, staging] = [join(shared.source, name), join(dirname(shared.source), name)];
  for (const each of [point, staging]) await makeDirectory(each, 0o700);
  const { dev, ino } = await stat(directory, { bigint: true });
  const variables = {
    script: MOUNT,
    pid: shared.runtimePid,
    directory,
    identity: `${dev}:${ino}`,
    point,
    staging,
    mode: mount.isReadOnly ? "ro" : "rw",
  };
  await runDiskScript('nsenter --target "$pid" --mount /bin/sh -ec "$script"', variables);
}

/** Removing a mount point detaches what other namespaces have mounted on it. */
export async function unmountInContainer({ source }: SharedMounts, mount: VolumeMount): Promise<void> {
  for (const parent of [source, dirname(source)]) {
    await rmdir(join(parent, nameOf(mount))).catch((error: NodeJS.ErrnoException) => {
      if (error.code !== "ENOENT") throw error;
    });
  }
}

function nameOf({ volume, path, isReadOnly }: VolumeMount): string {
  return `volume-${hashOf([volumeKey(volume), path, String(isReadOnly)])}`;
}
