import { readFile } from "node:fs/promises";

/** Lists the mount points of this process, without accessing them. Rejects with a system error, also on a host without /proc. */
export async function readMountPoints(): Promise<string[]> {
  const lines = (await readFile("/proc/self/mountinfo", "utf8")).trimEnd().split("\n");
  const unescape = (field: string): string => field.replace(/\\([0-7]{3})/g, (_, octal: string) => String.fromCharCode(Number.parseInt(octal, 8)));
  return [...new Set(lines.map((line) => unescape(line.split(" ")[4] ?? "")))];
}
