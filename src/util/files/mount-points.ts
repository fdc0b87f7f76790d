import { readFile } from "node:fs/promises";

export interface MountEntry {
  readonly point: string;
  /** The type of its file system. */
  readonly type: string;
  readonly source: string;
}

/** Lists the mount points of this process, without accessing them. Rejects with a system error, also on a host without /proc. */
export async function readMountPoints(): Promise<string[]> {
  return [...new Set((await readMounts()).map(({ point }) => point))];
}

/** If a mount point has several mounts, the last is visible. Rejects like `readMountPoints`. */
export async function readMounts(): Promise<MountEntry[]> {
  const lines = (await readFile("/proc/self/mountinfo", "utf8")).trimEnd().split("\n");
  const unescape = (field: string): string => field.replace(/\\([0-7]{3})/g, (_, octal: string) => String.fromCharCode(Number.parseInt(octal, 8)));
  return lines.map((line) => {
    const [type = "", source = ""] = line.split(" - ")[1]?.split(" ") ?? [];
    return { point: unescape(line.split(" ")[4] ?? ""), type, source };
  });
}
