import { constants } from "node:fs";
import { lstat, open, rename, rm, stat, unlink, type FileHandle } from "node:fs/promises";
import { basename, join } from "node:path";
import type { Clock } from "../../../util/async/clock.ts";
import { findHoles, writtenBytes } from "../../util/file-holes.ts";
import { emptyLog, inTurn, LogCursor, movedParts } from "../../util/log-parts.ts";
import { isOwnLog } from "../../../core/interfaces/task-logs.ts";
import { type LogStream, pauseCopier, repairCopier } from "./log-copier.ts";

export interface LogBounds {
  /** A larger file is rotated. */
  readonly bytes: number;
  /** Rotated files kept: `stdout.1` is the newest. At least 1. */
  readonly kept: number;
  /** Time between two checks, in milliseconds; a task may exceed the bound by what it writes meanwhile. */
  readonly checkMs: number;
}

export const defaultLogBounds: LogBounds = Object.freeze({ bytes: 10 * 1024 * 1024, kept: 2, checkMs: 10_000 });

/** A slow reader postpones the rotation of a log for at most this many checks in a row, because the log grows meanwhile. */
const MAX_POSTPONED_CHECKS = 6;
const HOLES_PER_SEARCH = 10_000;

/** Stops the writes to a log until the result is disposed. Returns undefined if they cannot be stopped. */
type PauseWriter = () => Promise<Disposable | undefined>;

/**
 * Copies a log that is too large to `<name>.1` and empties it in place. Its writers append, so they go on at the start
 * of the same file. The writer is paused for the end of the copy, so nothing is lost. A writer that cannot be paused loses what
 * it writes between the last read and the truncation, and what it writes during the copy beyond another `bounds.bytes`.
 *
 * True if it was rotated. A file that is missing, or that a task replaced by something else, is left alone. What it put
 * in place of a copy and cannot be moved stays there, and the copies do without that place: if there is none, the log is
 * emptied all the same. Rejects with a system error; the log is whole then, and older copies may have moved up.
 */
export function rotateLog(directory: string, name: string, bounds: LogBounds, pauseWriter: PauseWriter = async () => undefined): Promise<boolean> {
  return inTurn(() => rotate(directory, name, bounds, pauseWriter));
}

