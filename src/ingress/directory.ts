/** Exclusive use of an ingress's directory. */
import { access, rm } from "node:fs/promises";
import { dirname, join } from "node:path";
import { MesarchError } from "../util/base/errors.ts";
import { fileTrouble } from "../util/base/file-errors.ts";
import { tryLockFile } from "../util/files/lock-file.ts";
import { makeDirectory } from "../util/files/make-directory.ts";
import { CONFIG_DIRECTORY } from "./haproxy/names.ts";
import { Haproxy } from "./haproxy/process.ts";
import { HOST_FILE } from "./host-facts.ts";
import { TABLE_FILE } from "./stored-table.ts";

/** Creates the directory if needed, and locks it. */
export async function openDirectory(directory: string): Promise<AsyncDisposable> {
  await makeDirectory(dirname(directory), 0o755);
  await makeDirectory(directory, 0o700);
  return lock(directory);
}

/** Returns false if no HAProxy was running. Rejects while a daemon is running, because that would start it again. */
export async function stopHaproxy(directory: string, graceMs: number): Promise<boolean> {
  try {
    await access(join(directory, "lock"));
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "ENOENT") return false;
    throw new MesarchError("refused", `${directory} cannot be read: ${fileTrouble(error)}`, {
      remedy: "Run this as root, or as the ingress's user.",
    });
  }
  await using _lock = await lock(directory);
  return await new Haproxy(directory).stop(graceMs);
}

/** Deletes the files that contain TLS keys, and the record of the host's agent. HAProxy and the daemon must have stopped. */
export async function deleteKeys(directory: string): Promise<void> {
  for (const name of [CONFIG_DIRECTORY, TABLE_FILE, HOST_FILE]) await rm(join(directory, name), { recursive: true, force: true });
}

async function lock(directory: string): Promise<AsyncDisposable> {
  const held = await tryLockFile(join(directory, "lock"));
  if (held !== undefined) return held;
  throw new MesarchError("conflict", `an ingress daemon is running in ${directory}`, {
    remedy: "Stop it first. On a host that was set up, run mesarch host stop ingress.",
  });
}
