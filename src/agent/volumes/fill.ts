/**
 * Gives a new directory of a persistent volume the files of an image, once (24.5). Its progress is one entry at the top of the volume:
 *
 *     .mesarch-fill/<name>.draft   the files are being unpacked
 *     .mesarch-fill/<name>.ready   they are complete and synced, and are being moved into place
 *     .mesarch-fill/<name>         the directory is not new any more
 *
 * fill-updates.ts applies later changes of the image. Running tasks can change every path in the volume, so each is resolved through descriptors.
 */
import { chmod, chown, type FileHandle, lstat, mkdir, mkdtemp, opendir, readdir, rename, rmdir, stat } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { RootMount } from "../../core/interfaces/run-container.ts";
import { KeyedQueue } from "../../util/async/keyed-queue.ts";
import { MesarchError, toMesarchError } from "../../util/base/errors.ts";
import { BULK_TIMEOUT_MS, failureReason, runProgram } from "../../util/programs/run-program.ts";
import { quote } from "../containers/monitor/launch-script.ts";
import { bindWithoutLinks, mountLine } from "../containers/oci/mount-line.ts";
import { walkPath } from "../util/path-walk.ts";
import { entryOf, nameOf, pathIn, unlessMissing } from "./file-list.ts";
import { DirectoryUpdate, type FilledDirectory, type LeftOut, removeFromState, type UpdateRequest } from "./fill-updates.ts";
import { FILL_STATE } from "./private-files.ts";

const NEEDS_IMAGE = "needs image";
const MAX_ERROR_LENGTH = 300;
/** A directory with more subdirectories than this is not new. */
const MAX_SEARCHED_DIRECTORIES = 256;

export interface FillRequest {
  /** The top of the volume. */
  readonly volume: string;
  /** The components of the directory's path in the volume. There is at least one. */
  readonly path: readonly string[];
  readonly owner: { readonly uid: number; readonly gid: number };
  /** Only the directory itself belongs to `owner`, and its files keep the owners and modes that they have in the image. */
  readonly keepsOwners?: boolean | undefined;
  /** The task may not get files of another user. */
  readonly isRestricted?: boolean | undefined;
  /** That of the directory itself, in octal. */
  readonly mode?: string | undefined;
  /** Set if the directory follows the changes of its image. */
  readonly updates?: UpdateRequest | undefined;
  /** Called only if the files are needed. */
  readonly image: () => Promise<readonly RootMount[]>;
  readonly signal: AbortSignal;
}

type IsMarked = (path: readonly string[]) => Promise<boolean>;

/** The edits that an update has left out, if any. */
type Outcome = LeftOut | undefined | typeof NEEDS_IMAGE;

export class VolumeFiller {
  readonly #volumes = new KeyedQueue();

  /** Returns the edits that an update has left out. Rejects with a system error, an error of the image, or `unavailable`. */
  async fill(request: FillRequest): Promise<LeftOut | undefined> {
    // A pull can take long, so other directories of the volume do not wait for it.
    let mounts: readonly RootMount[] | undefined;
    for (; ; mounts = await request.image()) {
      const outcome = await this.#volumes.run(request.volume, () => advance(request, mounts));
      if (outcome !== NEEDS_IMAGE) return outcome;
    }
  }
}

async function advance(request: FillRequest, mounts: readonly RootMount[] | undefined): Promise<Outcome> {
  const { volume, path, owner, updates, signal } = request;
  signal.throwIfAborted();
  // A backup runs as the volume's owner, and must include the markers.
  const { uid, gid } = await stat(volume);
  await using state = await walkPath(volume, [FILL_STATE], { createFor: { uid, gid, groups: [] } });
  const isNew = (await entryOf(state, nameOf(path))) === undefined;
  if (!isNew && updates === undefined) return undefined;
  await using target = await walkPath(volume, path, { createFor: { ...owner, groups: [] } });
  const directory = { state, target, path, signal };
  if (isNew && !(await fillNew(directory, request, mounts))) return NEEDS_IMAGE;
  return updates && (await update(directory, await DirectoryUpdate.open(directory, updates), request, mounts));
}

/** Returns false if it cannot continue without the image's mounts. */
async function fillNew(directory: FilledDirectory, request: FillRequest, mounts: readonly RootMount[] | undefined): Promise<boolean> {
  const { state, target, path, signal } = directory;
  const isMarked: IsMarked = async (below) => (await entryOf(state, nameOf(below))) !== undefined;
  const name = nameOf(path);
  const [draft, ready] = [`${name}.draft`, `${name}.ready`];
  if ((await entryOf(state, ready)) === undefined) {
    if (await hasFiles(target, path, isMarked)) {
      await mkdir(pathIn(state, name), 0o755);
      return true;
    }
    if (mounts === undefined) return false;
    await unpack(state, draft, mounts, request);
    await using unpacked = await walkPath(pathIn(state), [draft]);
    if (request.updates !== undefined) await (await DirectoryUpdate.open(directory, request.updates)).recordFill(unpacked);
    await rename(pathIn(state, draft), pathIn(state, ready));
  }
  await using files = await walkPath(pathIn(state), [ready]);
  await moveMissing(files, target, path, isMarked, signal, request.mode !== undefined);
  await rename(pathIn(state, ready), pathIn(state, name));
  await chmod(pathIn(files), 0o755);
  return true;
}

