import { readFileSync, readlinkSync, realpathSync } from "node:fs";
import { join } from "node:path";

/** Returns the pid of the containerd that an agent started for itself, if it is running. `directory` is the agent's image directory. */
export function findOwnContainerd(directory: string): number | undefined {
  try {
    const pid = Number(readFileSync(join(directory, "pid"), "latin1"));
    // The pid may have been reused.
    return readlinkSync(`/proc/${pid}/cwd`) === realpathSync(directory) ? pid : undefined;
  } catch {
    return undefined;
  }
}

/** Sends SIGKILL to the agent's own containerd, which otherwise outlives the agent. Returns false if it is not running. */
export function killOwnContainerd(directory: string): boolean {
  const pid = findOwnContainerd(directory);
  try {
    return pid !== undefined && process.kill(pid, "SIGKILL");
  } catch {
    return false;
  }
}
