import { constants } from "node:fs";
import { open, stat, type FileHandle } from "node:fs/promises";
import { basename, dirname, join } from "node:path";
import { delay } from "../../util/async/abort.ts";
import type { Clock } from "../../util/async/clock.ts";
import { MesarchError } from "../../util/base/errors.ts";
import { inTurn, LogCursor, type LogPart, movedParts } from "../util/log-parts.ts";
import { isLaunchId } from "../../core/model/ids.ts";
import { isOwnLog, type TaskLogs } from "../../core/interfaces/task-logs.ts";
import type { LogChunk, LogSpan, ReadLogRequest } from "../../wire/gen/mesarch/v1/agent_operator.ts";
import { backoffMs } from "../../util/base/backoff.ts";
import type { LogTimes } from "./log-times.ts";

export interface SandboxLogsOptions {
  sandbox(launchId: string): string;
  /** Whether the task of this launch is held and has not ended. */
  readonly mayStillWrite: (launchId: string) => boolean;
  readonly clock: Clock;
  /** How often a followed log is looked at, in milliseconds. Default 100. */
  readonly pollMs?: number;
  /** If absent, chunks have no times. */
  readonly times?: LogTimes | undefined;
}

const CHUNK_BYTES = 64 * 1024;
/** Examining a log's files costs far more than reading one chunk, so a reader takes this much at a time. */
const READ_AHEAD_BYTES = 2 * 1024 * 1024;
/** Further readers take single chunks, which bounds the memory that stalled readers hold. */
const MAX_READING_AHEAD = 8;
/** Who asks for the last lines with an older version wants ever more, until something begins at 0. */
const ALL_OF_IT = -(2 ** 40);
/** A line that ends after `sinceMs` may begin this far before the output of that time. */
const LINE_BYTES = 64 * 1024;
const NOTHING = new Uint8Array();
/** A log that stays silent is looked at so many times more rarely in the end. */
const SILENT_POLLS = 8;

/** Reads logs where the monitors write them. */
export class SandboxLogs implements TaskLogs {
  readonly #options: SandboxLogsOptions;
  #readingAhead = 0;

  constructor(options: SandboxLogsOptions) {
    this.#options = options;
  }

  async *read(request: ReadLogRequest, signal: AbortSignal): AsyncIterable<LogChunk> {
    const { launchId, stream, follow } = request;
    if (!isLaunchId(launchId)) throw new MesarchError("invalid", `'${launchId}' is not a launch id`);
    if (stream !== "stdout" && stream !== "stderr") {
      throw new MesarchError("invalid", `'${stream}' is not a log`, { remedy: "Ask for stdout or stderr." });
    }
    const { clock, pollMs = 100, mayStillWrite, times } = this.#options;
    const sandbox = this.#options.sandbox(launchId);
    const [runId, path] = [basename(sandbox), join(sandbox, stream)];
    const skipped = request.sinceMs === undefined ? 0 : ((await times?.endBefore(runId, stream, request.sinceMs)) ?? 0) - LINE_BYTES;
    using cursor = new LogCursor(launchId, stream);
    let shift = 0;
    for (let emptyPolls = 0; ; emptyPolls += 1) {
      // Asked before reading: what was written until the end is then read.
      const last = !follow || !mayStillWrite(launchId);
      let emptied = false;
      for (let again = false; ; again = true) {
        using room = this.#reserveRoom(again);
        const look = await inTurn(() => lookAt(path, cursor.position ?? request.offset, cursor.position === undefined, skipped, room.bytes));
        if (look === undefined && !mayStillWrite(launchId)) {
          throw new MesarchError("not_found", `this agent has no ${stream} of launch ${launchId}`);
        }
        // A log that its task empties while it is read ends there, and begins anew for those who follow it.
        emptied = again && look?.emptied === true;
        if (look === undefined || emptied) break;
        const { data, offset, rotated } = look;
        if (cursor.position === undefined && request.offset < ALL_OF_IT) shift = offset;
        cursor.position = offset + data.length;
        if (data.length === 0) break;
        const spans = request.withTimes === true ? await times?.spans(runId, stream, offset, cursor.position) : undefined;
        yield* chunksOf(
          { data, offset: offset - shift, rotated },
          spans?.map((span) => ({ ...span, end: span.end - shift })),
        );
        emptyPolls = 0;
      }
      if (!follow || (last && !emptied)) return;
      await delay(backoffMs(emptyPolls, pollMs, SILENT_POLLS * pollMs), signal, clock);
    }
  }

