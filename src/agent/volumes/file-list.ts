/**
 * Describes the files of a filled directory, and stores such lists in the volume. Tasks can change every path there, so each is resolved
 * through descriptors, and a stored list is not trusted.
 */
import { createHash } from "node:crypto";
import { constants, type Stats } from "node:fs";
import { type FileHandle, lstat, open, opendir, readlink, rename, unlink } from "node:fs/promises";
import { posix } from "node:path";
import { MAX_UPDATED_ENTRIES } from "../../core/model/containers/local-mounts.ts";
import { MesarchError } from "../../util/base/errors.ts";
import { descriptorPath } from "../../util/files/open-path.ts";
import { syncDirectory } from "../../util/files/replace-file.ts";
import { walkPath } from "../util/path-walk.ts";

/** A larger file is identified by its size and its modification time. */
const MAX_HASHED_BYTES = 64 * 1024 * 1024;
/** Each level holds two descriptors. */
const MAX_DEPTH = 128;
const MAX_LINE_LENGTH = 64 * 1024;
const MAX_STORED_BYTES = 256 * MAX_UPDATED_ENTRIES;
const LINES_PER_WRITE = 500;

export const DIRECTORY = "directory";
export const EMPTY_FILE = "empty";

export interface ListedFile {
  /** Equal for files with the same content, for links with the same target, and for all directories. */
  readonly content: string;
  readonly mode: number;
  readonly uid: number;
  readonly gid: number;
  /** Set if the directory had this content before an image brought it. It is the content in the image before that, or "" for none. */
  readonly earlier?: string | undefined;
}

/** By relative path, with each directory before its entries. The top is ".". */
export type FileList = Map<string, ListedFile>;

export interface ListOptions {
  readonly signal: AbortSignal;
  /** Decides whether an entry is listed and entered. `parent` is open only during the call. */
  readonly includes: (name: string, parent: FileHandle) => boolean | Promise<boolean>;
}

/** Rejects with `refused` if there are too many entries, or with a system error. */
export async function listFiles(top: FileHandle, { signal, includes }: ListOptions): Promise<FileList> {
  const list: FileList = new Map([[".", { ...accessOf(await top.stat()), content: DIRECTORY }]]);
  let bytes = 0;
  const visit = async (directory: FileHandle, path: string, depth: number): Promise<void> => {
    for await (const entry of await opendir(pathIn(directory))) {
      signal.throwIfAborted();
      const name = posix.join(path, entry.name);
      const file = (await includes(name, directory)) ? await describeFile(directory, entry.name) : undefined;
      if (file === undefined) continue;
      list.set(name, file);
      bytes += name.length;
      if (list.size > MAX_UPDATED_ENTRIES || depth > MAX_DEPTH || bytes > MAX_STORED_BYTES / 2) {
        throw new MesarchError("refused", `it has more than ${MAX_UPDATED_ENTRIES} files, or too long paths`);
      }
      if (file.content !== DIRECTORY) continue;
      await using child = await walkPath(pathIn(directory), [entry.name]);
      await visit(child, name, depth + 1);
    }
  };
  await visit(top, ".", 0);
  return list;
}

/** Returns undefined if there is no such entry. */
export async function describeFile(directory: FileHandle, name: string): Promise<ListedFile | undefined> {
  const stats = await entryOf(directory, name);
  if (stats === undefined) return undefined;
  const hash = createHash("sha256");
  if (stats.isDirectory()) return { ...accessOf(stats), content: DIRECTORY };
  if (stats.isSymbolicLink()) return { ...accessOf(stats), content: `link:${hash.update(await readlink(pathIn(directory, name))).digest("base64")}` };
  if (!stats.isFile()) return { ...accessOf(stats), content: "special" };
  if (stats.size === 0) return { ...accessOf(stats), content: EMPTY_FILE };
  if (stats.size > MAX_HASHED_BYTES) return { ...accessOf(stats), content: `${stats.size}:${stats.mtimeMs}` };
  await using file = await openFile(directory, name);
  for await (const chunk of file?.createReadStream({ end: MAX_HASHED_BYTES, autoClose: false }) ?? []) hash.update(chunk as Buffer);
  return { ...accessOf(stats), content: hash.digest("base64") };
}

