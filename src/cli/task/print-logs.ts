/** The options that select and date the output of tasks, and the printing of that output. */
import { type Command, Option } from "commander";
import type { OutputStream } from "../../core/model/last-output.ts";
import type { LogOptions, LogPart } from "../../sdk/operator/logs.ts";
import { parseDuration } from "../../util/base/units.ts";
import type { Client } from "../client.ts";
import { text } from "../config/declare.ts";
import { type Sink, writeOn } from "../io.ts";
import { isApproximate, type Lines, splitLines, timestampOf } from "./log-lines.ts";
import { parseTail, startOf, type Tail, tailOption } from "./tail.ts";

export interface LogFlags {
  readonly follow?: boolean;
  readonly timestamps?: boolean;
  readonly stdout?: boolean;
  readonly stderr?: boolean;
}

export interface LogSelection {
  readonly tail: Tail;
  /** Milliseconds since 1970. */
  readonly sinceMs: number | undefined;
  readonly timestamps: boolean;
  readonly follow: boolean;
  readonly signal: AbortSignal;
}

/** Reads one stream of one task. */
export type ReadLog = (options: LogOptions) => AsyncIterable<LogPart>;

export const ALL_OUTPUT: Tail = { bytes: 0 };
const DATE_AND_TIME = /^(\d{4}-\d\d-\d\d)(?:[T ](\d\d:\d\d[\d:.]*(?:Z|[+-]\d\d:\d\d)?))?$/;
const TIME_OF_DAY = /^([01]?\d|2[0-3]):([0-5]\d)(?::([0-5]\d))?$/;

export const selectionOptions = {
  ...tailOption,
  since: text({
    doc: "Only output since then: a duration such as 10m, or a time such as 14:30, 2030-01-31 or 2030-01-31T22:00Z",
    placeholder: "duration|time",
    check: (since) =>
      parseSince(since, Date.now()) === undefined ? `"${since}" must be a duration such as 10m, or a time such as 2030-01-31T22:00Z` : undefined,
  }),
};

export function withStreamOptions(command: Command): Command {
  return command
    .addOption(new Option("--stdout", "print only standard output").conflicts("stderr"))
    .option("--stderr", "print only standard error, on standard output");
}

export function withTimestampsOption(command: Command): Command {
  return command.option("-t, --timestamps", "begin each line with the time at which it was written, to about a second");
}

/** Returns milliseconds since 1970, or undefined if the text is invalid. A time without a zone is local, and one without a date is the last such time. */
export function parseSince(given: string, now: number): number | undefined {
  const agoMs = parseDuration(given);
  if (agoMs !== undefined) return Math.max(0, now - agoMs);
  const [, hours, minutes, seconds = "0"] = TIME_OF_DAY.exec(given) ?? [];
  if (hours !== undefined) {
    const today = new Date(now);
    return today.setHours(Number(hours), Number(minutes), Number(seconds), 0) <= now ? today.getTime() : today.setDate(today.getDate() - 1);
  }
  const [, date, time = "00:00"] = DATE_AND_TIME.exec(given) ?? [];
  const ms = Date.parse(`${date}T${time}`);
  return date === undefined || Number.isNaN(ms) ? undefined : ms;
}

export function selectionOf(
  { note }: Client,
  { tail = "all", since }: { readonly tail: string | undefined; readonly since: string | undefined },
  { follow = false, timestamps = false }: LogFlags,
  signal: AbortSignal,
): LogSelection {
  const now = Date.now();
  const sinceMs = since === undefined ? undefined : parseSince(since, now);
  if (sinceMs !== undefined && sinceMs > now) note(`--since is in the future: ${new Date(sinceMs).toISOString()}`);
  return { tail: parseTail(tail)!, sinceMs, timestamps, follow, signal };
}

export function needsTimes({ sinceMs, timestamps }: LogSelection): boolean {
  return timestamps || sinceMs !== undefined;
}

