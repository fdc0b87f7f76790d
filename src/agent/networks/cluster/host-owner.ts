/**
 * A host has one tunnel, so only one of its agents can have the cluster network. A link in /run points to that agent's stored
 * membership. Like the tunnel, it outlives the agent process and ends with a reboot. It is void once that file is deleted.
 */
import { readlink, realpath, rm, stat, symlink } from "node:fs/promises";
import { dirname } from "node:path";

/** Network namespaces may share /run. */
async function linkPath(): Promise<string> {
  return `/run/mesarch-network-${(await stat("/proc/self/ns/net")).ino}`;
}

/** Returns the work directory of the agent that has the network, unless that is this agent or none. */
export async function otherOwner(file: string): Promise<string | undefined> {
  const owner = await realpath(await linkPath()).then(dirname, () => undefined);
  return owner === (await realpath(dirname(file))) ? undefined : owner;
}

export async function refuseOtherOwner(file: string): Promise<void> {
  const owner = await otherOwner(file);
  if (owner !== undefined) throw new Error(`another agent on the host has it, with the work directory ${owner}`);
}

/** The file must exist. Rejects if another agent has the network. */
export async function becomeOwner(file: string): Promise<void> {
  const link = await linkPath();
  const target = await readlink(link).catch(() => undefined);
  if (target === file) return;
  await refuseOtherOwner(file);
  if (target !== undefined) await rm(link);
  await symlink(file, link);
}