  /** Most reads need only one chunk, so only a reader that continues may read ahead. */
  #reserveRoom(isContinued: boolean): Disposable & { readonly bytes: number } {
    if (!isContinued || this.#readingAhead >= MAX_READING_AHEAD) return { bytes: CHUNK_BYTES, [Symbol.dispose]: () => {} };
    this.#readingAhead += 1;
    return { bytes: READ_AHEAD_BYTES, [Symbol.dispose]: () => void (this.#readingAhead -= 1) };
  }
}

/** Splits what was read into chunks. Each gets the spans that cover it. */
function* chunksOf({ data, offset, rotated }: LogChunk, spans: readonly LogSpan[] | undefined): Generator<LogChunk> {
  for (let at = 0; at < data.length; at += CHUNK_BYTES) {
    const chunk = { data: data.subarray(at, at + CHUNK_BYTES), offset: offset + at, rotated: rotated && at === 0 };
    const indexOf = (position: number): number => spans!.findIndex(({ end }) => end > position);
    yield spans === undefined
      ? chunk
      : { ...chunk, times: { spans: spans.slice(indexOf(chunk.offset), indexOf(chunk.offset + chunk.data.length - 1) + 1) } };
  }
}

/**
 * Undefined if there is none. The sandbox is the task's to change: a link must not make us read what only we may, and
 * opening a pipe must not wait for its other end, as that holds one of node's few threads. Throws `not_found` for both.
 */
export async function openLog(path: string): Promise<FileHandle | undefined> {
  const { O_RDONLY, O_NOFOLLOW, O_NONBLOCK } = constants;
  const file = await open(path, O_RDONLY | O_NOFOLLOW | O_NONBLOCK).catch((error: NodeJS.ErrnoException) => {
    if (error.code === "ENOENT") return undefined;
    // ENXIO: a socket.
    throw error.code === "ELOOP" || error.code === "ENXIO" ? noFile(path) : error;
  });
  if (file === undefined) return undefined;
  await using opened = new AsyncDisposableStack();
  opened.use(file);
  // The sandbox may have been removed meanwhile.
  const owner = await stat(dirname(path)).catch((error: NodeJS.ErrnoException) => (error.code === "ENOENT" ? undefined : Promise.reject(error)));
  if (owner === undefined) return undefined;
  if (!isOwnLog(await file.stat(), owner)) throw noFile(path);
  opened.move();
  return file;
}

function noFile(path: string): MesarchError {
  return new MesarchError("not_found", `${path} is no longer the log of the task: it was replaced by another file`);
}

/** What a look at a log found. */
export interface Look extends LogChunk {
  /** The position at which the log ends. */
  readonly end: number;
  /** The task itself has emptied its log: there is less of it than was read. */
  readonly emptied: boolean;
}

/**
 * The next of what a task has written, empty at its end; undefined if there is no log. Files are closed meanwhile: a reader may
 * take its time. `first`: the position is as it was asked for, except that the first `skipped` bytes are left out.
 */
export async function lookAt(path: string, from: number, first: boolean, skipped = 0, maxBytes = CHUNK_BYTES): Promise<Look | undefined> {
  await using log = await openLog(path);
  if (log === undefined) return undefined;
  const { parts, end: begin } = await movedParts(path);
  const all = [...parts, { path, begin, size: (await log.stat()).size }];
  const [oldest] = all as [LogPart];
  const end = begin + all.at(-1)!.size;
  const emptied = !first && from > end;
  const wanted = emptied ? begin : first ? Math.max(beginOf(from, oldest.begin, end), Math.min(skipped, end)) : from;
  const position = Math.max(wanted, oldest.begin);
  const rotated = emptied || position > wanted;
  const part = all.find((each) => position < each.begin + each.size);
  if (part === undefined) return { data: NOTHING, offset: position, rotated, emptied, end };
  await using moved = part.path === path ? undefined : await openLog(part.path).catch(() => undefined);
  const file = part.path === path ? log : moved;
  // Not the part that was moved there: what comes after it is there all the same.
  if (file === undefined) return { ...(await lookAt(path, part.begin + part.size, false))!, rotated: true };
  const offset = position - part.begin;
  const room = Math.min(maxBytes, part.size - offset);
  const { bytesRead, buffer } = await file.read(Buffer.allocUnsafe(room), 0, room, offset);
  return { data: buffer.subarray(0, bytesRead), offset: position, rotated, emptied, end };
}

/** Position that a request means; from 0 is from what there still is. */
function beginOf(offset: number, oldest: number, end: number): number {
  if (offset < 0) return Math.max(oldest, end + offset);
  return offset === 0 ? oldest : Math.min(offset, end);
}