export function kindOf({ content }: ListedFile): "directory" | "link" | "file" {
  return content === DIRECTORY ? "directory" : content.startsWith("link:") ? "link" : "file";
}

/** Returns undefined if the list is missing or damaged. */
export async function readList(directory: FileHandle, name: string): Promise<FileList | undefined> {
  const list: FileList = new Map();
  const isComplete = await readLines(directory, name, (line) => {
    const [path, file] = Array.isArray(line) ? (line as [unknown, ListedFile | undefined]) : [];
    if (typeof path !== "string" || typeof file?.content !== "string" || path.includes("\0")) return false;
    const { content, mode, uid, gid, earlier } = file;
    const components = path.split("/");
    if (components.includes("..") || components.length > MAX_DEPTH + 1) return false;
    return list.set(path, { content, mode, uid, gid, ...(typeof earlier === "string" && { earlier }) }).size <= MAX_UPDATED_ENTRIES;
  });
  return isComplete ? list : undefined;
}

/** Passes the value of each line of JSON to `accept`. Returns false if that does, or if the file is missing or damaged. */
export async function readLines(directory: FileHandle, name: string, accept: (line: unknown) => boolean): Promise<boolean> {
  await using file = await openFile(directory, name);
  if (file === undefined) return false;
  let rest = "";
  for await (const chunk of file.createReadStream({ encoding: "utf8", end: MAX_STORED_BYTES, autoClose: false })) {
    const lines = `${rest}${chunk as string}`.split("\n");
    rest = lines.pop()!;
    if (rest.length > MAX_LINE_LENGTH || !lines.every((line) => accept(parseLine(line)))) return false;
  }
  return rest === "";
}

/** Replaces the file durably. It belongs to the directory's owner, as whom backups run. */
export async function writeLines(directory: FileHandle, name: string, values: Iterable<unknown>): Promise<void> {
  const temporary = pathIn(directory, `${name}.new`);
  await unlink(temporary).catch(unlessMissing);
  await using file = await open(temporary, "wx", 0o600);
  const { uid, gid } = await directory.stat();
  await file.chown(uid, gid);
  const lines: string[] = [];
  for (const value of values) if (lines.push(`${JSON.stringify(value)}\n`) === LINES_PER_WRITE) await file.writeFile(lines.splice(0).join(""));
  await file.writeFile(lines.join(""));
  await file.sync();
  await rename(temporary, pathIn(directory, name));
  await syncDirectory(pathIn(directory));
}

/** The name under which the agent stores something about a path. */
export function nameOf(path: readonly string[]): string {
  return createHash("sha256").update(path.join("/")).digest("hex").slice(0, 32);
}

export function pathIn(directory: FileHandle, name: string = "."): string {
  return `${descriptorPath(directory, "")}/${name}`;
}

export function entryOf(directory: FileHandle, name: string): Promise<Stats | undefined> {
  return lstat(pathIn(directory, name)).catch(unlessMissing);
}

export function unlessMissing(error: NodeJS.ErrnoException): undefined {
  if (error.code !== "ENOENT") throw error;
  return undefined;
}

/** Returns undefined for anything but a regular file. Opening a pipe or a device could block, or have effects. */
async function openFile(directory: FileHandle, name: string): Promise<FileHandle | undefined> {
  await using found = await walkPath(pathIn(directory), [name]).catch((error: NodeJS.ErrnoException) =>
    error.code === "ELOOP" ? undefined : unlessMissing(error),
  );
  if (found === undefined || !(await found.stat()).isFile()) return undefined;
  return await open(descriptorPath(found, name), constants.O_RDONLY | constants.O_NONBLOCK);
}

function accessOf(stats: Stats): Omit<ListedFile, "content"> {
  return { mode: stats.mode & (stats.isDirectory() ? 0o3777 : 0o777), uid: stats.uid, gid: stats.gid };
}

function parseLine(line: string): unknown {
  try {
    return JSON.parse(line);
  } catch {
    return undefined;
  }
}
