import { readFileSync, readlinkSync, realpathSync } from "node:fs";
import { join } from "node:path";

/** Returns the pid of the containerd that an agent started for itself, if it is running. `directory`: that of its images. */
export function findOwnContainerd(directory: string): number | undefined {
  try {
    const pid = Number(readFileSync(join(directory, "pid"), "latin1"));
    // Another process may have its number by now.
    return readlinkSync(`/proc/${pid}/cwd`) === realpathSync(directory) ? pid : undefined;
  } catch {
    return undefined;
  }
}

/** Ends that containerd, which otherwise outlives its agent, with KILL; false if there is none. */
export function endOwnContainerd(directory: string): boolean {
  const pid = findOwnContainerd(directory);
  try {
    return pid !== undefined && process.kill(pid, "SIGKILL");
  } catch {
    return false;
  }
}
