/**
 * Finds files below a root that need not be this process's own, such as a container's. The kernel would resolve an absolute link or
 * `..` against the host's root, so it is given only one name at a time, and never follows a link.
 *
 * On Linux each entry is held by a descriptor, and its children are opened through `/proc/self/fd`. So a task that replaces a
 * directory with a link during a copy redirects nothing. Other systems have no containers, and use paths.
 */
import { constants, existsSync, type Stats } from "node:fs";
import { type FileHandle, lstat, open, readlink, statfs } from "node:fs/promises";
import { constants as osConstants } from "node:os";
import { posix } from "node:path";
import { type ErrorCode, MesarchError } from "../../base/errors.ts";
import { fileTrouble } from "../../base/file-errors.ts";

/** A view of the file system. */
export interface FileView {
  /** Where this process finds the view's root. */
  readonly root: string;
  /** Where relative paths start. It is an absolute path in the view. */
  readonly workingDirectory: string;
}

/** The result of a lookup. `entry` is undefined if only the last name of the path does not exist. */
export interface Found {
  readonly parent: Entry;
  readonly name: string;
  readonly entry: Entry | undefined;
}

/** Linux's flag for a descriptor that only refers to a file. Opening a device or a pipe with it has no effect. */
const O_PATH = 0o10000000;
const HAS_DESCRIPTOR_PATHS = process.platform === "linux" && existsSync("/proc/self/fd");
/** proc, sysfs and both versions of cgroup. What they show and permit depends on the namespaces of the process that asks. */
const KERNEL_FILE_SYSTEMS: ReadonlySet<number> = new Set([0x9fa0, 0x62656572, 0x27e0eb, 0x63677270]);
/** Ends a loop of links, and bounds the descriptors of a lookup. */
const MAX_STEPS = 400;
const STICKY_AND_PUBLIC = 0o1002;

export class Entry implements AsyncDisposable {
  /** Its path in the view, for messages. */
  readonly shown: string;
  /** Its path for system calls. */
  readonly path: string;
  readonly stats: Stats;
  readonly #handle: FileHandle | undefined;

  private constructor(shown: string, path: string, stats: Stats, handle?: FileHandle) {
    this.shown = shown;
    this.path = path;
    this.stats = stats;
    this.#handle = handle;
  }

  static async open(path: string, shown: string): Promise<Entry> {
    if (!HAS_DESCRIPTOR_PATHS) return new Entry(shown, path, await lstat(path));
    await using opened = new AsyncDisposableStack();
    const handle = opened.use(await open(path, O_PATH | constants.O_NOFOLLOW));
    const stats = await handle.stat();
    opened.move();
    return new Entry(shown, `/proc/self/fd/${handle.fd}`, stats, handle);
  }

  pathOf(name: string): string {
    return `${this.path}/${name}`;
  }

  shownOf(name: string): string {
    return posix.join(this.shown, name);
  }

  /** Returns undefined if there is no such entry. A link is returned, not followed. */
  async child(name: string): Promise<Entry | undefined> {
    const child = await Entry.open(this.pathOf(name), this.shownOf(name)).catch((error: NodeJS.ErrnoException) => {
      if (error.code !== "ENOENT") throw error;
      return undefined;
    });
    await using opened = new AsyncDisposableStack();
    opened.use(child);
    const isMount = HAS_DESCRIPTOR_PATHS && child !== undefined && child.stats.dev !== this.stats.dev && !child.stats.isSymbolicLink();
    if (isMount && KERNEL_FILE_SYSTEMS.has((await statfs(child.path)).type)) {
      throw new MesarchError("invalid", `${child.shown} is a file system of the kernel, whose files are not copied`);
    }
    opened.move();
    return child;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#handle?.close();
  }
}

export function absolutePath({ workingDirectory }: FileView, path: string): string {
  return path.startsWith("/") ? path : `${workingDirectory === "/" ? "" : workingDirectory}/${path}`;
}

/** Follows every link of `path` within the view. The entries stay open until `stack` is disposed of. Rejects with a system error. */
export async function lookUp(view: FileView, path: string, stack: AsyncDisposableStack): Promise<Found> {
  const trail = [stack.use(await Entry.open(`${view.root}/.`, "/"))];
  const names = namesIn(absolutePath(view, path));
  for (let steps = 0; names.length > 0; steps += 1) {
    const name = names.shift()!;
    const parent = trail.at(-1)!;
    if (steps === MAX_STEPS) throw systemError("ELOOP");
    if (!parent.stats.isDirectory()) throw systemError("ENOTDIR");
    if (name === ".." && trail.length > 1) trail.pop();
    if (name === "." || name === "..") continue;
    const entry = stack.use(await parent.child(name));
    if (entry === undefined) {
      if (names.length > 0) throw systemError("ENOENT");
      return { parent, name, entry };
    }
    if (entry.stats.isSymbolicLink()) {
      if (isProtectedLink(parent.stats, entry.stats)) throw systemError("EACCES");
      const target = await readlink(parent.pathOf(name));
      if (target.startsWith("/")) trail.length = 1;
      names.unshift(...namesIn(target));
    } else trail.push(entry);
  }
  const entry = trail.at(-1)!;
  return { parent: trail.at(-2) ?? entry, name: posix.basename(entry.shown), entry };
}

function namesIn(path: string): string[] {
  return path.split("/").filter((name) => name !== "");
}

/** The kernel's rule `fs.protected_symlinks`: another user's link in a directory such as /tmp is not followed. */
function isProtectedLink(directory: Stats, { uid }: Stats): boolean {
  return (directory.mode & STICKY_AND_PUBLIC) === STICKY_AND_PUBLIC && uid !== directory.uid && uid !== process.geteuid?.();
}

export function systemError(code: string): Error {
  return Object.assign(new Error(code), { code, syscall: "open" });
}

const ERROR_CODES: Readonly<Record<string, ErrorCode>> = {
  ENOENT: "not_found",
  ENOTDIR: "not_found",
  EACCES: "refused",
  EPERM: "refused",
  EROFS: "refused",
  ENOSPC: "exhausted",
  EDQUOT: "exhausted",
};

/** Runs `work`, and turns a system error into one that names the file. */
export async function withFileErrors<T>(shown: string, verb: "read" | "written", work: () => Promise<T>): Promise<T> {
  try {
    return await work();
  } catch (error) {
    const { code = "", syscall, errno } = error as NodeJS.ErrnoException;
    if (syscall === undefined) throw error;
    // Not every version of Node has a name for this error.
    const isOverQuota = errno === -osConstants.errno.EDQUOT;
    const reason = isOverQuota ? "the disk quota is used up (EDQUOT)" : fileTrouble(error);
    throw new MesarchError(ERROR_CODES[isOverQuota ? "EDQUOT" : code] ?? "conflict", `${shown} cannot be ${verb}: ${reason}`);
  }
}
