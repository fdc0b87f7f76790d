/**
 * Sends the output of tasks to the collector. The logs are the queue: only one batch is in memory, and each log has a position.
 *
 *     a log has grown ──> queue, by owner ──> a portion of each in turn ──> batch ──> collector ──> positions ──> records on disk
 *
 * | when                                  | then                                                                      |
 * | ------------------------------------- | ------------------------------------------------------------------------- |
 * | the collector is down, or busy        | the batch is repeated, and the logs wait. Tasks and rotation never do     |
 * | it refuses the batch as too large     | its halves are sent                                                       |
 * | it refuses the lines themselves       | they are skipped and counted                                              |
 * | a rotation or removal deletes output  | its bytes are counted, and listed as a problem                            |
 * | a run has ended                       | its rest is sent, also without a line break, and its record is removed    |
 * | the agent has restarted               | it continues at the stored positions, so some lines can arrive twice      |
 */
import { join } from "node:path";
import type { OutputSource } from "../../../core/interfaces/task-logs.ts";
import type { Logger } from "../../../telemetry/logs/logger.ts";
import type { Instruments } from "../../../telemetry/metrics/instruments.ts";
import type { OutputLine, OutputSink } from "../../../telemetry/task-output.ts";
import { abortable, delay } from "../../../util/async/abort.ts";
import { type Clock, untilTick } from "../../../util/async/clock.ts";
import { Wakeup } from "../../../util/async/wakeup.ts";
import { FairQueue } from "../../../util/base/fair-queue.ts";
import { takeTokens } from "../../../util/base/token-bucket.ts";
import type { LogTimes } from "../log-times.ts";
import type { ExportRecord, ExportRecords, Stream } from "./export-records.ts";
import { LogReader } from "./log-reader.ts";

export interface OutputExportOptions {
  readonly sink: OutputSink;
  readonly records: ExportRecords;
  readonly times: Pick<LogTimes, "spans">;
  readonly sandbox: (runId: string) => string;
  readonly hasEnded: (runId: string) => boolean;
  readonly instruments: Pick<Instruments, "agentOutputLines" | "agentOutputLost">;
  readonly clock: Clock;
  readonly log: Logger;
}

interface ExportedRun {
  readonly id: string;
  readonly record: ExportRecord;
  readonly logs: ExportedLog[];
  hasEnded: boolean;
  /** The record differs from its file. */
  isUnsaved: boolean;
  /** Only the first is logged. */
  failures: number;
}

interface ExportedLog {
  readonly run: ExportedRun;
  readonly stream: Stream;
  readonly reader: LogReader;
  /** `failed`: it is read again at the next check. `finished`: its run has ended, and all of it has been read. */
  state: "open" | "failed" | "finished";
}

interface Batch {
  readonly lines: OutputLine[];
  readonly logs: Set<ExportedLog>;
  /** The bytes of the lines, plus `LINE_COST` for each. */
  cost: number;
}

const STREAMS: readonly Stream[] = ["stdout", "stderr"];
const CHECK_MS = 1_000;
/** After a crash of the agent, the lines of about this time arrive twice. */
const SAVE_MS = 5_000;
/** A record takes about this many bytes besides its text. So empty lines are bounded too. */
const LINE_COST = 64;
/** The attributes of a task take about this many. So a batch has a bounded number of tasks. */
const PORTION_COST = 1_024;
/** A batch is serialized in one step of the event loop. */
const BATCH_COST = 256 * 1024;
/** Bounds the agent's processor time and traffic: 4 MiB a second. */
const COST_PER_MS = (4 * 1024 * 1024) / 1_000;

export class OutputExport {
  readonly #options: OutputExportOptions;
  readonly #runs = new Map<string, ExportedRun>();
  /** The logs that may have unread lines. */
  readonly #queue = new FairQueue<ExportedLog>();
  readonly #wakeup: Wakeup;
  #checkAt = 0;
  #saveAt = 0;
  /** The rate allows the next batch from this time on. */
  #nextBatchAt = 0;
  #lostBytes = 0;

