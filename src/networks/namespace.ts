/** A network namespace that is there because it is mounted, whatever processes come and go. */
import { statfs, writeFile } from "node:fs/promises";
import { MesarchError } from "../base/errors.ts";
import { printable } from "../base/printable.ts";
import { runAlone, type Surroundings } from "../files/run-alone.ts";

/** Of the file system that namespaces are in, as statfs(2) tells it. */
const NSFS = 0x6e736673;

/** As in Docker, all ports are the run's own, whoever it runs as, and it may ping. Some hosts allow none of this. */
const PREPARE = `
  ip link set lo up || exit
  { echo 0 > /proc/sys/net/ipv4/ip_unprivileged_port_start; echo 0 2147483647 > /proc/sys/net/ipv4/ping_group_range; } 2> /dev/null
  exit 0`;

/** Rejects with `refused` where that takes another user, `unavailable` where it fails, or as `runAlone` does. */
export async function makeNamespace(path: string, around: Surroundings): Promise<void> {
  if (process.getuid?.() !== 0) {
    throw new MesarchError("refused", "container networks require the agent to run as root", { remedy: "Use the host's network." });
  }
  await writeFile(path, "");
  const { status, complaint } = await runAlone(around, "unshare", `--net=${path}`, "sh", "-c", PREPARE);
  if (status === 0) return;
  throw new MesarchError("unavailable", `a network namespace cannot be created: ${printable(complaint.trim())}`, {
    remedy:
      "Install util-linux (unshare) and iproute2 (ip) on the agent's host. If the agent runs in a container, it also needs the capabilities SYS_ADMIN and NET_ADMIN.",
  });
}

export async function isNamespace(path: string): Promise<boolean> {
  return (await statfs(path).catch(() => undefined))?.type === NSFS;
}

/** What runs in it keeps it until it ends. */
export async function releaseNamespace(path: string, around: Surroundings): Promise<void> {
  const { complaint } = await runAlone(around, "umount", "--lazy", path);
  if (!(await isNamespace(path))) return;
  throw new MesarchError("unavailable", `the network namespace ${path} cannot be unmounted: ${printable(complaint.trim())}`);
}
