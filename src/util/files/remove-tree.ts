import { existsSync } from "node:fs";
import { realpath } from "node:fs/promises";
import { basename, dirname, join } from "node:path";
import { BULK_TIMEOUT_MS, runProgram, TOOL_TIMEOUT_MS } from "../programs/run-program.ts";
import { searchPath } from "../programs/environment.ts";
import { MesarchError } from "../base/errors.ts";
import { shellQuote } from "../base/shell-quote.ts";
import { MOUNT_TABLE, readMountPoints } from "./mount-points.ts";

const isLinux = existsSync(MOUNT_TABLE);

/**
 * Removes what tasks could write to, and nothing that it only leads to. What is mounted in it may be anybody's, and a
 * bind mount looks like any other directory: with a mount at or below `path` nothing is removed, and this rejects with
 * `conflict`, which names it. Rejects with an error of rm(1) otherwise.
 *
 * By rm(1), which holds on to the directories it goes down into. Node's goes by their paths, and a process of the task's
 * user that puts a link in place of a directory meanwhile would let root remove what that leads to.
 */
export async function removeTree(path: string): Promise<void> {
  const mount = await mountIn(path);
  if (mount !== undefined) {
    throw new MesarchError("conflict", `${path} was not removed, because ${mount} is mounted`, { remedy: `Run: umount ${shellQuote(mount)}` });
  }
  const options = { timeoutMs: BULK_TIMEOUT_MS, env: { PATH: searchPath() }, inForeground: true };
  await runProgram("rm", ["-rf", ...(isLinux ? ["--one-file-system"] : []), "--", path], options);
}

/** A mount point at or below `path`, if there is any. Rejects where mounts cannot be seen. */
async function mountIn(path: string): Promise<string | undefined> {
  // Mounts are told by real paths; a last link is not followed, as it is what would be removed.
  const parent = await realpath(dirname(path)).catch(() => undefined);
  if (parent === undefined) return undefined;
  const real = join(parent, basename(path));
  return (await mountPoints()).find((point) => point === real || point.startsWith(`${real}/`));
}

export async function mountPoints(): Promise<string[]> {
  if (!isLinux) {
    const { stdout } = await runProgram("mount", [], { timeoutMs: TOOL_TIMEOUT_MS, env: { PATH: searchPath() } });
    return [...stdout.matchAll(/ on (\/.*?)(?: type \S+)? \([^()]*\)$/gm)].map(([, point]) => point!);
  }
  return readMountPoints();
}
