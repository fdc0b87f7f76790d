/** Reads the files that a Compose file names. */
import { lstatSync, readdirSync, readFileSync, readlinkSync, realpathSync, statSync } from "node:fs";
import { dirname, resolve } from "node:path";
import type { LocalEntry, LocalStats } from "../compose/sources.ts";

export const MAX_FILE_BYTES = 1024 * 1024;

export function readLocal(path: string): LocalEntry | undefined {
  const stats = statSync(path, { throwIfNoEntry: false });
  if (stats === undefined) return undefined;
  if (stats.isDirectory()) return { kind: "directory", names: readdirSync(path) };
  if (!stats.isFile() && path !== "/dev/null") throw new Error("it is not a regular file");
  if (stats.size > MAX_FILE_BYTES) throw new Error(`it is larger than ${MAX_FILE_BYTES / 1024} KiB`);
  return { kind: "file", content: readFileSync(path), isExecutable: (stats.mode & 0o100) !== 0 };
}

export function statLocal(path: string): LocalStats | undefined {
  // With a slash at its end, the path of a link would name its target.
  const own = lstatSync(resolve(path), { throwIfNoEntry: false });
  if (own === undefined) return undefined;
  const isLink = own.isSymbolicLink();
  const stats = isLink ? statSync(path, { throwIfNoEntry: false }) : own;
  if (stats === undefined)
    return { kind: "other", size: 0, isLink, realPath: resolve(realpathSync.native(dirname(path)), readlinkSync(resolve(path))) };
  const kind = stats.isDirectory() ? "directory" : stats.isFile() ? "file" : "other";
  return { kind, size: stats.size, isLink, realPath: realpathSync.native(path) };
}
