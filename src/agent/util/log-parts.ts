/**
 * How the output of a task lies in its sandbox:
 *
 *     stdout           written by the task; emptied when it has become too large
 *     stdout.1, …      what was in it before, the newest first
 *     .stdout.begin    bytes written before those in `stdout`, those that are gone included; absent before it was first emptied
 *
 * So each byte has a position for good. The sandbox is the task's to change, so nothing here is followed through a link.
 */
import { constants, lstatSync } from "node:fs";
import { type FileHandle, lstat, open, rename, rm, writeFile } from "node:fs/promises";
import { basename, dirname, join } from "node:path";

export interface LogPart {
  readonly path: string;
  /** Position of its first byte. */
  readonly begin: number;
  readonly size: number;
}

export interface EmptiedContent extends LogPart {
  /** Its size without holes. Default: `size`. */
  readonly writtenBytes?: number;
}

/** As many as `--task-log-files` may keep; a task may have made more. */
const MOST_MOVED = 100;

let last: Promise<unknown> = Promise.resolve();

/** Who moves parts of logs and who reads them do it in turns: in between they would not fit together. */
export function inTurn<T>(work: () => Promise<T>): Promise<T> {
  const turn = last.then(work);
  last = turn.catch(() => {});
  return turn;
}

/** The position of a reader in a log, until disposed. Rotation waits a while for readers that are behind. */
export class LogCursor implements Disposable {
  static readonly #open = new Map<string, Set<LogCursor>>();
  /** Undefined before the first read. */
  position: number | undefined;
  readonly #key: string;

  constructor(runId: string, stream: string) {
    this.#key = `${runId}/${stream}`;
    LogCursor.#open.set(this.#key, (LogCursor.#open.get(this.#key) ?? new Set()).add(this));
  }

  static positions(runId: string, stream: string): number[] {
    return [...(LogCursor.#open.get(`${runId}/${stream}`) ?? [])].flatMap(({ position }) => position ?? []);
  }

  [Symbol.dispose](): void {
    const cursors = LogCursor.#open.get(this.#key);
    cursors?.delete(this);
    if (cursors?.size === 0) LogCursor.#open.delete(this.#key);
  }
}

/** The parts that were moved out of the log at `path`, oldest first, and the position where that begins now. */
export async function movedParts(path: string): Promise<{ parts: LogPart[]; end: number }> {
  const copies: { path: string; size: number }[] = [];
  for (let age = 1; age <= MOST_MOVED; age += 1) {
    const stat = await lstat(`${path}.${age}`).catch(() => undefined);
    if (stat === undefined) break;
    if (stat.isFile()) copies.push({ path: `${path}.${age}`, size: stat.size });
  }
  const kept = copies.reduce((sum, { size }) => sum + size, 0);
  const end = Math.max(kept, await readBegin(path));
  let begin = end;
  return { parts: copies.map((copy) => ({ ...copy, begin: (begin -= copy.size) })).reverse(), end };
}

/** The calls of `currentEnd` that wait for their turn. A rotation that runs first sets `begin` to where their log began. */
const endRequests = new Set<{ readonly path: string; begin?: number }>();
/** The content of the log that is being emptied. Meanwhile the size of its file is either the old one or 0. */
let emptying: LogPart | undefined;
const rotationListeners = new Set<(path: string, content: EmptiedContent) => void>();

/** Calls the listener before a log is emptied. Until then, the result of `movedParts` in a turn stays valid. Returns the function that ends this. */
export function onRotation(listener: (path: string, content: EmptiedContent) => void): () => void {
  rotationListeners.add(listener);
  return () => void rotationListeners.delete(listener);
}

/** Returns the position at which the log ends at the time of the call, even during a rotation. Rejects with a system error. */
export async function currentEnd(path: string): Promise<number> {
  if (emptying?.path === path) return emptying.begin + emptying.size;
  const { size } = lstatSync(path);
  const request: { path: string; begin?: number } = { path };
  endRequests.add(request);
  const { end } = await inTurn(() => movedParts(path));
  endRequests.delete(request);
  return (request.begin ?? end) + size;
}

/**
 * Empties a log whose `content` has been copied. Call it within a turn. Rejects with a system error.
 *
 * The new position is stored first, so that after a crash readers get the content twice instead of missing it. It is stored afterwards if
 * the disk is full, or if the writer is not paused, because all that it writes until the truncation is lost.
 */
export async function emptyLog(log: Pick<FileHandle, "truncate">, content: EmptiedContent, isWriterPaused: boolean = false): Promise<void> {
  for (const request of endRequests) {
    if (request.path === content.path) request.begin ??= content.begin;
  }
  for (const listener of rotationListeners) listener(content.path, content);
  emptying = content;
  try {
    const storeBegin = (): Promise<boolean> => writeBegin(content.path, content.begin + content.size).then(() => true);
    const isStored = isWriterPaused && (await storeBegin().catch(() => false));
    await log.truncate(0);
    if (!isStored) await storeBegin();
  } finally {
    emptying = undefined;
  }
}

async function writeBegin(path: string, begin: number): Promise<void> {
  const temporary = `${beginPath(path)}.new`;
  await rm(temporary, { force: true });
  await writeFile(temporary, `${begin}\n`, { flag: "wx", mode: 0o640 });
  await rename(temporary, beginPath(path));
}

async function readBegin(path: string): Promise<number> {
  const { O_RDONLY, O_NOFOLLOW, O_NONBLOCK } = constants;
  try {
    await using file = await open(beginPath(path), O_RDONLY | O_NOFOLLOW | O_NONBLOCK);
    const { buffer, bytesRead } = await file.read(Buffer.alloc(16), 0, 16, 0);
    return Number(/^(\d{1,15})\n$/.exec(buffer.toString("latin1", 0, bytesRead))?.[1] ?? 0);
  } catch {
    return 0;
  }
}

function beginPath(path: string): string {
  return join(dirname(path), `.${basename(path)}.begin`);
}
