/** Runs the programs that make, mount and change a Btrfs image. */
import { spawn } from "node:child_process";
import { stat } from "node:fs/promises";
import { dirname } from "node:path";
import type { Readable, Writable } from "node:stream";
import { onAbort } from "../../util/async/abort.ts";
import { MesarchError } from "../../util/base/errors.ts";
import { searchPath } from "../../util/programs/environment.ts";
import { diskFailure, runDiskScript } from "../containers/disk/disk-tools.ts";

const MAX_STDERR_LENGTH = 4_096;

const FIND_OBSTACLE = `
losetup --find > /dev/null 2>&1 || { echo loop; exit; }
grep -qw btrfs /proc/filesystems || modprobe btrfs > /dev/null 2>&1 || { echo kernel; exit; }
{ command -v btrfs && command -v mkfs.btrfs; } > /dev/null || echo programs`;

const OBSTACLES: Readonly<Record<string, string>> = {
  loop: "its agent cannot use loop devices. Run 'modprobe loop', or give the agent's container access to them",
  kernel: "its kernel has no Btrfs. Install the kernel module btrfs, or a kernel that has it",
  programs: "it lacks the programs btrfs and mkfs.btrfs. Install the package btrfs-progs; the agent needs no restart",
};

/**
 * mkfs chooses a random file system id. A second copy of the metadata in the same file would only slow every fsync.
 * Nodes of 4 KiB would write less, but cannot hold the longest links and extended attributes that ext4 and existing images accept.
 * If the host's disk is Btrfs too, only a file with the attribute C keeps its allocation.
 */
const MAKE = `
umask 077
touch "$image"
chattr +C "$image" 2> /dev/null || :
truncate -s "$bytes" "$image"
mkfs.btrfs -q --nodiscard --metadata single --data single "$image" > /dev/null
sync "$image" "\${image%/*}"`;

/**
 * Another mount namespace may still have the image mounted, and a second loop device would corrupt it, hence --nooverlap.
 * Detaching a device that is in use makes the kernel release it after its last unmount. Not every file system has direct I/O.
 */
const MOUNT = `
device=$(losetup --find --show --nooverlap --sector-size 4096 "$image")
trap 'losetup --detach "$device"' EXIT
losetup --direct-io=on "$device" 2> /dev/null || :
mount -t btrfs -o noatime,nodatacow,nodev,nosuid,$discard,metadata_ratio=8 "$device" "$root" 2>&1 | head -n 1 >&2
mountpoint -q "$root"`;

/** Removing a mount point detaches the copies of its mount in other namespaces, which would keep the data and the loop device. */
const UNMOUNT = `
while mountpoint -q "$point"; do umount --lazy "$point"; done
rmdir "$point" 2> /dev/null || :`;

/** The file is at least as large as the file system at every step. The lock waits for the script of an agent that has crashed. */
const RESIZE = `
exec 9< "$image"; flock 9
device=$(losetup -n -O NAME -j "$image")
truncate -s ">$bytes" "$image"
sync "$image"
losetup --set-capacity "$device"
btrfs -q filesystem resize "$bytes" "$root"
sync -f "$root"
truncate -s "$bytes" "$image"
losetup --set-capacity "$device"`;

/** A discard would return the blocks to the host's disk. */
const ALLOCATE = `
exec 9< "$image"; flock 9
mount -o remount,nodiscard "$root"
fallocate --length "$bytes" "$image"
sync "$image"`;

/** A task may have made subvolumes of its own, even read-only ones. The root of a subvolume has the inode number 256. */
const REMOVE = `
[ -d "$path" ] && [ ! -L "$path" ] || exec rm -f "$path"
btrfs subvolume delete --commit-after "$path" > /dev/null 2>&1 && exit
find "$path" -mindepth 1 -type d -inum 256 -exec btrfs property set -f -t subvol {} ro false ';'
find "$path" -depth -type d -inum 256 -exec btrfs -q subvolume delete --commit-after {} +
rm -rf "$path"`;

/** The kernel frees a deleted subvolume in the background, and not while a task has it mounted, so the wait is limited to 10 s. */
const AWAIT_FREED = `
for attempt in $(seq 50); do
  deleted=$(btrfs subvolume list -d "$root") || :
  btrfs -q filesystem sync "$root"
  [ -n "$deleted" ] || exit 0
  sleep 0.2
done
echo pending`;

export interface BtrfsProcess {
  readonly stdin: Writable;
  readonly stdout: Readable;
  /** Resolves when the process has ended, with its failure if it had one. */
  readonly ended: Promise<Error | undefined>;
}

/** Why this host cannot use Btrfs images, with a remedy. */
export async function findObstacle(): Promise<string | undefined> {
  if (process.platform !== "linux") return "this host cannot keep snapshots: it does not run Linux. Use a Linux host";
  const reason = process.geteuid?.() === 0 ? OBSTACLES[(await run(FIND_OBSTACLE, {})).trim()] : "its agent is not root. Run the agent as root";
  return reason && `this host cannot keep snapshots: ${reason}`;
}

