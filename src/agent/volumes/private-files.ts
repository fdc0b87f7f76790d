/**
 * Records the files of filled directories that only their owner may read. They are secrets, so the files API does not send them: its
 * callers need only the right to read the sandbox.
 *
 *     .mesarch-fill/private/<hash of the path in the volume>
 *
 * A path that ends with a slash stands for everything below it.
 */
import { type FileHandle, lstat, writeFile } from "node:fs/promises";
import { join, posix } from "node:path";
import { walkPath } from "../util/path-walk.ts";
import { KEPT_INFIX } from "./file-edits.ts";
import { type FileList, kindOf, nameOf, pathIn } from "./file-list.ts";

/** The directory at the top of a volume in which the agent keeps the state of its filled directories. */
export const FILL_STATE = ".mesarch-fill";

const PRIVATE = "private";

/** Call it before the files of `list` are moved to `path`. Without a list, all files there count as private. */
export async function markPrivateFiles(state: FileHandle, path: readonly string[], list: FileList | undefined): Promise<void> {
  const { uid, gid } = await state.stat();
  await using markers = await walkPath(pathIn(state), [PRIVATE], { createFor: { uid, gid, groups: [] } });
  const mark = (name: string): Promise<void> =>
    writeFile(pathIn(markers, nameOf([...path, name])), "", { flag: "wx" }).catch((error: NodeJS.ErrnoException) => {
      if (error.code !== "EEXIST") throw error;
    });
  if (list === undefined) return await mark("");
  const closed = new Set<string>();
  for (const [name, file] of list) {
    if ((file.mode & 0o044) !== 0 && !closed.has(posix.dirname(name))) continue;
    if (kindOf(file) === "directory") closed.add(name);
    if (kindOf(file) === "file") await mark(name);
  }
}

/** `path` is relative to the volume, and has no symbolic links. The state has copies of such files. */
export async function isPrivateFile(volume: string, path: string): Promise<boolean> {
  if (path.startsWith(`${FILL_STATE}/`)) return true;
  const directories = Array.from(path.matchAll(/\//g), ({ index }) => path.slice(0, index + 1));
  for (const each of [path.split(KEPT_INFIX, 1)[0]!, ...directories]) {
    if ((await lstat(join(volume, FILL_STATE, PRIVATE, nameOf([each]))).catch(() => undefined)) !== undefined) return true;
  }
  return false;
}