  private constructor(options: OutputExportOptions) {
    this.#options = options;
    this.#wakeup = new Wakeup(options.clock);
  }

  /** Continues the exports of an earlier agent. */
  static async open(options: OutputExportOptions): Promise<OutputExport> {
    const exporting = new OutputExport(options);
    for (const [runId, record] of await options.records.readAll()) {
      exporting.#track(runId, record ?? { owner: "", attributes: { "service.instance.id": runId }, positions: {} });
    }
    return exporting;
  }

  /** Call it before the run's process starts, so that a crash of the agent cannot lose even a short run. Never rejects. */
  async begin(runId: string, source: OutputSource): Promise<void> {
    if (!this.#runs.has(runId)) await this.#save(this.#track(runId, { ...source, positions: { stdout: 0, stderr: 0 } }));
  }

  /** Adds a run that began while the export was off. Its earlier rotations are no loss. */
  adopt(runId: string, source: OutputSource): void {
    if (!this.#runs.has(runId)) this.#track(runId, { ...source, positions: {} }).isUnsaved = true;
  }

  grown(runId: string, stream: Stream): void {
    const log = this.#runs.get(runId)?.logs[STREAMS.indexOf(stream)];
    if (log === undefined) return;
    this.#enqueue(log);
    this.#wakeup.notify();
  }

  /** Call it before the run's sandbox is removed. Never rejects. */
  async drop(runId: string): Promise<void> {
    const run = this.#runs.get(runId);
    if (run === undefined) return;
    const removal = this.#forget(run);
    for (const { reader } of run.logs) this.#countLoss(await reader.unreadBytes(), "removed");
    await removal;
  }

  /** Exports until the signal fires, and then stores the positions. */
  async run(signal: AbortSignal): Promise<void> {
    try {
      while (!signal.aborted) await this.#step(signal);
    } catch (error) {
      if (!signal.aborted) throw error;
    }
    await this.#saveAll();
  }

  async #step(signal: AbortSignal): Promise<void> {
    const { clock } = this.#options;
    if (clock.now() >= this.#checkAt) this.#checkRuns();
    if (clock.now() >= this.#saveAt) await this.#saveAll();
    if (this.#queue.isEmpty) return this.#wakeup.wait(untilTick(clock, CHECK_MS), signal);

    await delay(this.#nextBatchAt - clock.now(), signal, clock);
    const startedAt = clock.now();
    const batch = await this.#readBatch();
    this.#nextBatchAt = takeTokens(this.#nextBatchAt, batch.cost / COST_PER_MS, startedAt);
    if (batch.lines.length > 0) await this.#deliver(batch.lines, signal);
    for (const log of batch.logs) await this.#confirm(log);
  }

  /** The end of a run completes its last line, so its logs are read once more. */
  #checkRuns(): void {
    const { clock, hasEnded } = this.#options;
    this.#checkAt = clock.now() + CHECK_MS / 2;
    for (const run of this.#runs.values()) {
      const hasJustEnded = !run.hasEnded && hasEnded(run.id);
      run.hasEnded ||= hasJustEnded;
      for (const log of run.logs) if (hasJustEnded || log.state === "failed") this.#enqueue(log);
    }
  }

  async #readBatch(): Promise<Batch> {
    const batch: Batch = { lines: [], logs: new Set(), cost: 0 };
    while (batch.cost < BATCH_COST && !this.#queue.isEmpty) {
      const log = this.#queue.take()!;
      batch.logs.add(log);
      batch.cost += PORTION_COST;
      await this.#readPortion(log, batch).catch((error: unknown) => {
        log.state = "failed";
        if (isFirstFailure(log.run)) this.#options.log.warn("cannot read a task's output for the collector", { run: log.run.id, error });
      });
    }
    return batch;
  }

  async #readPortion(log: ExportedLog, batch: Batch): Promise<void> {
    const { hasEnded } = log.run;
    const { lines, bytes, lostBytes, hasMore } = await log.reader.read(hasEnded);
    batch.lines.push(...lines);
    batch.cost += bytes + lines.length * LINE_COST;
    this.#countLoss(lostBytes, "rotated");
    log.state = hasEnded && !hasMore ? "finished" : "open";
    if (hasMore) this.#enqueue(log);
  }

