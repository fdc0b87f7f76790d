/** An operator can move a part of the work directory to a larger disk, and leave a symbolic link in its place. */
import { readdir, realpath, stat } from "node:fs/promises";
import { join } from "node:path";

/** Returns the real paths of the directories outside `parent` to which its entries lead. Rejects with a system error. */
export async function linkedDirectories(parent: string): Promise<string[]> {
  const inside = join(await realpath(parent), "/");
  const found: string[] = [];
  for (const entry of await readdir(parent, { withFileTypes: true })) {
    const path = join(parent, entry.name);
    if (entry.isSymbolicLink() && (await stat(path).catch(() => undefined))?.isDirectory() === true) found.push(await realpath(path));
  }
  return found.filter((path) => !path.startsWith(inside));
}
