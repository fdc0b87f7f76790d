import { lstat, unlink } from "node:fs/promises";
import { connect } from "node:net";
import { dirname } from "node:path";
import { makeDirectory } from "../../util/files/make-directory.ts";

/** Prepares `path` for a Unix socket. Removes a stale socket that a killed process left there, and leaves anything else in place. */
export async function prepareSocketPath(path: string): Promise<void> {
  await makeDirectory(dirname(path), 0o755);
  const found = await lstat(path).catch(() => undefined);
  if (found?.isSocket() === true && !(await isServed(path))) await unlink(path);
}

function isServed(path: string): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = connect({ path }, () => {
      socket.destroy();
      resolve(true);
    });
    socket.once("error", ({ code }: NodeJS.ErrnoException) => resolve(code !== "ECONNREFUSED"));
  });
}