/** For `task logs` and `cron logs`. Without a flag, each stream of the task goes to the same stream of this command. */
export async function printChosenLog(client: Client, taskId: string, flags: LogFlags, selection: LogSelection): Promise<void> {
  if (flags.stdout === true || flags.stderr === true) return printTaskLog(client, taskId, flags.stderr === true ? "stderr" : "stdout", selection);
  const ending = new AbortController();
  const signal = AbortSignal.any([selection.signal, ending.signal]);
  const print = (stream: OutputStream): Promise<void> => printTaskLog(client, taskId, stream, { ...selection, signal }, client.io[stream]);
  try {
    if (selection.follow) await Promise.all([print("stdout"), print("stderr")]);
    else await print("stdout").then(() => print("stderr"));
  } finally {
    ending.abort();
  }
}

/** Prints one stream of one task. Unless times are needed, its bytes are printed as they are. */
export async function printTaskLog(
  client: Client,
  taskId: string,
  stream: OutputStream,
  selection: LogSelection,
  sink: Sink = client.io.stdout,
): Promise<void> {
  const { tail, follow, signal } = selection;
  const read: ReadLog = (options) => client.operator.logs(taskId, { ...options, stream, signal });
  try {
    const offset = await startOf(tail, (from) => read({ offset: from }));
    const printer = new LinePrinter(client, selection);
    if (needsTimes(selection)) {
      for await (const lines of readLines(read, offset, selection, false)) await printer.print(lines, "", `task ${taskId}`, sink);
      return;
    }
    for await (const { data, rotated } of read({ offset, follow })) {
      if (rotated) client.note("(the log was rotated; some output may be missing)");
      await writeOn(sink, data, signal);
    }
  } catch (error) {
    throw signal.aborted ? signal.reason : error;
  }
}

/** Yields the lines from `offset` on that may have been written since `sinceMs`. */
export async function* readLines(read: ReadLog, offset: number, selection: LogSelection, holdsLastLine: boolean): AsyncGenerator<Lines, void> {
  const { sinceMs, follow } = selection;
  let isFirst = true;
  let lacksStart = false;
  async function* parts(): AsyncGenerator<LogPart, void> {
    for await (const part of read({ offset, follow, ...(needsTimes(selection) && { times: { sinceMs } }) })) {
      // The agent begins with some older output if it has any. So if even the first line is selected, earlier ones are gone.
      if (isFirst) lacksStart = sinceMs !== undefined && offset === 0 && part.offset > 0;
      isFirst = false;
      yield part;
    }
  }
  for await (const lines of splitLines(parts(), holdsLastLine)) {
    const isOlder = sinceMs !== undefined && lines.span !== undefined && lines.span.latestMs < sinceMs;
    if (!isOlder) yield lacksStart ? { ...lines, followsGap: true } : lines;
    lacksStart = false;
  }
}

/** Prints lines, and explains once where they are incomplete or their times are not exact. */
export class LinePrinter {
  readonly #client: Client;
  readonly #selection: LogSelection;
  readonly #noted = new Set<string>();

  constructor(client: Client, selection: LogSelection) {
    this.#client = client;
    this.#selection = selection;
  }

  /** `name` identifies the task in notes. */
  async print({ lines, span, followsGap }: Lines, prefix: string, name: string, sink: Sink): Promise<void> {
    const { timestamps, signal } = this.#selection;
    if (followsGap) this.#noteOnce(`${name}: the log was rotated, so some earlier output is gone`);
    if (needsTimes(this.#selection) && span === undefined) {
      this.#noteOnce(`${name}: its agent has recorded no times, so its lines are neither selected nor ordered by time`);
    }
    if (span !== undefined && isApproximate(span)) {
      const which = timestamps ? "lines marked with ~" : "some lines";
      this.#noteOnce(`${name}: the times of ${which} are approximate, so they may be older than they appear`);
    }
    const start = timestamps ? `${prefix}${timestampOf(span)} ` : prefix;
    await writeOn(sink, Buffer.from(lines.map((line) => `${start}${line}\n`).join(""), "latin1"), signal);
  }

  #noteOnce(note: string): void {
    if (!this.#noted.has(note)) this.#client.note(note);
    this.#noted.add(note);
  }
}
