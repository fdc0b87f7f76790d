/**
 * Sends the output of tasks to the collector. The logs are the queue: each has a position, and each lane has one request in memory.
 *
 *     a log has grown ──> its lane, by owner ──> a portion ──> request ──> collector ──> log-routing.ts ──> position ──> record on disk
 *
 * | when                                  | then                                                                      |
 * | ------------------------------------- | ------------------------------------------------------------------------- |
 * | a request fails                       | log-routing.ts decides which logs wait. Tasks and rotation never do       |
 * | the collector asks for a pause        | all lanes wait                                                            |
 * | a rotation or removal deletes output  | its bytes are counted, and listed as a problem                            |
 * | a run has ended                       | its rest is sent, also without a line break, and its record is removed    |
 * | the agent has restarted               | it continues at the stored positions, so some lines can arrive twice      |
 */
import { realpathSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import type { OutputSource } from "../../../core/interfaces/task-logs.ts";
import type { Logger } from "../../../telemetry/logs/logger.ts";
import type { Instruments } from "../../../telemetry/metrics/instruments.ts";
import type { Delivery, OutputSink } from "../../../telemetry/task-output.ts";
import { abortable, delay, repeat } from "../../../util/async/abort.ts";
import type { Clock } from "../../../util/async/clock.ts";
import { printable } from "../../../util/base/printable.ts";
import { type EmptiedContent, onRotation } from "../../util/log-parts.ts";
import type { LogTimes } from "../log-times.ts";
import { ExportProblems, type LossCause } from "./export-problems.ts";
import type { ExportRecord, ExportRecords, Stream } from "./export-records.ts";
import { BATCH_COST, costOf, Lanes } from "./lanes.ts";
import { LogFiles } from "./log-files.ts";
import { LogReader, type Portion } from "./log-reader.ts";
import { decide, type Decision, type LaneName, laneOf, LANES, NORMAL_ROUTE, type Route, waitAfter } from "./log-routing.ts";

export interface OutputExportOptions {
  readonly sink: OutputSink;
  readonly records: ExportRecords;
  readonly times: Pick<LogTimes, "spans">;
  readonly sandbox: (runId: string) => string;
  readonly hasEnded: (runId: string) => boolean;
  /** Names tasks by their launch ids, because every user sees the problems of the cluster, but may not see all tasks. */
  readonly hidesTaskIds: boolean;
  readonly instruments: Pick<Instruments, "agentOutputLines" | "agentOutputLost">;
  readonly clock: Clock;
  readonly log: Logger;
}

interface ExportedRun extends OutputSource {
  readonly id: string;
  readonly logs: ExportedLog[];
  hasEnded: boolean;
  /** It differs from its record on disk. */
  isUnsaved: boolean;
  /** Only the first is logged. */
  failures: number;
}

interface ExportedLog {
  readonly run: ExportedRun;
  readonly stream: Stream;
  readonly files: LogFiles;
  readonly reader: LogReader;
  route: Route;
  /** `busy`: it is in a lane or a request. `finished`: its run has ended, and the collector has all of it. */
  state: "idle" | "busy" | "waiting" | "finished";
  /** It has grown, or its run has ended, since its last read began. */
  hasChanged: boolean;
  retryAt: number;
}

const STREAMS: readonly Stream[] = ["stdout", "stderr"];
const CHECK_MS = 1_000;
/** After a crash of the agent, the lines of about this time arrive twice. */
const SAVE_MS = 5_000;
const SHORT_ID_LENGTH = 8;
const MAX_NAME_LENGTH = 80;

export class OutputExport implements Disposable {
  readonly #options: OutputExportOptions;
  readonly #runs = new Map<string, ExportedRun>();
  readonly #lanes: Lanes<ExportedLog>;
  readonly #problems = new ExportProblems();
  readonly #stopListening = onRotation((_path, content) => this.#addRotation(content));
  #saveAt = 0;
  #acceptedAt = -Infinity;

  private constructor(options: OutputExportOptions) {
    this.#options = options;
    this.#lanes = new Lanes(options.clock);
  }

  /** Continues the exports of an earlier agent. */
  static async open(options: OutputExportOptions): Promise<OutputExport> {
    const exporting = new OutputExport(options);
    for (const [runId, record] of await options.records.readAll()) {
      exporting.#track(runId, record ?? { owner: "", attributes: { "service.instance.id": runId }, positions: {} }, false);
    }
    return exporting;
  }

  /** Call it before the run's process starts, so that a crash of the agent cannot lose even a short run. Never rejects. */
  async begin(runId: string, source: OutputSource): Promise<void> {
    if (!this.#runs.has(runId)) await this.#save(this.#track(runId, { ...source, positions: {} }, true));
  }

  /** Adds a run that began while the export was off. Its earlier rotations are no loss. */
  adopt(runId: string, source: OutputSource): void {
    if (!this.#runs.has(runId)) this.#track(runId, { ...source, positions: {} }, false).isUnsaved = true;
  }

  grown(runId: string, stream: Stream): void {
    const log = this.#runs.get(runId)?.logs[STREAMS.indexOf(stream)];
    if (log !== undefined) this.#noteChange(log);
  }

  /** Call it before the run's sandbox is removed. Never rejects. */
  async drop(runId: string): Promise<void> {
    const run = this.#runs.get(runId);
    if (run === undefined) return;
    const removal = this.#forget(run);
    for (const { files, reader } of run.logs) this.#countLoss(run, await files.bytesFrom(reader.position).catch(() => 0), "removed");
    await removal;
  }

  /** Exports until the signal fires, and then stores the positions. */
  async run(signal: AbortSignal): Promise<void> {
    const checks = repeat(signal, this.#options.clock, () => this.#check().then(() => CHECK_MS));
    await Promise.all([checks, ...LANES.map((lane) => this.#serve(lane, signal))]);
    await this.#saveAll();
  }

  [Symbol.dispose](): void {
    this.#stopListening();
  }

  /** The end of a run completes its last line, so its logs are read once more. */
  async #check(): Promise<void> {
    const { clock, hasEnded } = this.#options;
    const now = clock.now();
    for (const run of this.#runs.values()) {
      const hasJustEnded = !run.hasEnded && hasEnded(run.id);
      run.hasEnded ||= hasJustEnded;
      for (const log of run.logs) {
        if (hasJustEnded) this.#noteChange(log);
        if (log.state === "waiting" && now >= log.retryAt) this.#enqueue(log);
      }
    }
    this.#listProblems();
    // In an outage, a log can wait long for its first read.
    for (const { logs } of this.#runs.values()) for (const { files } of logs) await files.catchUp();
    if (now >= this.#saveAt) await this.#saveAll();
  }

  async #serve(lane: LaneName, signal: AbortSignal): Promise<void> {
    try {
      while (!signal.aborted) {
        await this.#lanes.untilReady(lane, signal);
        const portions = await this.#readRequest(lane);
        if (portions.size > 0) await this.#send(lane, portions, signal);
      }
    } catch (error) {
      if (!signal.aborted) throw error;
    }
  }

  /** Returns the portions that have lines. */
  async #readRequest(lane: LaneName): Promise<Map<ExportedLog, Portion>> {
    const portions = new Map<ExportedLog, Portion>();
    const startedAt = this.#options.clock.now();
    let cost = 0;
    while (cost < BATCH_COST && (lane === "shared" || portions.size === 0)) {
      const log = this.#lanes.take(lane);
      if (log === undefined) break;
      const portion = this.#runs.get(log.run.id) === log.run ? await this.#read(log) : undefined;
      cost += costOf(portion);
      if (portion?.lines.length === 0) await this.#advance(log, portion);
      else if (portion !== undefined) portions.set(log, portion);
    }
    this.#lanes.charge(cost, portions.size > 0, startedAt);
    return portions;
  }

  /** Returns undefined if the log cannot be read. It then waits. */
  async #read(log: ExportedLog): Promise<Portion | undefined> {
    const { run, reader, route } = log;
    const { position } = reader;
    log.hasChanged = false;
    try {
      const portion = await reader.read(run.hasEnded, route.maxLines);
      run.isUnsaved ||= reader.position !== position;
      if (this.#runs.has(run.id)) this.#countLoss(run, portion.lostBytes, "rotated");
      return portion;
    } catch (error) {
      if (isFirstFailure(run)) this.#options.log.warn("cannot read a task's output for the collector", { run: run.id, error });
      const decision = waitAfter(route, { acceptedAt: this.#acceptedAt, now: this.#options.clock.now() }, false);
      this.#hold(log, decision, "a log cannot be read (see the agent's log)");
      return undefined;
    }
  }

  /** Rejects only when the signal fires. */
  async #send(lane: LaneName, portions: ReadonlyMap<ExportedLog, Portion>, signal: AbortSignal): Promise<void> {
    const { sink, clock } = this.#options;
    const lines = [...portions.values()].flatMap((portion) => portion.lines);
    // Another lane may have been asked for a pause during the read.
    while (this.#lanes.pauseMs > 0) await delay(this.#lanes.pauseMs, signal, clock);
    const delivery = await abortable(sink.send(lines), signal);
    const now = clock.now();
    if (delivery.kind === "accepted") this.#acceptedAt = now;
    if (delivery.kind === "failed") this.#lanes.noteFailure(lane, delivery.pauseMs);

    const attempt = { delivery, lines: lines.length, isAlone: portions.size === 1, acceptedAt: this.#acceptedAt, now };
    const decisions = Array.from(portions, ([log, portion]) => ({ log, portion, decision: decide(log.route, attempt) }));
    if (decisions[0]!.decision.next === "advance") this.#countLines([...portions.keys()], lines.length, delivery);
    for (const { log, portion, decision } of decisions) {
      if (decision.next !== "advance") this.#hold(log, decision, delivery.cause);
      else await this.#advance(log, portion, decision.route);
    }
  }

  async #advance(log: ExportedLog, portion: Portion, route: Route = log.route): Promise<void> {
    const { run } = log;
    log.reader.confirm(portion);
    log.route = route;
    run.isUnsaved ||= portion.bytes > 0;
    this.#problems.clearWaiting(log);
    if (portion.hasMore || log.hasChanged) return this.#enqueue(log);
    log.state = run.hasEnded ? "finished" : "idle";
    if (this.#runs.has(run.id) && run.logs.every(({ state }) => state === "finished")) await this.#forget(run);
  }

  /** The log's lines are read and sent again. */
  #hold(log: ExportedLog, decision: Decision, cause: string): void {
    if (!this.#runs.has(log.run.id)) return;
    log.run.isUnsaved ||= decision.route.strikes !== log.route.strikes;
    log.route = decision.route;
    if (decision.next !== "wait") return this.#enqueue(log);
    log.state = "waiting";
    log.retryAt = this.#options.clock.now() + decision.waitMs;
    this.#problems.setWaiting(log, this.#nameOf(log.run), cause);
  }

  #track(id: string, record: ExportRecord, isNew: boolean): ExportedRun {
    const { sandbox, times } = this.#options;
    const { owner, attributes, positions, rotations, strikes } = record;
    const run: ExportedRun = { id, owner, attributes, logs: [], hasEnded: false, isUnsaved: false, failures: 0 };
    this.#runs.set(id, run);
    for (const stream of STREAMS) {
      const spans = (begin: number, end: number): ReturnType<LogTimes["spans"]> => times.spans(id, stream, begin, end);
      const files = new LogFiles(join(sandbox(id), stream), rotations?.[stream], isNew);
      const reader = new LogReader({ files, position: positions[stream] ?? 0, resource: attributes, stream, spans });
      const route = { ...NORMAL_ROUTE, strikes: strikes?.[stream] ?? 0 };
      run.logs.push({ run, stream, files, reader, route, state: "idle", hasChanged: false, retryAt: 0 });
    }
    for (const log of run.logs) this.#enqueue(log);
    return run;
  }

  /** Rotation reaches a sandbox through a link in the directory of its run. */
  #addRotation({ path, size, writtenBytes }: EmptiedContent): void {
    const directory = realpathSync(dirname(path));
    const run = this.#runs.get(basename(directory));
    const log = run?.logs.find(({ stream }) => stream === basename(path));
    if (log === undefined || realpathSync(dirname(this.#options.sandbox(log.run.id))) !== dirname(directory)) return;
    log.files.addRotation(size, writtenBytes ?? size);
    log.run.isUnsaved = true;
    this.#noteChange(log);
  }

  #noteChange(log: ExportedLog): void {
    log.hasChanged = true;
    if (log.state === "idle" || log.state === "finished") this.#enqueue(log);
  }

  /** A log that was blamed by chance has fewer strikes than those that always fail, and so does not queue behind all of them. */
  #enqueue(log: ExportedLog): void {
    log.state = "busy";
    this.#lanes.add(laneOf(log.route, this.#options.clock.now()), `${log.route.strikes} ${log.run.owner}`, log);
  }

  #forget(run: ExportedRun): Promise<void> {
    this.#runs.delete(run.id);
    for (const log of run.logs) this.#problems.clearWaiting(log);
    return this.#options.records.remove(run.id);
  }

  async #saveAll(): Promise<void> {
    for (const run of this.#runs.values()) if (run.isUnsaved) await this.#save(run);
    this.#saveAt = this.#options.clock.now() + SAVE_MS;
  }

  /** The export continues on a full disk. */
  async #save(run: ExportedRun): Promise<void> {
    const { records, log } = this.#options;
    run.isUnsaved = false;
    await records.write(run.id, recordOf(run)).catch((error: unknown) => {
      run.isUnsaved = true;
      if (isFirstFailure(run)) log.warn("cannot store how much of a task's output has been exported", { run: run.id, error });
    });
    // The run may have been forgotten during the write.
    if (!this.#runs.has(run.id)) await records.remove(run.id);
  }

  #countLines(logs: readonly ExportedLog[], lines: number, delivery: Delivery): void {
    const { instruments, clock } = this.#options;
    const refused = delivery.kind === "accepted" ? delivery.refused : lines;
    instruments.agentOutputLines.add(lines - refused, { outcome: "exported" });
    instruments.agentOutputLines.add(refused, { outcome: "refused" });
    if (refused === 0) return;
    const tasks = logs.map(({ run }) => this.#nameOf(run));
    this.#problems.addRefused(tasks, refused, delivery.cause, clock.now());
    this.#listProblems();
  }

  #countLoss(run: ExportedRun, bytes: number, cause: LossCause): void {
    if (bytes === 0) return;
    const { instruments, clock } = this.#options;
    instruments.agentOutputLost.add(bytes, { cause });
    this.#problems.addDeleted(this.#nameOf(run), bytes, cause, clock.now());
    this.#listProblems();
  }

  #listProblems(): void {
    this.#options.sink.setProblem(this.#problems.describe(this.#options.clock.now()));
  }

  #nameOf({ id, attributes }: ExportedRun): string {
    const taskId = this.#options.hidesTaskIds ? undefined : attributes["mesos.task.id"];
    return taskId === undefined || taskId.length > MAX_NAME_LENGTH ? id.slice(0, SHORT_ID_LENGTH) : printable(taskId);
  }
}

function recordOf({ owner, attributes, logs }: ExportedRun): ExportRecord {
  const byStream = <T>(valueOf: (log: ExportedLog) => T): Partial<Record<Stream, T>> =>
    Object.fromEntries(logs.map((log) => [log.stream, valueOf(log)]));
  return {
    owner,
    attributes,
    positions: byStream(({ reader }) => reader.position),
    rotations: byStream(({ files }) => files.rotations),
    strikes: byStream(({ route }) => route.strikes),
  };
}

function isFirstFailure(run: ExportedRun): boolean {
  run.failures += 1;
  return run.failures === 1;
}
