/**
 * Records when the logs of tasks grow, because the logs themselves stay raw. Once a second it checks the size of each running task's
 * logs. Growth becomes a span: the bytes up to the new end were written between the previous check and the file's modification time.
 *
 *     <directory>/<run id>.stdout, <run id>.stderr     see log-spans.ts; out of the task's reach, and removed with its sandbox
 *
 * Offsets count all bytes that the task has written, so rotation changes no span. Bytes after the last span are dated by the log's
 * modification time. So a task that ends before its first check needs no file, and output from while the agent was down gets one wide span.
 *
 * The checks were measured at about 0.1 % of a core for 100 quiet tasks, and at 0.3 % if each wrote every second.
 */
import { lstatSync, realpathSync, type Stats } from "node:fs";
import { lstat, unlink } from "node:fs/promises";
import { basename, dirname, join } from "node:path";
import { setImmediate as nextTurn } from "node:timers/promises";
import type { Clock } from "../../util/async/clock.ts";
import { afterTick } from "../../util/async/ticks.ts";
import { makeDirectory } from "../../util/files/make-directory.ts";
import type { LogSpan } from "../../wire/gen/mesarch/v1/agent_operator.ts";
import { inTurn, movedParts, onRotation } from "../util/log-parts.ts";
import { compactSpans, MAX_SPANS, SpanFile, writeSpans } from "./log-spans.ts";

export interface LogTimesOptions {
  readonly directory: string;
  readonly clock: Clock;
  readonly sandbox: (runId: string) => string;
  /** The runs that have not ended. */
  readonly runs: () => Iterable<string>;
  /** Called once for each log whose index cannot be updated. */
  readonly onProblem: (runId: string, error: unknown) => void;
}

type Stream = (typeof STREAMS)[number];

interface WatchedLog {
  readonly runId: string;
  readonly stream: Stream;
  readonly path: string;
  readonly indexPath: string;
  /** The offset at which the log's current file begins. Undefined until it has been read, and after each rotation. */
  begin: number | undefined;
  /** The end of the last span. */
  end: number;
  /** The log had not grown beyond `end` at this time. 0 if that is unknown. */
  checkedMs: number;
  /** The number of spans in the index. Undefined until that has been read. */
  stored: number | undefined;
  /** The spans that follow them. */
  pending: LogSpan[];
  hasFailed: boolean;
}

const STREAMS = ["stdout", "stderr"] as const;
const CHECK_MS = 1_000;
/** A crash of the agent joins the spans of this many checks with the time that it was down. */
const CHECKS_PER_WRITE = 10;
/** While the index cannot be written, the newest span grows instead of the list. */
const MAX_PENDING = 600;
/** A check is synchronous, which takes a fraction of the processor time of an asynchronous one. */
const RUNS_PER_TURN = 100;

