/** Sends a file, or a directory with all that it contains. The source itself may be a link; links below it are sent as links. */
import type { Dir } from "node:fs";
import { type FileHandle, open, opendir, readlink } from "node:fs/promises";
import { MesarchError } from "../../base/errors.ts";
import { absolutePath, type Entry, type FileView, lookUp, systemError, withFileErrors } from "./entries.ts";
import { MAX_DEPTH, MAX_RECORD_BYTES, type WriteRecord } from "./records.ts";

/** An entry of a directory that cannot be opened is omitted, as with `cp -r`. Any other error ends the copy. */
export async function sendTree(view: FileView, source: string, write: WriteRecord): Promise<void> {
  await using stack = new AsyncDisposableStack();
  const entry = await withFileErrors(absolutePath(view, source), "read", async () => {
    const { entry: found } = await lookUp(view, source.endsWith("/") ? `${source}.` : source, stack);
    if (found === undefined) throw systemError("ENOENT");
    return found;
  });
  if (!entry.stats.isFile() && !entry.stats.isDirectory()) throw new MesarchError("invalid", `${entry.shown} is not a regular file or a directory`);
  const sender = new Sender(write);
  const send = await withFileErrors(entry.shown, "read", () => sender.open(entry, "", 0, stack));
  await withFileErrors(entry.shown, "read", send);
}

type Send = () => Promise<void>;

class Sender {
  readonly #write: WriteRecord;
  readonly #buffer = Buffer.alloc(MAX_RECORD_BYTES);

  constructor(write: WriteRecord) {
    this.#write = write;
  }

  /** Opens a file or a directory. Nothing is written before the result is called, so an entry that fails here can be omitted. */
  async open(entry: Entry, name: string, depth: number, stack: AsyncDisposableStack): Promise<Send> {
    if (entry.stats.isFile()) {
      const file = stack.use(await open(entry.path));
      return () => this.#sendFile(entry, name, file);
    }
    if (depth === MAX_DEPTH) throw new MesarchError("invalid", `${entry.shown} is more than ${MAX_DEPTH} directories deep`);
    const listing = stack.use(await opendir(entry.path));
    return () => this.#sendDirectory(entry, name, listing, depth);
  }

  /** Sends the size that the file had at first, so that the copy of a growing log ends. */
  async #sendFile({ stats: { mode, mtimeMs, size } }: Entry, name: string, file: FileHandle): Promise<void> {
    await this.#write({ type: "file", name, mode: mode & 0o777, modifiedMs: mtimeMs, size });
    for (let sent = 0; sent < size;) {
      const { bytesRead } = await file.read(this.#buffer, 0, Math.min(this.#buffer.length, size - sent), sent);
      if (bytesRead === 0) break;
      await this.#write({ type: "content", data: this.#buffer.subarray(0, bytesRead) });
      sent += bytesRead;
    }
    await this.#write({ type: "end" });
  }

  async #sendDirectory(directory: Entry, name: string, listing: Dir, depth: number): Promise<void> {
    await this.#write({ type: "directory", name, mode: directory.stats.mode & 0o777 });
    for (let next = await listing.read(); next !== null; next = await listing.read()) await this.#sendChild(directory, next.name, depth + 1);
    await this.#write({ type: "end" });
  }

  async #sendChild(directory: Entry, name: string, depth: number): Promise<void> {
    await using stack = new AsyncDisposableStack();
    const shown = directory.shownOf(name);
    const omit = (message: string, isError: boolean): Send => {
      return () => this.#write({ type: "omitted", message, isError });
    };
    const send = await withFileErrors(shown, "read", async (): Promise<Send> => {
      const entry = stack.use(await directory.child(name));
      if (entry === undefined)
        return omit(`${shown} ${name.includes("\ufffd") ? "has a name that is not UTF-8" : "was removed during the copy"}`, true);
      if (entry.stats.isFile() || entry.stats.isDirectory()) return this.open(entry, name, depth, stack);
      if (!entry.stats.isSymbolicLink()) return omit(`${shown} is a socket, a pipe or a device`, false);
      const target = await readlink(directory.pathOf(name));
      return () => this.#write({ type: "link", name, target });
    }).catch((error: Error) => omit(error.message, true));
    await withFileErrors(shown, "read", send);
  }
}
