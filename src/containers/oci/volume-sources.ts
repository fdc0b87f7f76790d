/** Finds the files that volumes come from. Tasks can change these paths meanwhile, so no symbolic link of theirs is followed. */
import { type FileHandle, lstat, mkdir, realpath, writeFile } from "node:fs/promises";
import { dirname, join, relative } from "node:path";
import { MesarchError } from "../../base/errors.ts";
import { fileTrouble } from "../../base/file-errors.ts";
import { wayTo } from "../../files/open-path.ts";
import { walkPath } from "../../files/path-walk.ts";
import { coveringHostPath, pathComponents } from "../../model/privileges.ts";
import type { RunVolume } from "../../ports/run-container.ts";
import type { RunGrant } from "../../wire/gen/mesarch/v1/registry.ts";
import { quote } from "../monitor/launch-script.ts";
import type { ContainerUser } from "./configuration.ts";

/** The errors that a task causes by its own path. Any other error is a problem of the host. */
const PATH_ERRORS = ["ELOOP", "ENOTDIR", "EINVAL", "EACCES", "ENOENT", "EROFS"];

/** Opens a path below a sandbox, and creates its missing directories for the user. The caller closes it. */
export function openInSandbox(sandbox: string, path: string, user: ContainerUser): Promise<FileHandle> {
  return walkPath(sandbox, pathComponents(path), { createFor: user }).catch((error: unknown) => rejectVolume(path, error));
}

/**
 * Checks the source of a restricted run's volume, and returns shell commands that mount it at `staging`, which only root can change.
 * The commands fail unless they mounted the file that was checked: the runtime would follow whatever took its place.
 */
export async function stageVolume(volume: RunVolume, sandbox: string, user: ContainerUser, grant: RunGrant, staging: string): Promise<string[]> {
  const { source, within = sandbox } = volume;
  await using found = source.startsWith("/") ? await openHostPath(volume, user, grant) : await openInSandbox(within, source, user);
  const stats = await found.stat({ bigint: true });
  await mkdir(stats.isDirectory() ? staging : dirname(staging), { recursive: true, mode: 0o700 });
  if (!stats.isDirectory()) await writeFile(staging, "");
  const identity = `${stats.dev}:${stats.ino}:${stats.uid}`;
  return [
    `mount --rbind ${quote(await realpath(wayTo(found, source)))} ${quote(staging)}`,
    orFail(`[ "$(stat -c %d:%i:%u ${quote(staging)})" = ${identity} ]`, `volume ${source} was replaced while the task was starting`),
  ];
}

/** Returns a shell command that prints the message and fails if `test` does. */
export function orFail(test: string, message: string): string {
  return `{ ${test} || { printf '%s\\n' ${quote(message)} >&2; false; }; }`;
}

/** The operator vouches for the path up to the granted directory. Below it, the rights of the task's user apply. */
async function openHostPath({ source: path, isReadOnly, isMade }: RunVolume, user: ContainerUser, grant: RunGrant): Promise<FileHandle> {
  const granted = coveringHostPath(grant, { kind: "hostPath", path, isReadOnly })!.path;
  try {
    const root = await followLinksOfRoot(granted);
    await using base = await walkPath("/", pathComponents(root));
    // A link that stays inside the granted directory is fine. The walk refuses any other.
    const real = await realpath(path).catch(() => undefined);
    const resolved = real === undefined ? [".."] : pathComponents(relative(root, real));
    const below = resolved[0] === ".." ? pathComponents(relative(granted, path)) : resolved;
    return await walkPath(wayTo(base, root), below, { as: user, createFor: isMade === true ? user : undefined });
  } catch (error) {
    return rejectVolume(path, error);
  }
}

async function followLinksOfRoot(path: string): Promise<string> {
  let resolved = "/";
  for (const name of pathComponents(path)) {
    resolved = join(resolved, name);
    const stats = await lstat(resolved);
    if (stats.isSymbolicLink() && stats.uid === 0) resolved = await realpath(resolved);
  }
  return resolved;
}

/** Throws `invalid` if the task's path caused the error, and the error itself otherwise. */
export function rejectVolume(path: string, cause: unknown): never {
  const { code = "", message, errno } = cause as NodeJS.ErrnoException;
  if (!PATH_ERRORS.includes(code)) throw cause;
  throw new MesarchError("invalid", `volume ${JSON.stringify(path)}: ${errno === undefined ? message : fileTrouble(cause)}`, { cause });
}
