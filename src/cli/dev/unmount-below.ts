import { existsSync, readFileSync } from "node:fs";
import { MOUNT_TABLE, parseMounts } from "../../util/files/mount-points.ts";
import { searchPath } from "../../util/programs/environment.ts";
import { runProgramSync, TOOL_TIMEOUT_MS } from "../../util/programs/run-program.ts";

/** Unmounts the task mounts that killed agents left below the directory, so that it can be removed. */
export function unmountBelow(directory: string): void {
  if (!existsSync(MOUNT_TABLE)) return;
  const points = parseMounts(readFileSync(MOUNT_TABLE, "utf8")).map(({ point }) => point);
  for (const point of points.filter((each) => each.startsWith(`${directory}/`)).reverse()) {
    try {
      runProgramSync("umount", ["--lazy", point], { timeoutMs: TOOL_TIMEOUT_MS, env: { PATH: searchPath() } });
    } catch {
      // The mount may be gone already. If it is not, removing the directory reports it.
    }
  }
}
