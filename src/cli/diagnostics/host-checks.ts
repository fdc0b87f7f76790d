/** Judges the facts about this host. */
import { fullnessOf, isFilling } from "../../core/model/volumes/disk-space.ts";
import { DISK_REMEDY } from "../../core/model/problems/cluster.ts";
import { measuredSize } from "../output/render.ts";
import { checkCertificates, failure, type Finding, ok, orElse, skipped, warning } from "./finding.ts";
import type { Disk, HostFacts, UnmeasuredDisk } from "./host-facts.ts";

/** etcd recommends a disk that syncs faster than this. An agent's journal has the same needs. */
export const MAX_SYNC_MS = 10;
export const FASTER_DISK = "Use an SSD that other programs do not keep busy: every launch and update waits for these syncs.";

const LIMITS: Readonly<Record<string, { readonly least: number; readonly remedy: string }>> = {
  nofile: {
    least: 16_384,
    remedy: "Raise the hard limit (ulimit -Hn) where daemons are started from such a shell. The systemd units set their own.",
  },
  "kernel.pid_max": { least: 32_768, remedy: "Run on this host: sysctl -w kernel.pid_max=4194304" },
  "net.core.somaxconn": { least: 1_024, remedy: "Run on this host: sysctl -w net.core.somaxconn=4096, so that all agents can reconnect at once." },
};

export function checkHost({ disks, limits, controlGroups, certificates }: HostFacts, now: number): Finding[] {
  return [
    ...orElse(
      disks.flatMap((disk) => ("error" in disk ? unmeasured(disk) : checkDisk(disk))),
      skipped("disk-sync", "no data directory is known on this host", "Name one with --directories."),
    ),
    ...checkLimits(limits),
    ...(controlGroups === undefined ? [] : [checkControlGroups(controlGroups)]),
    ...checkCertificates(certificates, now),
  ];
}

function unmeasured({ directory, error, hasFailed = false, isStalled = false }: UnmeasuredDisk): Finding {
  if (isStalled) return warning("disk-sync", `the disk of ${directory} hangs, or is very slow: ${error}`, `Read the kernel's log. ${FASTER_DISK}`);
  if (hasFailed)
    return failure("disk-sync", `the disk of ${directory} has failed: ${error}`, "Read the kernel's log. See docs/recover/failed-disks.md.");
  return skipped("disk-sync", `${directory} cannot be written: ${error}`, "Run this command as root, after the daemon has created the directory.");
}

function checkDisk(disk: Disk): Finding[] {
  const { path: directory, syncMs } = disk;
  const p90 = syncMs.toSorted((a, b) => a - b)[Math.ceil(syncMs.length * 0.9) - 1]!;
  const sync = `${directory}: 90 % of ${syncMs.length} syncs took at most ${p90.toFixed(1)} ms`;
  const space = `${directory}: ${measuredSize(disk.freeBytes)} are free, and ${fullnessOf(disk)} % of its space or inodes are used`;
  return [
    p90 > MAX_SYNC_MS ? warning("disk-sync", sync, FASTER_DISK) : ok("disk-sync", sync),
    isFilling(disk) ? warning("disk-space", space, DISK_REMEDY) : ok("disk-space", space),
  ];
}

function checkLimits(limits: HostFacts["limits"]): readonly Finding[] {
  const entries = Object.entries(limits);
  if (entries.length === 0) return [skipped("limits", "this host has no /proc", "Check ulimit -Hn yourself.")];
  const low = entries.flatMap(([name, value]) => {
    const { least, remedy } = LIMITS[name]!;
    return value < least ? warning("limits", `${name} is ${value}, and should be at least ${least}`, remedy) : [];
  });
  return orElse(low, ok("limits", entries.map(([name, value]) => `${name} ${value}`).join(", ")));
}

function checkControlGroups({ isOff, version, controllers }: NonNullable<HostFacts["controlGroups"]>): Finding {
  if (isOff) return warning("control-groups", "the agent does not enforce the limits of tasks", "Remove cgroups: off from its configuration.");
  const missing = ["cpu", "memory", "pids"].filter((name) => !controllers.includes(name));
  if (missing.length === 0) return ok("control-groups", `cgroup v${version} with cpu, memory and pids`);
  const remedy = "Mount /sys/fs/cgroup, and remove cgroup_disable from the kernel's command line.";
  return (missing.includes("memory") ? failure : warning)("control-groups", `these controllers are missing: ${missing.join(", ")}`, remedy);
}
