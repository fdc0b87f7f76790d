/** Reads the files that a Compose file names. */
import { readdirSync, readFileSync, statSync } from "node:fs";
import type { LocalEntry } from "../compose/sources.ts";

export const MAX_FILE_BYTES = 1024 * 1024;

export function readLocal(path: string): LocalEntry | undefined {
  const stats = statSync(path, { throwIfNoEntry: false });
  if (stats === undefined) return undefined;
  if (stats.isDirectory()) return { kind: "directory", names: readdirSync(path) };
  if (!stats.isFile() && path !== "/dev/null") throw new Error("it is not a regular file");
  if (stats.size > MAX_FILE_BYTES) throw new Error(`it is larger than ${MAX_FILE_BYTES / 1024} KiB`);
  return { kind: "file", content: readFileSync(path), isExecutable: (stats.mode & 0o100) !== 0 };
}
