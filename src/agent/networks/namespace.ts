/** Manages network namespaces that are kept alive by a bind mount, independently of any process. */
import { statfs, writeFile } from "node:fs/promises";
import { MesarchError } from "../../util/base/errors.ts";
import { printable } from "../../util/base/printable.ts";
import { runExclusively, type ExclusiveRunOptions } from "../util/run-exclusively.ts";

/** The statfs(2) type of the namespace file system. */
const NSFS = 0x6e736673;

/** As in Docker, any user in the namespace may bind to privileged ports and use ping. Some hosts do not allow these settings. */
const PREPARE = `
  ip link set lo up || exit
  { echo 0 > /proc/sys/net/ipv4/ip_unprivileged_port_start; echo 0 2147483647 > /proc/sys/net/ipv4/ping_group_range; } 2> /dev/null
  exit 0`;

/** Rejects with `refused` if the agent is not root, with `unavailable` if creation fails, or as `runExclusively` does. */
export async function makeNamespace(path: string, runOptions: ExclusiveRunOptions): Promise<void> {
  if (process.getuid?.() !== 0) {
    throw new MesarchError("refused", "container networks require the agent to run as root", { remedy: "Use the host's network." });
  }
  await writeFile(path, "");
  const { status, stderr } = await runExclusively(runOptions, "unshare", `--net=${path}`, "sh", "-c", PREPARE);
  if (status === 0) return;
  throw new MesarchError("unavailable", `a network namespace cannot be created: ${printable(stderr.trim())}`, {
    remedy:
      "Install util-linux (unshare) and iproute2 (ip) on the agent's host. If the agent runs in a container, it also needs the capabilities SYS_ADMIN and NET_ADMIN.",
  });
}

export async function isNamespace(path: string): Promise<boolean> {
  return (await statfs(path).catch(() => undefined))?.type === NSFS;
}

/** Unmounts the namespace. It continues to exist until its last process exits. */
export async function releaseNamespace(path: string, runOptions: ExclusiveRunOptions): Promise<void> {
  const { stderr } = await runExclusively(runOptions, "umount", "--lazy", path);
  if (!(await isNamespace(path))) return;
  throw new MesarchError("unavailable", `the network namespace ${path} cannot be unmounted: ${printable(stderr.trim())}`);
}