  /** Resolves when the collector has accepted or refused each line. Rejects only when the signal fires. */
  async #deliver(lines: readonly OutputLine[], signal: AbortSignal): Promise<void> {
    const { sink, instruments, clock } = this.#options;
    let delivery = await abortable(sink.send(lines), signal);
    while (delivery.kind === "later") {
      await this.#saveAll();
      await delay(delivery.waitMs, signal, clock);
      delivery = await abortable(sink.send(lines), signal);
    }
    if (delivery.kind === "tooLarge" && lines.length > 1) {
      await this.#deliver(lines.slice(0, lines.length >> 1), signal);
      return this.#deliver(lines.slice(lines.length >> 1), signal);
    }
    const refused = delivery.kind === "done" ? delivery.refused : lines.length;
    instruments.agentOutputLines.add(lines.length - refused, { outcome: "exported" });
    instruments.agentOutputLines.add(refused, { outcome: "refused" });
  }

  /** The collector has all that has been read. */
  async #confirm({ run, stream, reader }: ExportedLog): Promise<void> {
    run.isUnsaved ||= run.record.positions[stream] !== reader.position;
    run.record.positions[stream] = reader.position;
    if (this.#runs.has(run.id) && run.logs.every(({ state }) => state === "finished")) await this.#forget(run);
  }

  #track(id: string, record: ExportRecord): ExportedRun {
    const { sandbox, times } = this.#options;
    const run: ExportedRun = { id, record, logs: [], hasEnded: false, isUnsaved: false, failures: 0 };
    this.#runs.set(id, run);
    for (const stream of STREAMS) {
      const spans = (begin: number, end: number): ReturnType<LogTimes["spans"]> => times.spans(id, stream, begin, end);
      const reader = new LogReader({
        path: join(sandbox(id), stream),
        position: record.positions[stream],
        resource: record.attributes,
        stream,
        spans,
      });
      run.logs.push({ run, stream, reader, state: "open" });
    }
    for (const log of run.logs) this.#enqueue(log);
    return run;
  }

  #enqueue(log: ExportedLog): void {
    if (this.#runs.has(log.run.id)) this.#queue.add(log.run.record.owner, log);
  }

  #forget(run: ExportedRun): Promise<void> {
    this.#runs.delete(run.id);
    for (const log of run.logs) this.#queue.delete(run.record.owner, log);
    return this.#options.records.remove(run.id);
  }

  async #saveAll(): Promise<void> {
    for (const run of this.#runs.values()) if (run.isUnsaved) await this.#save(run);
    this.#saveAt = this.#options.clock.now() + SAVE_MS;
  }

  /** The export continues on a full disk. */
  async #save(run: ExportedRun): Promise<void> {
    run.isUnsaved = false;
    await this.#options.records.write(run.id, run.record).catch((error: unknown) => {
      run.isUnsaved = true;
      if (isFirstFailure(run)) this.#options.log.warn("cannot store how much of a task's output has been exported", { run: run.id, error });
    });
  }

  #countLoss(bytes: number, cause: "rotated" | "removed"): void {
    if (bytes === 0) return;
    const { instruments, sink } = this.#options;
    this.#lostBytes += bytes;
    instruments.agentOutputLost.add(bytes, { cause });
    const remedy = cause === "rotated" ? "raise task-log-size, or make tasks write less" : "their sandboxes were removed";
    sink.noteLoss(`${this.#lostBytes} bytes have been deleted before their export (${remedy})`);
  }
}

function isFirstFailure(run: ExportedRun): boolean {
  run.failures += 1;
  return run.failures === 1;
}