export class LogTimes implements AsyncDisposable {
  /** Called when a check finds new output. */
  onGrowth: ((runId: string, stream: Stream) => void) | undefined;
  readonly #options: LogTimesOptions;
  /** By run id, in the order of `STREAMS`. */
  readonly #watched = new Map<string, readonly WatchedLog[]>();
  readonly #stopListening = onRotation((path) => {
    // Rotation reaches a sandbox through a link in the directory of its run.
    for (const log of this.#watched.get(basename(realpathSync(dirname(path)))) ?? []) log.begin = undefined;
  });
  #checks = 0;
  #cancel: (() => void) | undefined;
  #pass: Promise<void> = Promise.resolve();

  private constructor(options: LogTimesOptions) {
    this.#options = options;
    this.#schedule();
  }

  /** An agent must also start on a full disk, so a missing directory is reported only when an index is written. */
  static async open(options: LogTimesOptions): Promise<LogTimes> {
    await makeDirectory(options.directory, 0o700).catch(() => {});
    return new LogTimes(options);
  }

  /** Returns the spans that cover these offsets of a log. Rejects with a system error. */
  async spans(runId: string, stream: string, begin: number, end: number): Promise<LogSpan[]> {
    const { pending, checkedMs, stored: count } = this.#snapshot(runId, stream);
    const needsFile = count !== 0 && (pending[0]?.end ?? Infinity) > begin;
    await using file = needsFile ? await SpanFile.open(this.#indexPath(runId, stream)) : undefined;
    const stored = (await file?.covering(begin, end)) ?? [];
    const known = [...stored, ...pending.filter((span) => span.end > (stored.at(-1)?.end ?? begin))];
    const last = known.findIndex((span) => span.end >= end);
    if (last >= 0) return known.slice(0, last + 1);
    const stats = await lstat(join(this.#options.sandbox(runId), stream));
    const previousMs = checkedMs || (await file?.before(await file.search(() => false)))?.latestMs;
    return [...known, spanOf(end, previousMs ?? 0, stats, this.#options.clock.wall())];
  }

  /** Returns an offset before which all output is older than `sinceMs`. Rejects with a system error. */
  async endBefore(runId: string, stream: string, sinceMs: number): Promise<number> {
    const { pending, stored } = this.#snapshot(runId, stream);
    const recent = pending.findLast(({ latestMs }) => latestMs < sinceMs);
    if (recent !== undefined || stored === 0) return recent?.end ?? 0;
    await using file = await SpanFile.open(this.#indexPath(runId, stream));
    return (await file?.before(await file.search(({ latestMs }) => latestMs >= sinceMs)))?.end ?? 0;
  }

  /** Never rejects. */
  async drop(runId: string): Promise<void> {
    this.#watched.delete(runId);
    await Promise.all(STREAMS.map((stream) => unlink(this.#indexPath(runId, stream)).catch(() => {})));
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#cancel?.();
    this.#cancel = undefined;
    await this.#pass;
    this.#stopListening();
    for (const [runId, logs] of this.#watched) {
      for (const log of logs) await this.#write(log).catch((error: unknown) => this.#report(runId, log, error));
    }
  }

  #schedule(): void {
    const { clock } = this.#options;
    this.#cancel = afterTick(clock, CHECK_MS, () => {
      this.#pass = this.#checkAll().then(() => {
        if (this.#cancel !== undefined) this.#schedule();
      });
    });
  }

  /** A run that has ended is checked one last time. */
  async #checkAll(): Promise<void> {
    const live = new Set(this.#options.runs());
    for (const runId of live) if (!this.#watched.has(runId)) this.#watch(runId);
    this.#checks += 1;
    let position = 0;
    for (const [runId, logs] of this.#watched) {
      position += 1;
      if (position % RUNS_PER_TURN === 0) await nextTurn();
      const hasEnded = !live.has(runId);
      for (const log of logs) {
        try {
          if (log.stored === undefined) await load(log);
          if (log.begin !== undefined) this.#check(log, log.begin);
          else await inTurn(() => this.#checkAfterRotation(log));
          if (log.pending.length > 0 && (hasEnded || (this.#checks + position) % CHECKS_PER_WRITE === 0)) await this.#write(log);
        } catch (error) {
          this.#report(runId, log, error);
        }
      }
      // The sandbox may have been removed during the write.
      if (!this.#watched.has(runId)) await this.drop(runId);
      if (hasEnded) this.#watched.delete(runId);
    }
  }

  #watch(runId: string): void {
    const logs = STREAMS.map((stream): WatchedLog => {
      const paths = { path: join(this.#options.sandbox(runId), stream), indexPath: this.#indexPath(runId, stream) };
      return { ...paths, runId, stream, begin: undefined, end: 0, checkedMs: 0, stored: undefined, pending: [], hasFailed: false };
    });
    this.#watched.set(runId, logs);
  }

  async #checkAfterRotation(log: WatchedLog): Promise<void> {
    log.begin = (await movedParts(log.path)).end;
    this.#check(log, log.begin);
  }

  #check(log: WatchedLog, begin: number): void {
    const stats = lstatSync(log.path, { throwIfNoEntry: false });
    if (stats?.isFile() !== true) return;
    const now = this.#options.clock.wall();
    const end = begin + stats.size;
    // The task has emptied its log, so new output reuses the offsets.
    if (end < log.end) Object.assign(log, { end: 0, stored: 0, pending: [] });
    if (end > log.end) {
      const previousMs = log.pending.length < MAX_PENDING ? log.checkedMs : log.pending.pop()!.earliestMs;
      log.pending.push(spanOf(end, previousMs, stats, now));
      this.onGrowth?.(log.runId, log.stream);
    }
    log.end = end;
    log.checkedMs = now;
  }

  /** The directory or the index is missing if the agent started on a full disk, or if an operator deleted it to free space. */
  async #write(log: WatchedLog): Promise<void> {
    try {
      await this.#append(log);
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== "ENOENT") throw error;
      await makeDirectory(this.#options.directory, 0o700);
      // The first span now covers all earlier output too.
      if (log.stored !== 0) log.pending[0] = { ...log.pending[0]!, earliestMs: 0 };
      log.stored = 0;
      await this.#append(log);
    }
  }

  async #append(log: WatchedLog): Promise<void> {
    const { indexPath, pending } = log;
    if (log.stored === undefined || pending.length === 0) return;
    if (log.stored + pending.length > MAX_SPANS) {
      const { parts, end } = await inTurn(() => movedParts(log.path));
      log.stored = await compactSpans(indexPath, join(this.#options.directory, "new"), parts[0]?.begin ?? end);
    }
    await writeSpans(indexPath, log.stored, pending);
    log.stored += pending.length;
    log.pending = [];
  }

  /** Call it before the index is read: a span that is written meanwhile is then found twice instead of not at all. */
  #snapshot(runId: string, stream: string): Pick<WatchedLog, "pending" | "checkedMs" | "stored"> {
    const log = this.#watched.get(runId)?.[stream === "stdout" ? 0 : 1];
    return { pending: [...(log?.pending ?? [])], checkedMs: log?.checkedMs ?? 0, stored: log?.stored };
  }

  #report(runId: string, log: WatchedLog, error: unknown): void {
    if (!log.hasFailed) this.#options.onProblem(runId, error);
    log.hasFailed = true;
  }

  #indexPath(runId: string, stream: string): string {
    return join(this.#options.directory, `${runId}.${stream}`);
  }
}

/** Continues the index that an earlier agent wrote. */
async function load(log: WatchedLog): Promise<void> {
  await using file = await SpanFile.open(log.indexPath);
  const stored = (await file?.search(() => false)) ?? 0;
  const last = await file?.before(stored);
  Object.assign(log, { stored, end: last?.end ?? 0, checkedMs: last?.latestMs ?? 0 });
}

/** The task can set the modification time, so that counts only between the previous check and now. */
function spanOf(end: number, previousMs: number, { birthtimeMs, mtimeMs }: Stats, now: number): LogSpan {
  const earliestMs = Math.min(previousMs || birthtimeMs, now);
  return { end, earliestMs, latestMs: Math.min(Math.max(mtimeMs, earliestMs, 1), now) };
}
