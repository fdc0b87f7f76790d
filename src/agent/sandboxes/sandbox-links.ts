/** Links a sandbox into another sandbox, as `<folder>/<name>`. */
import { constants } from "node:fs";
import { mkdir, open, symlink, unlink, type FileHandle } from "node:fs/promises";
import { join } from "node:path";
import { descriptorPath } from "../../util/files/open-path.ts";

export interface SandboxLink {
  /** The outer sandbox, which must exist. */
  readonly sandbox: string;
  readonly folder: string;
  readonly name: string;
}

/** Creates the link, replacing an existing link with this name. */
export async function link(target: string, { sandbox, folder: folderName, name }: SandboxLink): Promise<void> {
  await using outer = await openDirectory(sandbox);
  const path = join(descriptorPath(outer, sandbox), folderName);
  const { uid, gid } = await outer.stat();
  const isNew = await mkdir(path, 0o755).then(() => true, ignoreExisting);
  await using folder = await openDirectory(path);
  if (isNew && process.getuid?.() === 0) await folder.chown(uid, gid);
  const linkPath = join(descriptorPath(folder, path), name);
  await unlink(linkPath).catch(() => {});
  await symlink(target, linkPath).catch(ignoreExisting);
}

export async function unlinkFrom({ sandbox, folder: folderName, name }: SandboxLink): Promise<void> {
  await using outer = await openDirectory(sandbox);
  const path = join(descriptorPath(outer, sandbox), folderName);
  await using folder = await openDirectory(path);
  await unlink(join(descriptorPath(folder, path), name));
}

/** The task can modify its sandbox, so symbolic links are not followed, and later steps go through the open handle. */
function openDirectory(path: string): Promise<FileHandle> {
  return open(path, constants.O_RDONLY | constants.O_DIRECTORY | constants.O_NOFOLLOW);
}

function ignoreExisting(error: NodeJS.ErrnoException): false {
  if (error.code !== "EEXIST") throw error;
  return false;
}
