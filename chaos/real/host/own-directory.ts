import { lstatSync, mkdirSync } from "node:fs";
import { MesarchError } from "../../../src/util/base/errors.ts";

const WRITABLE_BY_OTHERS = 0o022;

/** Creates a directory with a predictable name in a shared place, and returns its path. Throws if another user controls it. */
export function ownDirectory(path: string): string {
  mkdirSync(path, { recursive: true, mode: 0o755 });
  const stats = lstatSync(path);
  if (stats.isDirectory() && stats.uid === process.getuid!() && (stats.mode & WRITABLE_BY_OTHERS) === 0) return path;
  throw new MesarchError("invalid", `${path} is a link, or another user can write to it. Remove it, or set TMPDIR to another directory`);
}
