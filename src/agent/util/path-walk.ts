/**
 * Resolves paths that a task can influence, on behalf of an agent that runs as root. Each component is opened relative to the descriptor
 * of its parent and no symbolic link is followed, so replacing a component meanwhile cannot redirect the walk. Needs Linux.
 */
import { constants, type Stats } from "node:fs";
import { chown, type FileHandle, mkdir, open, readdir } from "node:fs/promises";
import type { UserIds } from "../../core/model/access/run-user.ts";
import { O_PATH, descriptorPath } from "../../util/files/open-path.ts";

export const ACCESS = { read: 4, write: 2, search: 1 } as const;

/** Applies the permission bits of a file. POSIX ACLs are not consulted. */
export function mayAccess({ uid, gid, mode }: Stats, user: UserIds, access: number): boolean {
  const shift = uid === user.uid ? 6 : gid === user.gid || user.groups.includes(gid) ? 3 : 0;
  return user.uid === 0 || ((mode >> shift) & access) === access;
}

export interface WalkOptions {
  /** The walk fails with EACCES where this user may not search a directory, or may not create a missing one. */
  readonly as?: UserIds | undefined;
  /** Missing components become directories of this user. Without it, they fail with ENOENT. */
  readonly createFor?: UserIds | undefined;
  /** Called for each component with its parent directory. It may throw to end the walk. */
  readonly inspect?: (component: Stats, parent: Stats) => void;
}

/**
 * Returns an O_PATH handle of `components` below `base`, which is trusted. The caller closes it. Rejects with a system error: ELOOP for a
 * symbolic link, and EINVAL for "..".
 */
export async function walkPath(base: string, components: readonly string[], options: WalkOptions = {}): Promise<FileHandle> {
  let current = await open(base, O_PATH);
  for (const name of components) {
    await using parent = current;
    current = await openComponent(parent, name, options);
  }
  return current;
}

async function openComponent(parent: FileHandle, name: string, options: WalkOptions): Promise<FileHandle> {
  if (name === "..") throw systemError("EINVAL", "the path contains '..'");
  const directory = await parent.stat();
  if (!directory.isDirectory()) throw systemError("ENOTDIR", "a component of its path is a file");
  requireAccess(directory, options.as, ACCESS.search);
  const path = `${descriptorPath(parent, "")}/${name}`;
  const opened = await open(path, O_PATH | constants.O_NOFOLLOW).catch((error: NodeJS.ErrnoException) => {
    if (error.code !== "ENOENT" || options.createFor === undefined) throw error;
    requireAccess(directory, options.as, ACCESS.write);
    return createDirectory(path, options.createFor);
  });
  try {
    const component = await opened.stat();
    if (component.isSymbolicLink()) throw systemError("ELOOP", `${name} is a symbolic link`);
    options.inspect?.(component, directory);
    return opened;
  } catch (error) {
    await opened.close();
    throw error;
  }
}

async function createDirectory(path: string, { uid, gid }: UserIds): Promise<FileHandle> {
  await mkdir(path, 0o755).catch((error: NodeJS.ErrnoException) => {
    if (error.code !== "EEXIST") throw error;
  });
  const opened = await open(path, O_PATH | constants.O_NOFOLLOW);
  try {
    // Another directory may have been moved here since, and must not be given away.
    const [found, pinned] = [await opened.stat(), descriptorPath(opened, path)];
    if (found.isDirectory() && found.uid === process.getuid?.() && (await readdir(pinned)).length === 0) await chown(pinned, uid, gid);
    return opened;
  } catch (error) {
    await opened.close();
    throw error;
  }
}

/** Throws EACCES unless the user has this access. Without a user, every access is allowed. */
export function requireAccess(file: Stats, user: UserIds | undefined, access: number): void {
  if (user !== undefined && !mayAccess(file, user, access)) throw systemError("EACCES", "permission denied");
}

function systemError(code: string, message: string): NodeJS.ErrnoException {
  return Object.assign(new Error(message), { code });
}
