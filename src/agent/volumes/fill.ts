/**
 * Gives a new directory of a persistent volume the files of an image, once (24.5). Its progress is one entry at the top of the volume:
 *
 *     .mesarch-fill/<name>.draft   the files are being unpacked
 *     .mesarch-fill/<name>.ready   they are complete and synced, and are being moved into place
 *     .mesarch-fill/<name>         the directory is not new any more
 *
 * Running tasks can change every path in the volume, so each is resolved through descriptors.
 */
import { createHash } from "node:crypto";
import type { Stats } from "node:fs";
import { chown, type FileHandle, lstat, mkdir, mkdtemp, opendir, readdir, rename, rmdir, stat } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { RootMount } from "../../core/interfaces/run-container.ts";
import { KeyedQueue } from "../../util/async/keyed-queue.ts";
import { MesarchError } from "../../util/base/errors.ts";
import { descriptorPath } from "../../util/files/open-path.ts";
import { BULK_TIMEOUT_MS, failureReason, runProgram } from "../../util/programs/run-program.ts";
import { quote } from "../containers/monitor/launch-script.ts";
import { bindWithoutLinks, mountLine } from "../containers/oci/mount-line.ts";
import { walkPath } from "../util/path-walk.ts";

const STATE = ".mesarch-fill";
/** A directory with more subdirectories than this is not new. */
const MAX_SEARCHED_DIRECTORIES = 256;

export interface FillRequest {
  /** The top of the volume. */
  readonly volume: string;
  /** The components of the directory's path in the volume. There is at least one. */
  readonly path: readonly string[];
  readonly owner: { readonly uid: number; readonly gid: number };
  /** Called only if the files are needed. */
  readonly image: () => Promise<readonly RootMount[]>;
  readonly signal: AbortSignal;
}

type IsMarked = (path: readonly string[]) => Promise<boolean>;

export class VolumeFiller {
  readonly #volumes = new KeyedQueue();

  /** Rejects with a system error, an error of the image, or `unavailable`. */
  async fill(request: FillRequest): Promise<void> {
    // A pull can take long, so other directories of the volume do not wait for it.
    if (await this.#volumes.run(request.volume, () => advance(request, undefined))) return;
    const mounts = await request.image();
    await this.#volumes.run(request.volume, () => advance(request, mounts));
  }
}

/** Returns false if it cannot continue without the image's mounts. */
async function advance(request: FillRequest, mounts: readonly RootMount[] | undefined): Promise<boolean> {
  const { volume, path, owner, signal } = request;
  signal.throwIfAborted();
  // A backup runs as the volume's owner, and must include the markers.
  const { uid, gid } = await stat(volume);
  await using state = await walkPath(volume, [STATE], { createFor: { uid, gid, groups: [] } });
  const isMarked: IsMarked = async (below) => (await entryOf(state, nameOf(below))) !== undefined;
  if (await isMarked(path)) return true;
  const name = nameOf(path);
  const [draft, ready] = [`${name}.draft`, `${name}.ready`];
  await using target = await walkPath(volume, path, { createFor: { ...owner, groups: [] } });
  if ((await entryOf(state, ready)) === undefined) {
    if (await hasFiles(target, path, isMarked)) {
      await mkdir(pathIn(state, name), 0o755);
      return true;
    }
    if (mounts === undefined) return false;
    await unpack(state, draft, mounts, request);
    await rename(pathIn(state, draft), pathIn(state, ready));
  }
  await using files = await walkPath(pathIn(state), [ready]);
  await moveMissing(files, target, path, isMarked, signal);
  await rename(pathIn(state, ready), pathIn(state, name));
  return true;
}

/** The program runs as the owner, so that a tenant's limits apply. It ends with the agent, whose next process starts again. */
async function unpack(state: FileHandle, draft: string, mounts: readonly RootMount[], { owner, signal }: FillRequest): Promise<void> {
  const points = await mkdtemp(join(tmpdir(), "mesarch-fill-"));
  const [image, output] = [join(points, "image"), join(points, "output")];
  const asOwner = `setpriv --reuid=${owner.uid} --regid=${owner.gid} --clear-groups`;
  const script = [
    `mount -t tmpfs -o mode=700 fill ${quote(points)} && mkdir ${quote(image)} ${quote(output)}`,
    ...mounts.map((mount) => mountLine(mount, image)),
    `${bindWithoutLinks(".", output)} && cd ${quote(output)}`,
    `rm -rf ${draft} && mkdir ${draft} && chown -h ${owner.uid}:${owner.gid} ${draft} && cd ${draft}`,
    `find ${quote(image)} \\( -type b -o -type c \\) -delete`,
    // A pipeline has only the status of its last command.
    `{ tar -c -f - --mode=u+rwX,ug-s -C ${quote(image)} . || : > ${quote(join(points, "failed"))}; } | ${asOwner} tar -x -p --no-same-owner -f -`,
    `[ ! -e ${quote(join(points, "failed"))} ] && chmod 755 . && sync -f .`,
  ].join(" &&\n");
  // A new mount namespace keeps the working directory, but cannot mount from a descriptor of the old one.
  const isolated = 'cd /proc/self/fd/3 && exec setpriv --pdeathsig KILL unshare --mount --pid --fork --kill-child /bin/sh -c "$0" 3<&-';
  try {
    await runProgram("/bin/sh", ["-c", isolated, script], { timeoutMs: BULK_TIMEOUT_MS, descriptor: state.fd, signal });
  } catch (cause) {
    // The draft may have taken all the space that the other tasks of the volume have. The next attempt removes what this leaves.
    const removal = ["-c", 'cd /proc/self/fd/3 && rm -rf "$0"', draft];
    await runProgram("/bin/sh", removal, { timeoutMs: BULK_TIMEOUT_MS, descriptor: state.fd }).catch(() => undefined);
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
async function moveMissing(from: FileHandle, to: FileHandle, path: readonly string[], isMarked: IsMarked, signal: AbortSignal): Promise<void> {
  const { uid, gid } = await from.stat();
  await chown(pathIn(to), uid, gid);
  for (const name of await readdir(pathIn(from), { encoding: "buffer" })) {
    signal.throwIfAborted();
    const [source, destination] = [from, to].map((parent) => Buffer.concat([Buffer.from(`${pathIn(parent)}/`), name])) as [Buffer, Buffer];
    const existing = await lstat(destination).catch(unlessMissing);
    const below = [...path, name.toString()];
    if (existing === undefined) await rename(source, destination);
    else if (existing.isDirectory() && (await lstat(source)).isDirectory() && !(await isMarked(below))) {
      await using inner = await walkPath(pathIn(from), [name.toString()]);
      await using outer = await walkPath(pathIn(to), [name.toString()]);
      await moveMissing(inner, outer, below, isMarked, signal);
    }
  }
}

function nameOf(path: readonly string[]): string {
  return createHash("sha256").update(path.join("/")).digest("hex").slice(0, 32);
}

function pathIn(directory: FileHandle, name = "."): string {
  return `${descriptorPath(directory, "")}/${name}`;
}

function entryOf(directory: FileHandle, name: string): Promise<Stats | undefined> {
  return lstat(pathIn(directory, name)).catch(unlessMissing);
}

function unlessMissing(error: NodeJS.ErrnoException): undefined {
  if (error.code !== "ENOENT") throw error;
  return undefined;
}
