/**
 * Stores what `sendTree` sends. The sender is not trusted: it cannot name the top entry or make it a link, and no link is followed
 * below the destination. New files get the sender's permissions less the umask, and never a setuid bit.
 */
import { randomBytes } from "node:crypto";
import { constants } from "node:fs";
import { type FileHandle, mkdir, open, rename, symlink, unlink } from "node:fs/promises";
import { posix } from "node:path";
import { MesarchError } from "../../base/errors.ts";
import { absolutePath, type Entry, type FileView, lookUp, systemError, withFileErrors } from "./entries.ts";
import { invalidStream, MAX_DEPTH, MAX_RECORD_BYTES, type ReadRecord, type TreeMessage, type TreeRecord } from "./records.ts";

type FileMessage = Extract<TreeMessage, { type: "file" }>;

const FLUSHED_BYTES = 1024 * 1024;
const NOT_A_NAME = /^\.{0,2}$|[/\0]/;
/** With these errors a directory accepts no new file, but a file in it may still be writable. */
const CLOSED_DIRECTORY: ReadonlySet<string | undefined> = new Set(["EACCES", "EPERM", "EROFS"]);

/** Returns the name that a source has in a destination directory. For `dir/.` it is empty: the contents go into the directory itself. */
export function nameOfSource(source: string): string {
  const name = posix.basename(source);
  return NOT_A_NAME.test(name) ? "" : name;
}

/** `sourceName` is the result of `nameOfSource`. Returns the path of the copy. */
export async function receiveTree(view: FileView, destination: string, sourceName: string, read: ReadRecord): Promise<string> {
  await using stack = new AsyncDisposableStack();
  const shown = absolutePath(view, destination);
  const found = await withFileErrors(shown, "written", () => lookUp(view, destination, stack));
  const top = await read();
  if (top.type !== "file" && top.type !== "directory") throw invalidStream();
  if (found.entry?.stats.isDirectory() === true) {
    if (top.type === "directory" && sourceName === "") await receiveContents(found.entry, read, 1);
    else await receiveEntry(found.entry, { ...top, name: sourceName }, read, 0);
    return found.entry.shownOf(sourceName);
  }
  if (top.type === "file" && destination.endsWith("/")) throw new MesarchError("not_found", `there is no directory ${shown}`);
  await receiveEntry(found.parent, { ...top, name: found.name }, read, 0);
  return found.parent.shownOf(found.name);
}

async function receiveContents(directory: Entry, read: ReadRecord, depth: number): Promise<void> {
  for (let record = await read(); record.type !== "end"; record = await read()) {
    if (record.type !== "omitted") await receiveEntry(directory, record, read, depth);
  }
}

async function receiveEntry(parent: Entry, record: TreeRecord, read: ReadRecord, depth: number): Promise<void> {
  if (record.type !== "file" && record.type !== "directory" && record.type !== "link") throw invalidStream();
  const { name } = record;
  if (NOT_A_NAME.test(name) || depth > MAX_DEPTH) throw invalidStream();
  const shown = parent.shownOf(name);
  await withFileErrors(shown, "written", async () => {
    await using existing = await parent.child(name);
    if (record.type === "directory") {
      if (existing === undefined) await mkdir(parent.pathOf(name), (record.mode & 0o777) | 0o700);
      await using directory = await parent.child(name);
      if (directory === undefined) throw systemError("ENOENT");
      if (!directory.stats.isDirectory()) throw conflict(directory, "a directory");
      return await receiveContents(directory, read, depth + 1);
    }
    if (existing !== undefined && !existing.stats.isFile() && !existing.stats.isSymbolicLink()) throw conflict(existing, `a ${record.type}`);
    if (record.type === "file") return receiveFile(parent, record, existing?.stats.isFile() === true ? existing : undefined, read);
    await using temporary = temporaryIn(parent);
    await symlink(record.target, temporary.path);
    await rename(temporary.path, parent.pathOf(name));
  });
}

/** The file gets its name only when it is complete. If it cannot be replaced, as when it is a mount point, it is overwritten. */
async function receiveFile(
  parent: Entry,
  { name, mode, modifiedMs, size }: FileMessage,
  existing: Entry | undefined,
  read: ReadRecord,
): Promise<void> {
  await using temporary = temporaryIn(parent);
  // As with cp, a file that exists keeps its permissions and its owner.
  await using file = await open(temporary.path, "wx+", (existing?.stats.mode ?? mode) & 0o777).catch((error: NodeJS.ErrnoException) => {
    if (existing === undefined || !CLOSED_DIRECTORY.has(error.code)) throw error;
    return undefined;
  });
  if (file === undefined) return await overwrite(existing!, contentIn(read));
  for await (const data of contentIn(read)) await file.writeFile(data);
  // Not every user and file system permits these.
  await file.utimes(new Date(), new Date(modifiedMs)).catch(() => {});
  if (existing !== undefined) {
    await file.chmod(existing.stats.mode & 0o777).catch(() => {});
    await file.chown(existing.stats.uid, existing.stats.gid).catch(() => {});
  }
  // A power failure must not cost the old content or a long transfer. Flushing every small new file would make directories slow.
  if (existing !== undefined || size >= FLUSHED_BYTES) await file.datasync();
  await rename(temporary.path, parent.pathOf(name)).catch(async (error: NodeJS.ErrnoException) => {
    if (existing === undefined || (error.code !== "EBUSY" && error.code !== "EPERM")) throw error;
    await overwrite(existing, contentOf(file));
  });
}

async function overwrite({ path }: Entry, content: AsyncIterable<Uint8Array>): Promise<void> {
  await using file = await open(path, constants.O_WRONLY | constants.O_TRUNC);
  for await (const data of content) await file.writeFile(data);
  await file.datasync();
}

async function* contentIn(read: ReadRecord): AsyncGenerator<Uint8Array, void> {
  for (let record = await read(); record.type !== "end"; record = await read()) {
    if (record.type !== "content") throw invalidStream();
    yield record.data;
  }
}

async function* contentOf(file: FileHandle): AsyncGenerator<Uint8Array, void> {
  const buffer = Buffer.alloc(MAX_RECORD_BYTES);
  for (let position = 0; ;) {
    const { bytesRead } = await file.read(buffer, 0, buffer.length, position);
    if (bytesRead === 0) return;
    yield buffer.subarray(0, bytesRead);
    position += bytesRead;
  }
}

/** An unused name. Disposal removes what still has it. */
function temporaryIn(directory: Entry): AsyncDisposable & { readonly path: string } {
  const path = directory.pathOf(`.mesarch-${randomBytes(8).toString("hex")}`);
  return { path, [Symbol.asyncDispose]: () => unlink(path).catch(() => {}) };
}

function conflict({ shown, stats }: Entry, replacement: string): MesarchError {
  const kind = stats.isDirectory() ? "a directory" : stats.isFile() ? "a file" : stats.isSymbolicLink() ? "a symbolic link" : "a special file";
  return new MesarchError("conflict", `${shown} is ${kind}, which cannot be replaced by ${replacement}`);
}
