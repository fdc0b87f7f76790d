/** Prints the output of a service's instances, each line with the index of its instance. */
import type { OutputStream } from "../../core/model/last-output.ts";
import { delay } from "../../util/async/abort.ts";
import { scaled } from "../../util/async/timeout.ts";
import { MesarchError, toMesarchError } from "../../util/base/errors.ts";
import type { Client } from "../client.ts";
import type { Io, Sink } from "../io.ts";
import { type Lines, mergeByTime } from "../task/log-lines.ts";
import { ALL_OUTPUT, LinePrinter, type LogSelection, needsTimes, type ReadLog, readLines } from "../task/print-logs.ts";
import { startOf, type Tail } from "../task/tail.ts";
import {
  currentSources,
  isUnanswered,
  type LocatedSource,
  type LogSource,
  MissingOutput,
  readPastInstances,
  reasonOf,
  SourceLocator,
} from "./log-sources.ts";
import { details } from "./requests.ts";

export interface ServiceLogOptions extends LogSelection {
  /** Default: all instances. */
  readonly index: number | undefined;
  readonly streams: readonly OutputStream[];
  /** Standard error goes to that of this command. By default, both streams go to its standard output. */
  readonly separatesStreams?: boolean;
}

/** One stream of one instance. */
interface Log {
  readonly source: LogSource;
  readonly stream: OutputStream;
  readonly tail: Tail;
  /** Where the next read begins. Undefined until `tail` has been applied. */
  offset?: number;
  /** Nothing more can be read. */
  isDone?: boolean;
}

interface NamedLines extends Lines {
  readonly prefix: string;
  readonly name: string;
  readonly sink: Sink;
}

const POLL_MS = 1_000;
const MAX_FOLLOWED = 50;
/** Merging keeps a stream to each instance open. */
const MAX_MERGED = 200;
/** An agent that the masters cannot reach may still answer this command, so it is tried briefly. */
const DOWN_HOST_TIMEOUT_MS = 1_000;
/** Distinguishes the instances of one index, and is accepted by `mesarch task logs`. */
const SHORT_ID_LENGTH = 8;

/** A script may parse standard output, so the streams stay apart unless it asks for both. */
export function chooseStreams(
  flags: Readonly<Partial<Record<OutputStream, boolean>>>,
  io: Io,
): Pick<ServiceLogOptions, "streams" | "separatesStreams"> {
  const both: OutputStream[] = ["stdout", "stderr"];
  const named = both.filter((stream) => flags[stream] === true);
  if (named.length > 0) return { streams: named };
  return { streams: both, separatesStreams: io.stdout.isTTY !== true };
}

export async function printServiceLogs(client: Client, id: string, options: ServiceLogOptions): Promise<void> {
  const ending = new AbortController();
  try {
    await new ServiceLogs(client, id, { ...options, signal: AbortSignal.any([options.signal, ending.signal]) }).print();
  } finally {
    ending.abort();
  }
}

class ServiceLogs {
  readonly #client: Client;
  readonly #id: string;
  readonly #options: ServiceLogOptions;
  readonly #printer: LinePrinter;
  readonly #locator: SourceLocator;
  readonly #missing = new MissingOutput();
  /** Task ids. */
  readonly #seen = new Set<string>();
  /** The errors of the agents that did not answer, by their addresses. */
  readonly #unanswered = new Map<string, unknown>();
  /** The instances that ended before this time are known, or were not asked for. */
  #pastSince: number;

  constructor(client: Client, id: string, options: ServiceLogOptions) {
    this.#client = client;
    this.#id = id;
    this.#options = options;
    this.#printer = new LinePrinter(client, options);
    this.#locator = new SourceLocator(client, options.signal);
    this.#pastSince = options.sinceMs ?? 0;
  }

