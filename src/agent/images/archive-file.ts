/** Opens the file of an image archive with the rights of the run that names it. */
import { constants } from "node:fs";
import { type FileHandle, open, realpath, stat } from "node:fs/promises";
import { MesarchError } from "../../util/base/errors.ts";
import { fileTrouble } from "../../util/base/file-errors.ts";
import { descriptorPath } from "../../util/files/open-path.ts";
import { ACCESS, requireAccess, walkPath } from "../util/path-walk.ts";
import { pathComponents } from "../../core/model/containers/privileges.ts";
import type { UserIds } from "../../core/model/access/run-user.ts";
import type { ArchiveReference } from "../../core/model/images/image-reference.ts";

/** Without O_NONBLOCK, opening a pipe would wait for its writer. */
const READ = constants.O_RDONLY | constants.O_NONBLOCK;

export interface OpenArchive {
  readonly file: FileHandle;
  readonly path: string;
  /** The text after `#`, which names one of the archive's images. */
  readonly chosen?: string | undefined;
}

/** A path of the form `FILE#NAME` names an image in FILE, unless a file with the whole name can be opened. */
export async function openArchive(reference: ArchiveReference, user: UserIds | undefined): Promise<OpenArchive> {
  try {
    return { file: await openFile(reference, user), path: reference.path };
  } catch (error) {
    const parts = splitChoice(reference);
    if (parts === undefined) throw error;
    return { file: await openFile({ ...reference, path: parts.path }, user), ...parts };
  }
}

export async function openArchiveFile(reference: ArchiveReference, user: UserIds | undefined): Promise<FileHandle> {
  return (await openArchive(reference, user)).file;
}

function splitChoice({ path, tag }: ArchiveReference): Omit<OpenArchive, "file"> | undefined {
  const at = path.lastIndexOf("#");
  return tag !== undefined || at === -1 ? undefined : { path: path.slice(0, at), chosen: path.slice(at + 1) };
}

/** `user` is that of a restricted run. It does not apply to the archives that the operator provides by `--docker-registry`, which have a tag. */
async function openFile({ path, tag }: ArchiveReference, user: UserIds | undefined): Promise<FileHandle> {
  if (user !== undefined && tag === undefined) {
    // One message for all causes, so that it does not reveal which files exist.
    return openAs(path, user).catch((cause: unknown) => {
      throw new MesarchError("refused", `${path} is not a file that the task's user can read`, { cause });
    });
  }
  return open(path, READ).catch((cause: NodeJS.ErrnoException) => {
    const remedy = "It must be a file on the agent's host, as written by docker save.";
    throw new MesarchError(cause.code === "ENOENT" ? "not_found" : "invalid", `${path} cannot be read: ${fileTrouble(cause)}`, { remedy, cause });
  });
}

/** Changes whenever the archive is replaced or rewritten. Returns undefined if it does not exist. */
export async function archiveRevision(reference: ArchiveReference): Promise<string | undefined> {
  const { path, tag = "" } = reference;
  const stats = await stat(path, { bigint: true })
    .catch(() => stat(splitChoice(reference)?.path ?? path, { bigint: true }))
    .catch(() => undefined);
  return stats && `${stats.dev}:${stats.ino}:${stats.size}:${stats.mtimeNs}:${stats.ctimeNs}:${tag}`;
}

async function openAs(path: string, user: UserIds): Promise<FileHandle> {
  await using found = await walkPath("/", pathComponents(await realpath(path)), { as: user });
  const stats = await found.stat();
  requireAccess(stats, user, ACCESS.read);
  // Opening a device can have side effects.
  if (!stats.isFile()) throw new Error("not a regular file");
  return await open(descriptorPath(found, path), READ);
}