/** The task starts with the files that the directory has if the update fails, as it does in a full volume. */
async function update(
  { state, target, path, signal }: FilledDirectory,
  change: DirectoryUpdate,
  request: FillRequest,
  mounts: readonly RootMount[] | undefined,
): Promise<Outcome> {
  const draft = `${nameOf(path)}.draft`;
  try {
    await change.recover();
    if (!change.isNeeded) return await change.skip();
    if (mounts === undefined) return NEEDS_IMAGE;
    // The services that share the directory may have different users.
    const { uid, gid } = request.keepsOwners === true || request.isRestricted === true ? request.owner : await target.stat();
    await unpack(state, draft, mounts, { ...request, owner: { uid, gid } });
    await using files = await walkPath(pathIn(state), [draft]);
    return await change.apply(files, request.keepsOwners === true ? undefined : uid).finally(() => removeFromState(state, draft));
  } catch (error) {
    signal.throwIfAborted();
    await change.recover().catch(() => undefined);
    return { names: [], count: 0, error: toMesarchError(error).message.slice(0, MAX_ERROR_LENGTH) };
  }
}

/** The program runs as the owner, so that a tenant's limits apply. It ends with the agent, whose next process starts again. */
async function unpack(state: FileHandle, draft: string, mounts: readonly RootMount[], request: FillRequest): Promise<void> {
  const { owner, keepsOwners = false, mode = "755", signal } = request;
  const points = await mkdtemp(join(tmpdir(), "mesarch-fill-"));
  const [image, output] = [join(points, "image"), join(points, "output")];
  const asOwner = `setpriv --reuid=${owner.uid} --regid=${owner.gid} --clear-groups`;
  const [modes, extract] = keepsOwners ? ["u-s", "tar --same-owner --numeric-owner"] : ["u+rwX,ug-s", `${asOwner} tar --no-same-owner`];
  const script = [
    `mount -t tmpfs -o mode=700 fill ${quote(points)} && mkdir ${quote(image)} ${quote(output)}`,
    ...mounts.map((mount) => mountLine(mount, image)),
    `${bindWithoutLinks(".", output)} && cd ${quote(output)}`,
    `rm -rf ${draft} && mkdir ${draft} && chown -h ${owner.uid}:${owner.gid} ${draft} && cd ${draft}`,
    `find ${quote(image)} \\( -type b -o -type c \\) -delete`,
    ...(keepsOwners ? [`find ${quote(image)} -type f -perm -2000 -exec chmod g-s {} +`] : []),
    // A pipeline has only the status of its last command.
    `{ tar -c -f - --numeric-owner --mode=${modes} -C ${quote(image)} . || : > ${quote(join(points, "failed"))}; } | ${extract} -x -p -f -`,
    `[ ! -e ${quote(join(points, "failed"))} ] && chown ${owner.uid}:${owner.gid} . && chmod ${mode.padStart(5, "0")} . && sync -f .`,
  ].join(" &&\n");
  // A new mount namespace keeps the working directory, but cannot mount from a descriptor of the old one.
  const isolated = 'cd /proc/self/fd/3 && exec setpriv --pdeathsig KILL unshare --mount --pid --fork --kill-child /bin/sh -c "$0" 3<&-';
  try {
    await runProgram("/bin/sh", ["-c", isolated, script], { timeoutMs: BULK_TIMEOUT_MS, descriptor: state.fd, signal });
  } catch (cause) {
    // The draft may have taken all the space that the other tasks of the volume have. The next attempt removes what this leaves.
    await removeFromState(state, draft).catch(() => undefined);
    throw new MesarchError("unavailable", `the files of fillFrom cannot be copied: ${failureReason(cause).slice(-500)}`, {
      remedy: "Check that the volume is large enough for them.",
      cause,
    });
  } finally {
    await rmdir(points);
  }
}

/** Mounts of other tasks create directories, and may have filled them. Neither makes the directory around them old. */
async function hasFiles(
  directory: FileHandle,
  path: readonly string[],
  isMarked: IsMarked,
  budget = { directories: MAX_SEARCHED_DIRECTORIES },
): Promise<boolean> {
  for await (const entry of await opendir(pathIn(directory))) {
    if (!entry.isDirectory() || (budget.directories -= 1) < 0) return true;
    const below = [...path, entry.name];
    if (await isMarked(below)) continue;
    await using child = await walkPath(pathIn(directory), [entry.name]);
    if (await hasFiles(child, below, isMarked, budget)) return true;
  }
  return false;
}

/** Moves entries rather than the directory itself, which other tasks may have mounted already. Replaces nothing. */
async function moveMissing(
  from: FileHandle,
  to: FileHandle,
  path: readonly string[],
  isMarked: IsMarked,
  signal: AbortSignal,
  setsModes: boolean,
): Promise<void> {
  const { uid, gid, mode } = await from.stat();
  await chown(pathIn(to), uid, gid);
  if (setsModes) await chmod(pathIn(to), mode & 0o3777);
  for (const name of await readdir(pathIn(from), { encoding: "buffer" })) {
    signal.throwIfAborted();
    const [source, destination] = [from, to].map((parent) => Buffer.concat([Buffer.from(`${pathIn(parent)}/`), name])) as [Buffer, Buffer];
    const existing = await lstat(destination).catch(unlessMissing);
    const below = [...path, name.toString()];
    if (existing === undefined) await rename(source, destination);
    else if (existing.isDirectory() && (await lstat(source)).isDirectory() && !(await isMarked(below))) {
      await using inner = await walkPath(pathIn(from), [name.toString()]);
      await using outer = await walkPath(pathIn(to), [name.toString()]);
      await moveMissing(inner, outer, below, isMarked, signal, setsModes);
    }
  }
}
