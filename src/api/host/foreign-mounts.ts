/** Finds links that lead from a sandbox to another file system, without accessing that one: it may be a network share that hangs (8.18). */
import { readlink, realpath } from "node:fs/promises";
import { join } from "node:path";
import { readMountPoints } from "../../util/files/mount-points.ts";

/** As in Linux. */
const MAX_LINKS = 40;

/** The links of one listing share a read. */
let reading: Promise<ReadonlySet<string>> | undefined;

/**
 * Whether the path `parts` below `root` crosses a mount point that is outside the root and not above it. The kernel would resolve the
 * path in the same way, but reading a link accesses only the directory that contains it.
 */
export async function crossesForeignMount(root: string, parts: readonly string[]): Promise<boolean> {
  const base = parts.length === 0 ? undefined : await realpath(root).catch(() => undefined);
  if (base === undefined) return false;
  const isInside = (path: string, directory: string): boolean => join(path, "/").startsWith(join(directory, "/"));
  const left = join(...parts).split("/");
  let [current, links] = [base, 0];
  while (left.length > 0 && links <= MAX_LINKS) {
    const next = join(current, left.shift()!);
    const isOwn = isInside(next, base) || isInside(base, next) || isInside(root, next);
    if (!isOwn && (await mountPoints()).has(next)) return true;
    const target = await readlink(next).catch((error: NodeJS.ErrnoException) => error);
    if (typeof target === "string") {
      links += 1;
      left.unshift(...target.split("/").filter((name) => name !== ""));
      if (target.startsWith("/")) current = "/";
    } else if (target.code === "EINVAL") current = next;
    else return false;
  }
  return false;
}

/** Empty without /proc. */
function mountPoints(): Promise<ReadonlySet<string>> {
  return (reading ??= readMountPoints()
    .catch(() => [])
    .then((points) => new Set(points))
    .finally(() => (reading = undefined)));
}