async function rotate(directory: string, name: string, bounds: LogBounds, pauseWriter: PauseWriter): Promise<boolean> {
  const path = join(directory, name);
  await using log = await openLog(directory, name);
  if (!log) return false;
  const { size, uid, gid } = await log.stat();
  if (size <= bounds.bytes) return false;
  const { end: begin } = await movedParts(path);
  const place = await makePlace(path, bounds.kept);
  const holeBytes = Math.max(size - (await writtenBytes(log)), 0);
  let moved = size;
  let isPaused = false;
  using paused = new DisposableStack();
  if (place !== undefined) {
    try {
      // Never through a link that the task may have put there.
      await using copy = await open(place, "wx", 0o640);
      if (process.getuid?.() === 0) await copy.chown(uid, gid);
      moved = await copyRange(0, size, log, copy);
      isPaused = paused.use(await pauseWriter()) !== undefined;
      moved = await copyRange(moved, (await log.stat()).size + bounds.bytes, log, copy);
    } catch (error) {
      await rm(place, { force: true });
      throw error;
    }
  }
  await emptyLog(log, { path, begin, size: moved, writtenBytes: Math.max(moved - holeBytes, 0) }, isPaused);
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

/** Keeps the logs of the running tasks within bounds, and their copiers running, until disposed. */
export class LogRotation {
  readonly #clock: Clock;
  readonly #bounds: LogBounds;
  readonly #runDirectories: () => Iterable<string>;
  readonly #onProblem: (sandbox: string, problem: unknown) => void;
  /** For each log, the number of consecutive checks that postponed its rotation. */
  #postponed = new Map<string, number>();
  #cancel: (() => void) | undefined;
  #pass: Promise<void> = Promise.resolve();

  /** `runDirectories` is called at every check; `onProblem` is called for logs that could not be rotated this time. */
  constructor(clock: Clock, bounds: LogBounds, runDirectories: () => Iterable<string>, onProblem: (sandbox: string, problem: unknown) => void) {
    this.#clock = clock;
    this.#bounds = bounds;
    this.#runDirectories = runDirectories;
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
    const postponed = new Map<string, number>();
    for (const runDirectory of [...this.#runDirectories()]) {
      const sandbox = join(runDirectory, "sandbox");
      const report = (problem: unknown): void => this.#onProblem(sandbox, problem);
      for (const stream of ["stdout", "stderr"] as const) {
        if (!this.#cancel) return;
        await repairCopier(runDirectory, stream).catch(report);
        const path = join(sandbox, stream);
        const checks = this.#postponed.get(path) ?? 0;
        if (checks < MAX_POSTPONED_CHECKS && (await this.#wouldOvertakeReader(runDirectory, stream))) postponed.set(path, checks + 1);
        else await rotateLog(sandbox, stream, this.#bounds, () => pauseCopier(runDirectory, stream)).catch(report);
      }
    }
    this.#postponed = postponed;
  }

  /** Whether a rotation would delete output that a reader has not received yet. */
  async #wouldOvertakeReader(runDirectory: string, stream: LogStream): Promise<boolean> {
    const positions = LogCursor.positions(basename(runDirectory), stream);
    if (positions.length === 0) return false;
    const { parts } = await movedParts(join(runDirectory, "sandbox", stream));
    const oldest = parts.at(-this.#bounds.kept);
    return oldest !== undefined && positions.some((position) => position < oldest.begin + oldest.size);
  }
}

/** O_NONBLOCK: opening a pipe must not wait for its other end. */
async function openLog(directory: string, name: string): Promise<FileHandle | undefined> {
  const { O_RDWR, O_NOFOLLOW, O_NONBLOCK } = constants;
  const file = await open(join(directory, name), O_RDWR | O_NOFOLLOW | O_NONBLOCK).catch(unlessCode("ENOENT", "ELOOP", "EISDIR", "ENXIO"));
  if (!file) return undefined;
  await using opened = new AsyncDisposableStack();
  opened.use(file);
  // `directory` is a link in the run's directory, which may have been removed meanwhile.
  const owner = await stat(directory).catch(unlessCode("ENOENT"));
  if (!owner || !isOwnLog(await file.stat(), owner)) return undefined;
  opened.move();
  return file;
}

/** Holes stay holes, because copying one would fill the disk, and stop all readers of logs meanwhile. Returns where the copy ended. */
async function copyRange(begin: number, end: number, from: FileHandle, to: FileHandle): Promise<number> {
  let position = begin;
  while (position < end) {
    const holes = await findHoles(from, position, HOLES_PER_SEARCH).catch(() => []);
    for (const hole of holes) {
      await copyBytes(position, hole.begin, from, to);
      position = hole.end;
    }
    if (holes.length > 0) await to.truncate(position);
    if (holes.length < HOLES_PER_SEARCH) return copyBytes(position, end, from, to);
  }
  return position;
}

/** Returns the position at which the copy ended. */
async function copyBytes(begin: number, end: number, from: FileHandle, to: FileHandle): Promise<number> {
  const chunk = Buffer.allocUnsafe(256 * 1024);
  let position = begin;
  while (position < end) {
    const { bytesRead } = await from.read(chunk, 0, Math.min(chunk.length, end - position), position);
    if (bytesRead === 0) break;
    position += (await to.write(chunk, 0, bytesRead, position)).bytesWritten;
  }
  return position;
}

function unlessCode(...codes: string[]): (error: NodeJS.ErrnoException) => undefined {
  return (error) => {
    if (!codes.includes(error.code ?? "")) throw error;
    return undefined;
  };
}
