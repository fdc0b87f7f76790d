/** Sets up a container's file systems: its root, the kernel's pseudo file systems, its sandbox and its volumes. */
import { join } from "node:path";
import type { RunVolume } from "../../../core/interfaces/run-container.ts";
import type { Isolator, Mount } from "./configuration.ts";

/** Paths that expose information about the host or can modify it. */
const MASKED = [
  "/proc/acpi",
  "/proc/asound",
  "/proc/interrupts",
  "/proc/kcore",
  "/proc/keys",
  "/proc/latency_stats",
  "/proc/sched_debug",
  "/proc/scsi",
  "/proc/timer_list",
  "/proc/timer_stats",
  // Its energy counters are a side channel.
  "/sys/devices/virtual/powercap",
  "/sys/firmware",
];
const READ_ONLY = ["/proc/bus", "/proc/fs", "/proc/irq", "/proc/sys", "/proc/sysrq-trigger"];

export const DEFAULT_SHM_BYTES = 64 * 1024 * 1024;

export const filesystem: Isolator = ({ mounts, linux }, { spec, container, hidden, files, hasRecursiveReadOnly = true }) => {
  const mode = container.isPrivileged === true ? "rw" : "ro";
  const within = (target: string): string => (target.startsWith("/") ? target : join(container.sandbox, target));
  const sharedShm = container.sharesMemory === true ? "/dev/shm" : container.groupIpc?.shm;
  const volumeMount = ({ source, target, isReadOnly, followsHost }: RunVolume): Mount => {
    const mount = bind(join("/", source), within(target), isReadOnly ? "ro" : "rw", followsHost);
    // "ro" alone leaves the mounts below the source writable.
    if (isReadOnly && hasRecursiveReadOnly) mount.options!.push("rro");
    return mount;
  };
  const shm: Mount = {
    destination: "/dev/shm",
    type: "tmpfs",
    source: "shm",
    options: ["nosuid", "noexec", "nodev", "mode=1777", `size=${container.shmBytes ?? DEFAULT_SHM_BYTES}`],
  };
  // A container that has only its own resolv.conf shares the other files with the host.
  const hasWritableNames = container.nameFiles?.["hosts"] !== undefined && container.isReadOnly !== true;
  mounts.push(
    // Needed only with the host's root, because an image does not contain these directories.
    ...(container.root === undefined
      ? hidden.map((destination) => ({ destination, type: "tmpfs", source: "tmpfs", options: ["nosuid", "nodev", "mode=755"] }))
      : []),
    { destination: "/proc", type: "proc", source: "proc", options: ["nosuid", "noexec", "nodev"] },
    { destination: "/dev", type: "tmpfs", source: "tmpfs", options: ["nosuid", "strictatime", "mode=755", "size=65536k"] },
    {
      destination: "/dev/pts",
      type: "devpts",
      source: "devpts",
      options: ["nosuid", "noexec", "newinstance", "ptmxmode=0666", "mode=0620", "gid=5"],
    },
    sharedShm === undefined ? shm : bind(sharedShm, "/dev/shm", "rw"),
    { destination: "/dev/mqueue", type: "mqueue", source: "mqueue", options: ["nosuid", "noexec", "nodev"] },
    { destination: "/sys", type: "sysfs", source: "sysfs", options: ["nosuid", "noexec", "nodev", mode] },
    { destination: "/sys/fs/cgroup", type: "cgroup", source: "cgroup", options: ["nosuid", "noexec", "nodev", "relatime", mode] },
    ...Object.entries(files).map(([path, file]) => (hasWritableNames ? writableFile(file, path) : bind(file, path, "ro"))),
    bind(spec.sandbox, container.sandbox, "rw"),
    // Mount parents first, so that no volume hides a volume nested in it.
    ...container.volumes.map(volumeMount).toSorted((a, b) => depthOf(a) - depthOf(b)),
  );
  if (container.isPrivileged === true || container.unmasksPaths === true) return;
  linux.maskedPaths.push(...MASKED);
  linux.readonlyPaths.push(...READ_ONLY);
};

function writableFile(source: string, destination: string): Mount {
  return { destination, type: "bind", source, options: ["bind", "rw", "rprivate", "nosuid", "nodev", "noexec"] };
}

function depthOf({ destination }: Mount): number {
  return destination.split("/").filter(Boolean).length;
}

/** From runc 1.2 on, the option "rw" would clear the flags of the source's mount, such as `nosuid`, `noexec` and `ro`. */
function bind(source: string, destination: string, mode: "rw" | "ro", followsHost = false): Mount {
  return { destination, type: "bind", source, options: ["rbind", ...(mode === "ro" ? [mode] : []), followsHost ? "rslave" : "rprivate"] };
}
