import { constants } from "node:fs";
import { lstat, open, rename, rm, stat, unlink, type FileHandle } from "node:fs/promises";
import { join } from "node:path";
import type { Clock } from "../../async/clock.ts";
import { inTurn, movedParts, writeBegin } from "../../files/log-parts.ts";
import { isOwnLog } from "../../ports/task-logs.ts";

export interface LogBounds {
  /** A larger file is rotated. */
  readonly bytes: number;
  /** Rotated files kept: `stdout.1` is the newest. At least 1. */
  readonly kept: number;
  /** Time between two checks, in milliseconds; a task may exceed the bound by what it writes meanwhile. */
  readonly checkMs: number;
}

export const defaultLogBounds: LogBounds = Object.freeze({ bytes: 10 * 1024 * 1024, kept: 2, checkMs: 10_000 });

/**
 * Copies a log that is too large to `<name>.1` and empties it in place. Its writers append, so they go on at the start
 * of the same file. What they write in the instant between the last read and the emptying is lost; so is what they write
 * during the copy beyond another `bounds.bytes`, without which a fast writer would keep the copy going for ever.
 *
 * True if it was rotated. A file that is missing, or that a task replaced by something else, is left alone. What it put
 * in place of a copy and cannot be moved stays there, and the copies do without that place: if there is none, the log is
 * emptied all the same. Rejects with a system error; the log is whole then, and older copies may have moved up.
 */
export function rotateLog(directory: string, name: string, bounds: LogBounds): Promise<boolean> {
  return inTurn(() => rotate(directory, name, bounds));
}

async function rotate(directory: string, name: string, bounds: LogBounds): Promise<boolean> {
  const path = join(directory, name);
  await using log = await openLog(directory, name);
  if (!log) return false;
  const { size, uid, gid } = await log.stat();
  if (size <= bounds.bytes) return false;
  const { end: begin } = await movedParts(path);
  const place = await makePlace(path, bounds.kept);
  let moved = size;
  if (place !== undefined) {
    try {
      // Never through a link that the task may have put there.
      await using copy = await open(place, "wx", 0o640);
      if (process.getuid?.() === 0) await copy.chown(uid, gid);
      moved = await copyUpTo(size + bounds.bytes, log, copy);
    } catch (error) {
      await rm(place, { force: true });
      throw error;
    }
  }
  await log.truncate(0);
  await writeBegin(path, begin + moved);
  return true;
}

/** Moves the copies up, the oldest out. The place of the newest; undefined if none is free. */
async function makePlace(path: string, kept: number): Promise<string | undefined> {
  let free: string | undefined;
  for (let age = kept; age >= 1; age -= 1) {
    const place = `${path}.${age}`;
    const there = await lstat(place).catch(unlessCode("ENOENT"));
    const move = async (): Promise<void> => (free === undefined ? unlink(place) : rename(place, free));
    const stays = there !== undefined && (there.isDirectory() || (await move().then(() => false, () => true)));
    if (!stays) free = place;
  }
  return free;
}

/** Keeps the logs of changing sandboxes within bounds until disposed. */
export class LogRotation {
  readonly #clock: Clock;
  readonly #bounds: LogBounds;
  readonly #sandboxes: () => Iterable<string>;
  readonly #onProblem: (sandbox: string, problem: unknown) => void;
  #cancel: (() => void) | undefined;
  #pass: Promise<void> = Promise.resolve();

  /** `sandboxes` is asked at every check; `onProblem` hears of logs that could not be rotated this time. */
  constructor(clock: Clock, bounds: LogBounds, sandboxes: () => Iterable<string>, onProblem: (sandbox: string, problem: unknown) => void) {
    this.#clock = clock;
    this.#bounds = bounds;
    this.#sandboxes = sandboxes;
    this.#onProblem = onProblem;
    this.#schedule();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#cancel?.();
    this.#cancel = undefined;
    await this.#pass;
  }

  #schedule(): void {
    this.#cancel = this.#clock.after(this.#bounds.checkMs, () => {
      this.#pass = this.#check().then(() => {
        if (this.#cancel) this.#schedule();
      });
    });
  }

  async #check(): Promise<void> {
    for (const sandbox of [...this.#sandboxes()]) {
      for (const name of ["stdout", "stderr"]) {
        if (!this.#cancel) return;
        await rotateLog(sandbox, name, this.#bounds).catch((problem: unknown) => this.#onProblem(sandbox, problem));
      }
    }
  }
}

/** O_NONBLOCK: opening a pipe must not wait for its other end. */
async function openLog(directory: string, name: string): Promise<FileHandle | undefined> {
  const { O_RDWR, O_NOFOLLOW, O_NONBLOCK } = constants;
  const file = await open(join(directory, name), O_RDWR | O_NOFOLLOW | O_NONBLOCK).catch(unlessCode("ENOENT", "ELOOP", "EISDIR", "ENXIO"));
  if (!file || isOwnLog(await file.stat(), await stat(directory))) return file;
  await file.close();
  return undefined;
}

/** Resolves with how many it were. */
async function copyUpTo(bytes: number, from: FileHandle, to: FileHandle): Promise<number> {
  const chunk = Buffer.allocUnsafe(256 * 1024);
  let position = 0;
  while (position < bytes) {
    const { bytesRead } = await from.read(chunk, 0, chunk.length, position);
    if (bytesRead === 0) break;
    await to.writeFile(chunk.subarray(0, bytesRead));
    position += bytesRead;
  }
  return position;
}

function unlessCode(...codes: string[]): (error: NodeJS.ErrnoException) => undefined {
  return (error) => {
    if (!codes.includes(error.code ?? "")) throw error;
    return undefined;
  };
}
