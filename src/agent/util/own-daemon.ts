import { readFileSync, statSync } from "node:fs";
import { readdir, readFile, readlink, realpath } from "node:fs/promises";
import { join } from "node:path";

/** Returns the pid of the containerd or Unbound that an agent started in this directory, if it is running. */
export function findOwnDaemon(directory: string): number | undefined {
  try {
    const pid = Number(readFileSync(join(directory, "pid"), "latin1"));
    // The pid may have been reused. The daemon may know its directory by another path.
    const [actual, expected] = [statSync(`/proc/${pid}/cwd`, { bigint: true }), statSync(directory, { bigint: true })];
    return actual.dev === expected.dev && actual.ino === expected.ino ? pid : undefined;
  } catch {
    return undefined;
  }
}

/** Sends SIGKILL to such a daemon, which otherwise outlives the agent. Returns false if it is not running. */
export function killOwnDaemon(directory: string): boolean {
  const pid = findOwnDaemon(directory);
  try {
    return pid !== undefined && process.kill(pid, "SIGKILL");
  } catch {
    return false;
  }
}

/** Kills the daemons whose directories below this work directory were deleted (8.20). Unbound would keep its address from its successor. */
export async function killDaemonsOfDeleted(workDirectory: string): Promise<void> {
  const prefix = join(await realpath(workDirectory), "/");
  for (const pid of (await readdir("/proc").catch(() => [])).filter((name) => /^\d+$/.test(name))) {
    try {
      const directory = await readlink(`/proc/${pid}/cwd`);
      if (!["images", "dns/unbound"].some((name) => directory === `${prefix}${name} (deleted)`)) continue;
      if (["containerd\n", "unbound\n"].includes(await readFile(`/proc/${pid}/comm`, "latin1"))) process.kill(Number(pid), "SIGKILL");
    } catch {
      // The process has exited, or belongs to another user.
    }
  }
}
