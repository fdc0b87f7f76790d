/**
 * Serves files to operators under virtual paths, as Mesos does: `/master/log` and sandboxes. An attached directory may be
 * writable by other users, so no path is allowed to escape from it.
 */
import { constants, type Stats } from "node:fs";
import { type FileHandle, lstat, open, opendir, readFile, readlink, realpath, stat } from "node:fs/promises";
import { basename, join, relative } from "node:path";
import { MesarchError } from "../../util/base/errors.ts";
import { fromMilliseconds } from "../../core/model/duration.ts";
import { mountContaining } from "../../core/model/volumes/volume-spec.ts";
import type { FileInfo } from "../../wire/gen/mesos/v1/mesos.ts";
import { mountOf, O_PATH, realPathOf, descriptorPath } from "../../util/files/open-path.ts";
import { crossesForeignMount } from "./foreign-mounts.ts";
import type { FileEntries, FileEntry } from "../../wire/gen/mesarch/v1/agent_operator.ts";

/** Maximum bytes in one response. Mesos returns 16 memory pages. */
const MAX_READ_BYTES = 64 * 1024;
/** Maximum entries in a directory listing. */
const MAX_LISTED_FILES = 10_000;
/** Entries in one message of a streamed listing. With the longest link targets they are half a MiB. */
const ENTRIES_PER_BATCH = 128;
/** Characters of a requested path: room for the longest virtual root and a path of PATH_MAX below it. */
const MAX_PATH_LENGTH = 16 * 1024;
/** Segments of a virtual root: a work directory, a task's sandbox, and two for each of 32 nested containers. */
const MAX_ROOT_DEPTH = 128;

/** Maps virtual paths to real paths. */
export interface FileRoots extends Iterable<readonly [path: string, real: string]> {
  get(path: string): string | undefined;
}

/** Returns the persistent volumes that appear inside a root, each with its path relative to the root. */
export type VolumesInRoot = (root: string) => readonly ShownVolume[];

export interface ShownVolume {
  readonly path: string;
  readonly directory: string;
  /** Whether the content of a file must not be sent. `path` is relative to the directory. */
  readonly isSecret?: (path: string) => Promise<boolean>;
}

interface Located {
  readonly root: string;
  readonly parts: readonly string[];
  readonly isSecret?: ShownVolume["isSecret"];
}

export class AttachedFiles {
  readonly #attached = new Map<string, string>();
  readonly #others: FileRoots;
  readonly #volumesIn: VolumesInRoot;

  /** `others`: additional roots that the caller maintains. */
  constructor(others: FileRoots = new Map(), volumesIn: VolumesInRoot = () => []) {
    this.#volumesIn = volumesIn;
    this.#others = others;
  }

  /** `path` is a file or a directory, and need not exist yet. */
  attach(virtualPath: string, path: string): void {
    this.#attached.set(virtualPath, path);
  }

  detach(virtualPath: string): void {
    this.#attached.delete(virtualPath);
  }

