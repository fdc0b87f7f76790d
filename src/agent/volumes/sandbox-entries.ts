/**
 * A volume appears in the sandbox of a plain process as a symbolic link. Nothing is mounted there in the host's namespace, so no
 * removal, ownership change or measurement of a sandbox can reach a volume's data.
 */
import { type FileHandle, open, readlink, rmdir, symlink, unlink } from "node:fs/promises";
import { basename, dirname, join } from "node:path";
import { pathComponents } from "../../core/model/containers/privileges.ts";
import type { UserIds } from "../../core/model/access/run-user.ts";
import { badPath } from "../../core/model/volumes/volume-paths.ts";
import { fileTrouble } from "../../util/base/file-errors.ts";
import { makeDirectory } from "../../util/files/make-directory.ts";
import { descriptorPath, O_PATH } from "../../util/files/open-path.ts";
import { walkPath } from "../util/path-walk.ts";

const PATH_ERRORS = ["EEXIST", "ENOTEMPTY", "ENOTDIR", "ELOOP", "ENAMETOOLONG", "EACCES"];

/** Replaces an empty directory. Rejects with `invalid` if anything else is in the way. */
export async function linkInSandbox(sandbox: string, path: string, target: string, user: UserIds): Promise<void> {
  try {
    await using parent = await openParent(sandbox, path, user);
    const entry = join(descriptorPath(parent, join(sandbox, dirname(path))), basename(path));
    if ((await readlink(entry).catch(() => undefined)) === target) return;
    await rmdir(entry).catch(() => {});
    await symlink(target, entry);
  } catch (error) {
    if (!PATH_ERRORS.includes((error as NodeJS.ErrnoException).code ?? "")) throw error;
    throw badPath(path, fileTrouble(error));
  }
}

/** Does nothing unless the link to this target is there. */
export async function unlinkInSandbox(sandbox: string, path: string, target: string): Promise<void> {
  await using parent = await openParent(sandbox, path, undefined).catch(() => undefined);
  if (parent === undefined) return;
  const entry = join(descriptorPath(parent, join(sandbox, dirname(path))), basename(path));
  if ((await readlink(entry).catch(() => undefined)) === target) await unlink(entry);
}

async function openParent(sandbox: string, path: string, createFor: UserIds | undefined): Promise<FileHandle> {
  if (process.platform === "linux") return walkPath(sandbox, pathComponents(dirname(path)), { createFor });
  // On other systems tasks have the rights of their agent.
  if (createFor !== undefined) await makeDirectory(join(sandbox, dirname(path)), 0o755);
  return open(join(sandbox, dirname(path)), O_PATH);
}
