/**
 * Paths that refer to an open file even if it is renamed or replaced. Linux provides them below /proc. Other systems use the original
 * path: there, tasks have the same rights as their agent and gain nothing by redirecting it.
 */
import { constants, existsSync } from "node:fs";
import { type FileHandle, readFile, readlink, realpath } from "node:fs/promises";

const DESCRIPTORS = "/proc/self/fd";
const hasDescriptors = existsSync(DESCRIPTORS);

/** Resolves a file without opening it; Node has no constant for this. The fallback at least avoids blocking on a FIFO. */
export const O_PATH = hasDescriptors ? 0o10000000 : constants.O_NONBLOCK;

/** `name` is the path by which the file was opened. */
export function descriptorPath({ fd }: FileHandle, name: string): string {
  return hasDescriptors ? `${DESCRIPTORS}/${fd}` : name;
}

/** Returns the file's path with symbolic links resolved. */
export function realPathOf(file: FileHandle, name: string): Promise<string> {
  return hasDescriptors ? readlink(descriptorPath(file, name)) : realpath(name);
}

/** Returns an identifier of the mount that contains the file. */
export async function mountOf(file: FileHandle): Promise<string | undefined> {
  if (!hasDescriptors) return String((await file.stat()).dev);
  return /^mnt_id:\s*(\d+)/m.exec(await readFile(`/proc/self/fdinfo/${file.fd}`, "latin1"))?.[1];
}
