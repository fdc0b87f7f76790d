/** An exclusive lock on a file. The kernel releases it when the process ends, so it is never stale. */
import { type FileHandle, open } from "node:fs/promises";
import { runProgram, TOOL_TIMEOUT_MS } from "../programs/run-program.ts";
import { searchPath } from "../programs/environment.ts";

/** The exit code of flock(1) if the lock is held. */
const TAKEN = 1;

/** Returns undefined if the lock is held. Only the file's owner can open it, and so take the lock. Without flock(1), nothing is locked. */
export async function tryLockFile(path: string): Promise<AsyncDisposable | undefined> {
  await using cleanup = new AsyncDisposableStack();
  const file = cleanup.use(await open(path, "a", 0o600));
  return (await flock(file)) === TAKEN ? undefined : cleanup.move();
}

/** The lock belongs to the open file, so it outlasts flock(1). Returns its exit code, or undefined if it is not installed. */
async function flock(file: FileHandle): Promise<number | undefined> {
  const options = { timeoutMs: TOOL_TIMEOUT_MS, env: { PATH: searchPath() }, descriptor: file.fd, acceptsAnyStatus: true };
  try {
    return (await runProgram("flock", ["--exclusive", "--nonblock", "3"], options)).status;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "ENOENT") return undefined;
    throw error;
  }
}