  get paths(): Iterable<readonly [path: string, real: string]> {
    return [...this.#attached, ...this.#others];
  }

  rootOf(path: string): string | undefined {
    return this.#find(path)?.root;
  }

  /** Lists a directory, sorted by name. Returns an empty list for a file. */
  async list(path: string): Promise<FileInfo[]> {
    const { root, parts } = this.#locate(path);
    await using directory = await openWithin(root, parts);
    if (!(await directory.stat()).isDirectory()) return [];
    const real = descriptorPath(directory, join(root, ...parts));
    const names = (await namesOf(real)).sort();
    const [users, groups] = await Promise.all([namesIn("/etc/passwd"), namesIn("/etc/group")]);
    // Normalized once, so that the cost of each entry does not depend on how the caller spelled the path.
    const [displayPath, inner] = [join(path, "/"), join(".", ...parts)];
    const volumes = new Map(this.#volumesIn(root).map((volume) => [volume.path, volume.directory]));
    const describe = async (name: string): Promise<FileInfo> => {
      const volume = volumes.get(join(inner, name));
      const found = volume === undefined ? this.#stat(`${real}/${name}`, { root, parts: [inner, name] }) : stat(volume);
      const { nlink, size, mtimeMs, mode, uid, gid } = await found;
      const owner = { uid: users.get(String(uid)) ?? String(uid), gid: groups.get(String(gid)) ?? String(gid) };
      return { path: `${displayPath}${name}`, nlink, size: BigInt(size), mtime: fromMilliseconds(Math.floor(mtimeMs)), mode, ...owner };
    };
    // Skip entries that were deleted in the meantime.
    const files = await Promise.all(names.map((name) => describe(name).catch(() => undefined)));
    return files.filter((file) => file !== undefined);
  }

  /** Streams all entries of a directory, in no order, and describes symbolic links themselves. For a file it yields that file. */
  async *entries(path: string): AsyncGenerator<FileEntries, void> {
    const { root, parts } = this.#locate(path);
    await using opened = await openWithin(root, parts);
    const own = await opened.stat();
    if (!own.isDirectory()) return yield { isDirectory: false, entries: [entryOf(basename(path), own)] };
    const real = descriptorPath(opened, join(root, ...parts));
    const volumes = new Map(this.#volumesIn(root).map((volume) => [volume.path, volume.directory]));
    // Names are read as bytes, so that one that is not UTF-8 is still listed.
    const describe = async (bytes: Buffer): Promise<FileEntry> => {
      const [name, file] = [bytes.toString(), Buffer.concat([Buffer.from(`${real}/`), bytes])];
      const volume = volumes.get(join(".", ...parts, name));
      const stats = await (volume === undefined ? lstat(file) : stat(volume));
      return { ...entryOf(name, stats), linkTarget: stats.isSymbolicLink() ? await readlink(file) : undefined };
    };
    const batchOf = async (names: readonly Buffer[]): Promise<FileEntries> => {
      const entries = await Promise.all(names.map((name) => describe(name).catch(skipDeleted)));
      return { isDirectory: true, entries: entries.filter((entry) => entry !== undefined) };
    };
    const names: Buffer[] = [];
    for await (const { name } of await opendir(real, { encoding: "latin1" })) {
      if (names.push(Buffer.from(name, "latin1")) === ENTRIES_PER_BATCH) yield await batchOf(names.splice(0));
    }
    yield await batchOf(names);
  }

  async read(path: string, offset: number, length = MAX_READ_BYTES): Promise<{ readonly size: number; readonly data: Uint8Array }> {
    await using file = await this.#open(path);
    const found = await file.stat();
    if (found.isDirectory()) throw new MesarchError("invalid", "Cannot read a directory.\n");
    const wanted = Math.max(0, Math.min(length, MAX_READ_BYTES, found.size - offset));
    return { size: found.size, data: await partOf(file, offset, wanted) };
  }

  /** Opens a file for download. The caller must dispose of the result. */
  async open(path: string): Promise<AsyncDisposable & { readonly size: number; content(): AsyncIterable<Uint8Array> }> {
    await using opened = new AsyncDisposableStack();
    const file = opened.use(await this.#open(path));
    const found = await file.stat();
    if (found.isDirectory()) throw new MesarchError("invalid", "Cannot download a directory.\n");
    opened.move();
    return { size: found.size, content: () => contentOf(file, path, found.size), [Symbol.asyncDispose]: () => file.close() };
  }

  /** Reports the target of a symbolic link only if the target is accessible, and otherwise the link itself. */
  async #stat(real: string, { root, parts }: Located): Promise<Stats> {
    const own = await lstat(real);
    if (!own.isSymbolicLink()) return own;
    await using target = await openWithin(root, parts).catch(() => undefined);
    return target === undefined ? own : await target.stat();
  }

  /** Rejects with the same errors as Mesos. */
  async #open(path: string): Promise<FileHandle> {
    const { root, parts, isSecret } = this.#locate(path);
    const file = await openWithin(root, parts);
    try {
      if ((await isSecret?.(relative(await realpath(root), await realPathOf(file, join(root, ...parts))))) !== true) return file;
      throw new MesarchError("refused", `${basename(path)} was uploaded as a file that only its owner may read`, {
        remedy: "Copy it with mesarch service cp.",
      });
    } catch (error) {
      await file.close();
      throw error;
    }
  }

  /** Splits a virtual path into its attached root and the components below it. */
  #locate(path: string): Located {
    if (path.length > MAX_PATH_LENGTH) throw new MesarchError("invalid", `The path is longer than ${MAX_PATH_LENGTH} characters.\n`);
    const found = this.#find(path);
    if (found === undefined) throw notFound(path);
    // The directory of a volume is a root of its own, so no path escapes from it either.
    const inVolume = mountContaining(this.#volumesIn(found.root), found.parts.join("/"));
    return inVolume === undefined ? found : { root: inVolume.mount.directory, parts: inVolume.below, isSecret: inVolume.mount.isSecret };
  }

  #find(path: string): Located | undefined {
    if (path.length > MAX_PATH_LENGTH) return undefined;
    const parts = path.split("/").filter((part) => part !== "");
    for (let length = Math.min(parts.length, MAX_ROOT_DEPTH); length > 0; length--) {
      const prefix = `/${parts.slice(0, length).join("/")}`;
      const root = this.#attached.get(prefix) ?? this.#others.get(prefix);
      if (root !== undefined) return { root, parts: parts.slice(length) };
    }
    return undefined;
  }
}

/**
 * Inspects the file before opening it, because opening can have side effects: a link may point to a device. It then reopens the
 * inspected descriptor, because the path may have been redirected in between (TOCTOU).
 */
async function openWithin(root: string, parts: readonly string[]): Promise<FileHandle> {
  const path = join(root, ...parts);
  if (await crossesForeignMount(root, parts)) throw new MesarchError("invalid", `'${path}' is inaccessible.\n`);
  await using found = await openAs(path, O_PATH);
  const stats = await found.stat();
  if (parts.length > 0 && !(await isWithin(root, path, found, stats))) throw new MesarchError("invalid", `'${path}' is inaccessible.\n`);
  if (!stats.isFile() && !stats.isDirectory()) throw new MesarchError("invalid", `'${path}' is not a regular file.\n`);
  // Awaited here because `found` must stay open until the file is reopened.
  return await openAs(descriptorPath(found, path), constants.O_RDONLY | constants.O_NONBLOCK, path);
}

function openAs(name: string, flags: number, path = name): Promise<FileHandle> {
  return open(name, flags).catch((error: NodeJS.ErrnoException) => {
    if (error.code === "ENOENT" || error.code === "ENOTDIR") throw notFound(path);
    throw new MesarchError("internal", `Failed to open file at '${path}': ${error.message}.\n`, { cause: error });
  });
}

/**
 * Rejects escapes from the root through `..`, symbolic links and mounts. Also rejects a file that the root's owner could not
 * read, because the owner may have hard-linked it into the directory.
 */
async function isWithin(root: string, name: string, found: FileHandle, { uid, mode }: Stats): Promise<boolean> {
  await using own = await openAs(root, O_PATH);
  const [base, path] = await Promise.all([realPathOf(own, root), realPathOf(found, name)]);
  if (path !== base && !path.startsWith(`${base}/`)) return false;
  const [baseMount, mount] = await Promise.all([own, found].map(mountOf));
  const owner = (await own.stat()).uid;
  return mount === baseMount && (owner === 0 || uid === owner || (mode & constants.S_IROTH) !== 0);
}

function entryOf(name: string, stats: Stats): FileEntry {
  const type = stats.isFile() ? "file" : stats.isDirectory() ? "directory" : stats.isSymbolicLink() ? "link" : "other";
  return { name, type, mode: stats.mode & 0o7777, size: stats.size, modifiedMs: stats.mtimeMs };
}

/** EINVAL: a link was replaced by another kind of file. */
function skipDeleted(error: NodeJS.ErrnoException): undefined {
  if (error.code === "ENOENT" || error.code === "EINVAL") return undefined;
  throw new MesarchError("refused", `the agent cannot read this directory (${error.code})`, { cause: error });
}

function notFound(path: string): MesarchError {
  return new MesarchError("not_found", `There is no ${basename(path)} there`);
}

async function partOf(file: FileHandle, offset: number, length: number): Promise<Uint8Array> {
  const { buffer, bytesRead } = await file.read(Buffer.alloc(length), 0, length, offset);
  return buffer.subarray(0, bytesRead);
}

async function* contentOf(file: FileHandle, path: string, size: number): AsyncGenerator<Uint8Array, void> {
  for (let offset = 0; offset < size;) {
    const part = await partOf(file, offset, Math.min(MAX_READ_BYTES, size - offset));
    if (part.length === 0) throw new MesarchError("unavailable", `${path} became shorter while it was read`);
    yield part;
    offset += part.length;
  }
}

async function namesOf(directory: string): Promise<string[]> {
  const names: string[] = [];
  for await (const { name } of await opendir(directory)) if (names.push(name) === MAX_LISTED_FILES) break;
  return names;
}

/** Maps the numeric ids in `/etc/passwd` or `/etc/group` to names. */
async function namesIn(table: string): Promise<ReadonlyMap<string, string>> {
  const lines = (await readFile(table, "utf8").catch(() => "")).split("\n").map((line) => line.split(":"));
  return new Map(lines.map(([name = "", , number = ""]) => [number, name]));
}
