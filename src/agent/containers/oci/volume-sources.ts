/** Finds the files that volumes come from. Tasks can change these paths meanwhile, so no symbolic link of theirs is followed. */
import { type FileHandle, lstat, mkdir, readlink, realpath, writeFile } from "node:fs/promises";
import { basename, dirname, join, relative, resolve } from "node:path";
import { MesarchError } from "../../../util/base/errors.ts";
import { fileTrouble } from "../../../util/base/file-errors.ts";
import { descriptorPath } from "../../../util/files/open-path.ts";
import { onHostPath } from "../../util/host-paths.ts";
import { ACCESS, mayAccess, walkPath } from "../../util/path-walk.ts";
import { coveringHostPath, pathComponents } from "../../../core/model/containers/privileges.ts";
import type { RunVolume } from "../../../core/interfaces/run-container.ts";
import type { RunGrant } from "../../../wire/gen/mesarch/v1/registry.ts";
import { quote } from "../monitor/launch-script.ts";
import type { ContainerUser } from "./configuration.ts";

/** A task can cause any other error by its choice of a path, even a full disk, and must not make the agent pause all starts that way. */
const HOST_ERRORS = ["EMFILE", "ENFILE", "ENOMEM", "EAGAIN"];
/** As in Linux. */
const MAX_LINKS = 40;

/** Opens a path below a sandbox, and creates its missing directories for the user. The caller closes it. */
export function openInSandbox(sandbox: string, path: string, user: ContainerUser): Promise<FileHandle> {
  return walkPath(sandbox, pathComponents(path), { createFor: user }).catch((error: unknown) => rejectVolume(path, error));
}

/**
 * Checks the source of a volume, and returns shell commands that mount it at `staging`, which only root can change.
 * The commands fail unless they mounted the file that was checked: the runtime would follow whatever took its place.
 */
export async function stageVolume(
  volume: RunVolume,
  sandbox: string,
  user: ContainerUser,
  grant: RunGrant | undefined,
  staging: string,
): Promise<string[]> {
  const { source, within = sandbox } = volume;
  const { stats, real } = await onHostPath(source, async () => {
    await using found = source.startsWith("/") ? await openHostPath(volume, user, grant!) : await openInSandbox(within, source, user);
    const stats = await found.stat({ bigint: true });
    return { stats, real: await realpath(descriptorPath(found, source)).catch((error: unknown) => rejectVolume(source, error)) };
  });
  await mkdir(stats.isDirectory() ? staging : dirname(staging), { recursive: true, mode: 0o700 });
  if (!stats.isDirectory()) await writeFile(staging, "");
  // Another guest may give a shared directory a new owner meanwhile.
  const [format, identity] =
    volume.isShared === true ? ["%d:%i", `${stats.dev}:${stats.ino}`] : ["%d:%i:%u", `${stats.dev}:${stats.ino}:${stats.uid}`];
  return [
    `mount --rbind ${quote(real)} ${quote(staging)}`,
    orFail(`[ "$(stat -c ${format} ${quote(staging)})" = ${identity} ]`, `volume ${source} was replaced while the task was starting`),
  ];
}

/**
 * The runtime creates a missing mount point or working directory, and enters the latter, as root. Rejects with `invalid` if `path` is
 * inside a volume from the host where the user could not do that. This does not cover a path that gets there through a symbolic link.
 */
export async function checkPathInVolume(path: string, volumes: readonly RunVolume[], user: ContainerUser, grant: RunGrant): Promise<void> {
  const enclosing = volumes.filter(({ target }) => path.startsWith(join(target, "/")));
  const volume = enclosing.toSorted((a, b) => a.target.length - b.target.length).at(-1);
  if (volume?.source.startsWith("/") !== true || path === volume.target) return;
  const source = join(volume.source, relative(volume.target, path));
  await onHostPath(volume.source, () => checkHostPathInVolume(source, volume, user, grant));
}

async function checkHostPathInVolume(source: string, volume: RunVolume, user: ContainerUser, grant: RunGrant): Promise<void> {
  await using parent = await openHostPath({ ...volume, source: dirname(source), isMade: !volume.isReadOnly }, user, grant);
  try {
    await (await walkPath(descriptorPath(parent, source), [basename(source)], { as: user })).close();
  } catch (error) {
    const isCreatable = (error as NodeJS.ErrnoException).code === "ENOENT" && mayAccess(await parent.stat(), user, ACCESS.write);
    if (!isCreatable) rejectVolume(source, error);
  }
}

/** Returns a shell command that prints the message and fails if `test` does. */
export function orFail(test: string, message: string): string {
  return `{ ${test} || { printf '%s\\n' ${quote(message)} >&2; false; }; }`;
}

/** The operator vouches for the path up to the granted directory. Below it, the rights of the task's user apply. Call it inside `onHostPath`. */
export async function openHostPath({ source: path, isReadOnly, isMade }: RunVolume, user: ContainerUser, grant: RunGrant): Promise<FileHandle> {
  const granted = coveringHostPath(grant, { kind: "hostPath", path, isReadOnly })!.path;
  try {
    const root = await followLinksOfRoot(granted);
    await using base = await walkPath("/", pathComponents(root));
    // A link that stays inside the granted directory is fine. The walk refuses any other.
    const real = await realpath(path).catch(() => undefined);
    const resolved = real === undefined ? [".."] : pathComponents(relative(root, real));
    const below = resolved[0] === ".." ? pathComponents(relative(granted, path)) : resolved;
    return await walkPath(descriptorPath(base, root), below, { as: user, createFor: isMade === true ? user : undefined });
  } catch (error) {
    return rejectVolume(path, error);
  }
}

/** Resolves the symbolic links that root owns, one at a time, because their targets may lead through links of a task. */
async function followLinksOfRoot(path: string, linksLeft = MAX_LINKS): Promise<string> {
  const components = pathComponents(path);
  let directory = "/";
  for (const [at, name] of components.entries()) {
    const stats = await lstat(join(directory, name));
    if (stats.isSymbolicLink() && stats.uid === 0 && linksLeft > 0) {
      return followLinksOfRoot(resolve(directory, await readlink(join(directory, name)), ...components.slice(at + 1)), linksLeft - 1);
    }
    directory = join(directory, name);
  }
  return directory;
}

/** Throws `invalid` if the task's path caused the error, and the error itself otherwise. */
export function rejectVolume(path: string, cause: unknown): never {
  const { code = "", message, errno } = cause as NodeJS.ErrnoException;
  if (cause instanceof MesarchError || code === "" || HOST_ERRORS.includes(code)) throw cause;
  throw new MesarchError("invalid", `volume ${JSON.stringify(path)}: ${errno === undefined ? message : fileTrouble(cause)}`, { cause });
}