export async function makeFileSystem(image: string, bytes: number): Promise<void> {
  await run(MAKE, { image, bytes: String(bytes) });
}

export async function mountFileSystem(image: string, root: string, isAllocated: boolean): Promise<void> {
  await run(MOUNT, { image, root, discard: isAllocated ? "nodiscard" : "discard=async" });
}

/** Gives the first `bytes` of a mounted image their blocks on the host's disk. */
export async function allocateImage(image: string, root: string, bytes: number): Promise<void> {
  await run(ALLOCATE, { image, root, bytes: String(bytes) });
}

/**
 * mkfs leaves 8 MiB for metadata. If data took all the rest, the file system would stay full even after files were deleted. Moving the
 * metadata gives it a tenth of the image, up to 256 MiB, and the mount option metadata_ratio adds to that as the data grows.
 */
export async function reserveMetadata(root: string): Promise<void> {
  await run('btrfs balance start -m "$root" > /dev/null', { root });
}

export async function resizeFileSystem(image: string, root: string, bytes: number): Promise<void> {
  await run(RESIZE, { image, root, bytes: String(bytes) });
}

export async function syncFileSystem(path: string): Promise<void> {
  await run('sync -f "$path"', { path });
}

/** Also releases a loop device that a crash left attached. */
export async function removeFileSystem(image: string): Promise<void> {
  await run('losetup -n -O NAME -j "$image" 2> /dev/null | xargs -r losetup --detach || :; rm -f "$image"', { image });
}

export async function bindMount(source: string, point: string): Promise<void> {
  await run('mount --bind "$source" "$point"', { source, point });
}

/** Also removes the mount point, if it is empty. */
export async function unmount(point: string): Promise<void> {
  await run(UNMOUNT, { point });
}

export async function isMountPoint(path: string): Promise<boolean> {
  const [own, parent] = await Promise.all([path, dirname(path)].map((each) => stat(each).catch(() => undefined)));
  return own !== undefined && own.dev !== parent?.dev;
}

export async function createSubvolume(path: string): Promise<void> {
  await run('btrfs -q subvolume create "$path"', { path });
}

/** The snapshot is durable when this resolves. */
export async function snapshotSubvolume(source: string, target: string, mode: "read-only" | "writable"): Promise<void> {
  await run(`btrfs -q subvolume snapshot ${mode === "read-only" ? "-r" : ""} "$source" "$target"`, { source, target });
}

export async function hasNestedSubvolume(path: string): Promise<boolean> {
  return (await run('nested=$(btrfs subvolume list -o "$path"); [ -z "$nested" ] || echo yes', { path })) !== "";
}

/** Removes a subvolume or a directory that no task uses, with the subvolumes inside it. */
export async function removeSubvolumes(path: string): Promise<void> {
  await run(REMOVE, { path });
}

/** Returns false if the kernel has not finished in time. */
export async function awaitFreedSpace(root: string): Promise<boolean> {
  return (await run(AWAIT_FREED, { root })) === "";
}

export async function hasDeletedSubvolumes(root: string): Promise<boolean> {
  return (await run('[ -z "$(btrfs subvolume list -d "$root")" ] || echo yes', { root })) !== "";
}

/** Gives the free blocks back to the host's disk, which undoes an allocation. Not every file system can take them back. */
export async function returnFreedSpace(root: string): Promise<void> {
  await run('fstrim "$root" 2> /dev/null || :', { root });
}

/**
 * Keeps owners, modes, times, extended attributes, hard links and holes. cp(1) survives a crash of the agent, so it writes to its
 * working directory, and not to whatever has that path later.
 */
export async function copyFiles(source: string, target: string, signal: AbortSignal): Promise<void> {
  await runDiskScript('cd "$target"; exec cp -a --preserve=xattr "$source/." .', { source, target }, searchPath(), signal);
  await syncFileSystem(target);
}

/** Starts btrfs(8) for a stream. The signal kills it. */
export function startBtrfs(args: readonly string[], signal: AbortSignal): BtrfsProcess {
  signal.throwIfAborted();
  const child = spawn("btrfs", ["-q", ...args], { env: { PATH: searchPath(), LC_ALL: "C" }, cwd: "/" });
  const { promise: ended, resolve } = Promise.withResolvers<Error | undefined>();
  let stderr = "";
  child.on("error", (cause) => resolve(new MesarchError("unavailable", `btrfs cannot be started: ${cause.message}`, { cause })));
  child.stderr.setEncoding("utf8").on("data", (text: string) => (stderr = (stderr + text).slice(-MAX_STDERR_LENGTH)));
  child.stdin.on("error", () => {});
  child.on("close", (status) => resolve(status === 0 ? undefined : diskFailure(stderr.trim() || `btrfs ${args[0]} ended early`)));
  const stopListening = onAbort(signal, () => {
    child.kill("SIGKILL");
    child.stdout.destroy();
  });
  void ended.then(stopListening);
  return { stdin: child.stdin, stdout: child.stdout, ended };
}

/** btrfs-progs may be installed outside the system's directories. */
function run(script: string, variables: Readonly<Record<string, string>>): Promise<string> {
  return runDiskScript(script, variables, searchPath());
}