  /** Lines that exist already are merged by time if they have times. Later ones are printed as they arrive. */
  async print(): Promise<void> {
    const { follow, tail } = this.#options;
    const logs = this.#logsOf(await this.#firstSources(), tail);
    if (needsTimes(this.#options)) await this.#printAll(mergeByTime(logs.map((log) => this.#read(log, false))));
    else if (!follow) for (const log of logs) await this.#printAll(this.#read(log, false));
    this.#noteMissing();
    if (follow) await this.#follow(logs.filter(({ isDone }) => isDone !== true));
  }

  async #firstSources(): Promise<LogSource[]> {
    const { sinceMs, follow } = this.#options;
    const service = await details(this.#client, this.#id);
    const current = this.#chosen(currentSources(service));
    this.#checkCount(service.id, current.length);
    const past = sinceMs !== undefined || follow ? await this.#pastSources(sinceMs !== undefined) : [];
    const sources = this.#unseen(sinceMs === undefined ? current : [...past, ...current]);
    for (const { taskId } of past) this.#seen.add(taskId);
    if (sources.length > 0 || follow) return sources;
    const remedy = `See mesarch service status ${service.id}. For instances that have ended, give ${sinceMs === undefined ? "" : "an earlier "}--since.`;
    throw new MesarchError("not_found", `${service.id} has no such instance with output`, { remedy });
  }

  /** A log whose host did not answer returns to `waiting`. */
  async #follow(waiting: Log[]): Promise<never> {
    for (let isInterrupted = false; ;) {
      for (const log of waiting.splice(0)) {
        this.#printAll(this.#read(log, true)).then(
          () => log.isDone === true || waiting.push(log),
          () => {},
        );
      }
      await delay(POLL_MS, this.#options.signal);
      this.#noteMissing();
      this.#locator.forgetAgents();
      try {
        waiting.push(...this.#logsOf(await this.#newSources(), ALL_OUTPUT));
        isInterrupted = false;
      } catch (error) {
        const { code, message } = toMesarchError(error);
        if (!isUnanswered(error) && code !== "no_leader") throw error;
        if (!isInterrupted) this.#client.note(`new instances cannot be listed at the moment; trying again: ${message}`);
        isInterrupted = true;
      }
    }
  }

  /** Includes the instances that have started and ended since the last call. */
  async #newSources(): Promise<LogSource[]> {
    const service = await details(this.#client, this.#id);
    const current = this.#chosen(currentSources(service));
    this.#checkCount(service.id, current.length);
    return this.#unseen([...(await this.#pastSources(false)), ...current]);
  }

  async #pastSources(notesGaps: boolean): Promise<LogSource[]> {
    const past = await readPastInstances(this.#client, this.#id, this.#pastSince);
    if (notesGaps && past.incompleteUntil !== undefined && past.incompleteUntil >= this.#pastSince) {
      this.#client.note(`instances that ended before ${new Date(past.incompleteUntil).toISOString()} are missing, because they are no longer listed`);
    }
    this.#pastSince = past.instances.at(-1)?.endedAt ?? this.#pastSince;
    return this.#chosen(past.instances);
  }

  #checkCount(id: string, count: number): void {
    if (this.#options.follow && count > MAX_FOLLOWED) {
      throw new MesarchError("invalid", `${id} has more than ${MAX_FOLLOWED} instances`, { remedy: "Follow one with --instance." });
    }
    if (needsTimes(this.#options) && count > MAX_MERGED) {
      throw new MesarchError("invalid", `${id} has more than ${MAX_MERGED} instances, which cannot be merged`, {
        remedy: "Choose one with --instance.",
      });
    }
  }

  #chosen(sources: readonly LogSource[]): LogSource[] {
    return sources.filter(({ index }) => (this.#options.index ?? index) === index);
  }

  /** Returns each instance only once. */
  #unseen(sources: readonly LogSource[]): LogSource[] {
    return sources.filter(({ taskId }) => !this.#seen.has(taskId) && this.#seen.add(taskId));
  }

  #logsOf(sources: readonly LogSource[], tail: Tail): Log[] {
    return sources.flatMap((source) => this.#options.streams.map((stream) => ({ source, stream, tail })));
  }

  /** Rejects only when the command ends. Other errors become notes, so that the remaining output is printed. */
  async *#read(log: Log, follow: boolean): AsyncGenerator<NamedLines, void> {
    const { source } = log;
    let located: LocatedSource | undefined;
    try {
      located = await this.#locator.locate(source);
      yield* this.#readLocated(log, located, follow);
    } catch (error) {
      this.#options.signal.throwIfAborted();
      if (located !== undefined && isUnanswered(error)) this.#unanswered.set(located.agentAddress, error);
      log.isDone = !isUnanswered(error) || located?.finished === true;
      this.#missing.add(source, located === undefined ? `output is missing: ${toMesarchError(error).message}` : reasonOf(error, located));
    }
  }

  async *#readLocated(log: Log, located: LocatedSource, follow: boolean): AsyncGenerator<NamedLines, void> {
    const { source, stream, tail } = log;
    const { index, sinceMs, signal } = this.#options;
    const { operator } = this.#client;
    const waitsForHost = follow && !located.finished;
    if (!follow && this.#unanswered.has(located.agentAddress)) throw this.#unanswered.get(located.agentAddress);
    if (waitsForHost && located.isHostDown) this.#missing.add(source, "the host is down; output follows if it returns");
    const limit = located.isHostDown ? { timeoutMs: scaled(DOWN_HOST_TIMEOUT_MS) } : {};
    // A running task is looked up for each attempt, because its agent may return at another address.
    const read: ReadLog = (options) =>
      waitsForHost
        ? operator.logs(located.launchId, { ...options, stream, signal })
        : operator.logsAt(located, { ...options, ...limit, stream, signal });
    log.offset ??= await startOf(tail, (offset) => read({ offset }));
    const shortId = located.launchId.slice(0, SHORT_ID_LENGTH);
    const label = sinceMs === undefined ? `${source.index}` : `${source.index} ${shortId}`;
    const names = { prefix: index === undefined ? `${label} | ` : "", name: `instance ${label} on ${source.host}` };
    const sink = this.#client.io[this.#options.separatesStreams === true ? stream : "stdout"];
    const continuesLater = this.#options.follow && !follow && !located.finished;
    for await (const lines of readLines(read, log.offset, { ...this.#options, follow }, continuesLater)) {
      log.offset = lines.end;
      yield { ...lines, ...names, sink };
    }
    log.isDone = !continuesLater;
  }

  async #printAll(all: AsyncIterable<NamedLines>): Promise<void> {
    for await (const lines of all) await this.#printer.print(lines, lines.prefix, lines.name, lines.sink);
  }

  #noteMissing(): void {
    for (const note of this.#missing.takeNotes()) this.#client.note(note);
  }
}
