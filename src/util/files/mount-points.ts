/** Reads the mount table of Linux. */
import { readFile } from "node:fs/promises";
import { join } from "node:path";

export const MOUNT_TABLE = "/proc/self/mountinfo";

export interface MountEntry {
  /** The device number, as `major:minor`. */
  readonly device: string;
  readonly point: string;
  /** The type of its file system. */
  readonly type: string;
  readonly source: string;
  /** The options of its file system, which all mounts of that share. */
  readonly options: readonly string[];
}

/** Lists the mount points of this process, without accessing them. Rejects with a system error, also on a host without /proc. */
export async function readMountPoints(): Promise<string[]> {
  return [...new Set((await readMounts()).map(({ point }) => point))];
}

/** If a mount point has several mounts, the last is visible. Rejects like `readMountPoints`. */
export async function readMounts(table: string = MOUNT_TABLE): Promise<MountEntry[]> {
  return parseMounts(await readFile(table, "utf8"));
}

export function parseMounts(table: string): MountEntry[] {
  const lines = table.split("\n").filter((line) => line !== "");
  return lines.map((line) => {
    const [, , device = "", , point = "", ...rest] = line.split(" ");
    // A hyphen ends the optional fields, whose number varies.
    const [type = "", source = "", options = ""] = rest.slice(rest.indexOf("-") + 1);
    return { device, point: unescaped(point), type, source: unescaped(source), options: options.split(",") };
  });
}

/** Returns the visible mount that contains a path without symbolic links. */
export function mountContaining(mounts: readonly MountEntry[], path: string): MountEntry | undefined {
  const inside = join(path, "/");
  const above = mounts.filter(({ point }) => inside.startsWith(join(point, "/")));
  return above.sort((a, b) => a.point.length - b.point.length).at(-1);
}

/** The kernel writes white space and backslashes as octal escapes. */
function unescaped(field: string): string {
  return field.replace(/\\([0-7]{3})/g, (_, octal: string) => String.fromCharCode(Number.parseInt(octal, 8)));
}
