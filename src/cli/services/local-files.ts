/** Reads the files that a Compose file names. */
import { accessSync, constants, lstatSync, readdirSync, readFileSync, readlinkSync, realpathSync, statSync } from "node:fs";
import { dirname, resolve } from "node:path";
import type { LocalEntry, LocalStats } from "../compose/sources.ts";
import { ownerOf } from "../images/directory.ts";

export const MAX_FILE_BYTES = 1024 * 1024;

export function readLocal(path: string): LocalEntry | undefined {
  const stats = statSync(path, { throwIfNoEntry: false });
  if (stats === undefined) return undefined;
  if (stats.isDirectory()) return { kind: "directory", names: readdirSync(path) };
  if (!stats.isFile() && path !== "/dev/null") throw new Error("it is not a regular file");
  if (stats.size > MAX_FILE_BYTES) throw new Error(`it is larger than ${MAX_FILE_BYTES / 1024} KiB`);
  return { kind: "file", content: readFileSync(path) };
}

export function statLocal(path: string): LocalStats | undefined {
  // With a slash at its end, the path of a link would name its target.
  const own = lstatSync(resolve(path), { throwIfNoEntry: false });
  if (own === undefined) return undefined;
  const isLink = own.isSymbolicLink();
  const stats = isLink ? statSync(path, { throwIfNoEntry: false }) : own;
  if (stats === undefined)
    return { kind: "other", size: 0, mode: 0o777, isLink, realPath: resolve(realpathSync.native(dirname(path)), readlinkSync(resolve(path))) };
  const kind = stats.isDirectory() ? "directory" : stats.isFile() ? "file" : "other";
  return {
    kind,
    size: stats.size,
    mode: stats.mode & 0o7777,
    ...ownerOf(stats),
    isReadable: isReadable(path),
    isLink,
    realPath: realpathSync.native(path),
  };
}

function isReadable(path: string): boolean {
  try {
    accessSync(path, constants.R_OK);
    return true;
  } catch {
    return false;
  }
}
