import { rmSync } from "node:fs";
import { endAbandonedRuns, killAbandonedRuns } from "../cli/abandoned-runs.ts";
import { unmountBelow } from "../cli/dev/unmount-below.ts";
import { MesarchError } from "../util/base/errors.ts";
import { removeTree } from "../util/files/remove-tree.ts";

const MIN_KILL_TIMEOUT_MS = 10_000;

/** The files and processes of a test cluster. */
export interface Footprint {
  readonly directory: string;
  readonly workDirectories: readonly string[];
  readonly pids: readonly number[];
}

/** Kills the tasks and removes the files of a cluster whose daemons have been killed. */
export async function cleanUp({ directory, workDirectories }: Footprint, timeoutMs: number = 0): Promise<void> {
  const { left } = await endAbandonedRuns(workDirectories, Math.max(timeoutMs, MIN_KILL_TIMEOUT_MS));
  if (left > 0) throw new MesarchError("timed_out", `${left} tasks could not be killed`, { remedy: `Their sandboxes are in ${directory}.` });
  unmountBelow(directory);
  await removeTree(directory);
}

/** The part of `cleanUp` that an exit handler can do, because it needs no waiting. */
export function cleanUpAtExit({ directory, workDirectories }: Footprint, etcdDirectory: string | undefined): void {
  killAbandonedRuns(workDirectories);
  unmountBelow(directory);
  rmSync(directory, { recursive: true, force: true });
  if (etcdDirectory !== undefined) rmSync(etcdDirectory, { recursive: true, force: true });
}
