/**
 * Wraps an OTLP exporter: replaces it when its certificates change on disk, records whether its exports succeed, and sends nothing
 * during a pause that the collector has asked for.
 */
import { readFile } from "node:fs/promises";
import { ExportResultCode } from "@opentelemetry/core";
import { fileTrouble } from "../util/base/file-errors.ts";
import { BusyError, isBusy, isConnectionFailure, requestedPauseMs } from "./collector-responses.ts";
import { connectionVariable, endpointOf, type Protocol } from "./configuration.ts";
import { describeExportError, describeRejection, type ExportFailures, isDataRefused, isTooLarge } from "./export-failures.ts";
import type { Signal, Subject } from "./export-failures.ts";
import { type BatchExporter, type DetailedResult, withDetailedResults } from "./exporter-internals.ts";

export interface ConnectionOptions<Batch> {
  readonly signal: Signal;
  /** Its name in the list of problems. Default: the signal. */
  readonly subject?: Subject;
  readonly protocol: Protocol;
  /** False if the caller repeats a batch itself, or if the next batch replaces it. Default true. */
  readonly retriesWhenBusy?: boolean;
  /** The time between the exports of data that the collector may refuse. A refusal then stays listed while it accepts other data. */
  readonly refusalIntervalMs?: number;
  readonly failures: Pick<ExportFailures, "set" | "noteLoss">;
  /** The exporter reads its settings from the environment, and its certificates only once. */
  readonly create: () => Promise<BatchExporter<Batch>>;
}

/** The outcome of the latest export. `refused` stands for any negative answer. */
export type ConnectionState = "accepted" | "refused" | "disconnected";

interface Certificates {
  readonly contents: string;
  /** Why one of the files cannot be read. */
  readonly error: string | undefined;
}

const FILE_VARIABLES = ["CERTIFICATE", "CLIENT_CERTIFICATE", "CLIENT_KEY"];
export const RETRY_MS = 5_000;
/** A collector may refuse only some data, and accept the probe. The problem is then listed for this long. */
const PROBE_AFTER_REFUSAL_MS = 30_000;

export class CollectorConnection<Batch> implements BatchExporter<Batch> {
  /**
   * Called some time after each failure, so that the problem also ends in a process that has nothing to export. It must export real
   * data, because a collector accepts an empty request without passing it to its pipeline.
   */
  sendProbe: (() => void) | undefined;
  state: ConnectionState = "accepted";
  readonly #options: ConnectionOptions<Batch>;
  readonly #endpoint: string;
  readonly #paths: readonly string[];
  #exporter: BatchExporter<Batch>;
  #certificates: Certificates;
  /** Resolves when all exports so far have been passed to an exporter. */
  #dispatched: Promise<void> = Promise.resolve();
  #probe: NodeJS.Timeout | undefined;
  #pausedUntil = 0;
  #isClosed = false;

  private constructor(options: ConnectionOptions<Batch>, certificates: Certificates, exporter: BatchExporter<Batch>) {
    this.#options = options;
    this.#endpoint = endpointOf(process.env, options.signal);
    this.#paths = certificatePaths(options.signal);
    this.#certificates = certificates;
    this.#exporter = exporter;
  }

  /** Rejects if the exporter rejects its settings. */
  static async open<Batch>(options: ConnectionOptions<Batch>): Promise<CollectorConnection<Batch>> {
    return new CollectorConnection(options, await readCertificates(certificatePaths(options.signal)), await createExporter(options));
  }

  /** The current exporter. Each has the same settings. */
  get exporter(): BatchExporter<Batch> {
    return this.#exporter;
  }

  /** During a pause, an export fails without a request. */
  export(batch: Batch, done: (result: DetailedResult) => void): void {
    const pauseMs = this.#pausedUntil - performance.now();
    if (pauseMs > 0) return queueMicrotask(() => done({ code: ExportResultCode.FAILED, error: new BusyError(pauseMs) }));
    const finish = (result: DetailedResult): void => {
      this.#record(result);
      done(result);
    };
    this.#dispatched = this.#dispatched
      .then(() => this.#renew())
      .then(() => this.#exporter.export(batch, finish))
      .catch((error: unknown) => finish({ code: ExportResultCode.FAILED, error: error as Error }));
  }

  async forceFlush(): Promise<void> {
    await this.#dispatched;
    await this.#exporter.forceFlush?.();
  }

  async shutdown(): Promise<void> {
    this.#isClosed = true;
    clearTimeout(this.#probe);
    await this.#dispatched;
    await this.#exporter.shutdown();
  }

  /** A renewal may remove a file for a moment, so the old certificates stay in use until all files can be read. */
  async #renew(): Promise<void> {
    const { contents, error } = await readCertificates(this.#paths);
    if (error === undefined && contents !== this.#certificates.contents) {
      const replaced = this.#exporter;
      this.#exporter = await createExporter(this.#options);
      replaced.shutdown().catch(() => {});
    }
    this.#certificates = { contents: error === undefined ? contents : this.#certificates.contents, error };
  }

  #record({ code, error, rejection }: DetailedResult): void {
    const { signal, subject = signal, failures, refusalIntervalMs } = this.#options;
    clearTimeout(this.#probe);
    if (code !== ExportResultCode.SUCCESS) return this.#recordFailure(error);
    this.state = "accepted";
    failures.set(subject, undefined);
    if (rejection === undefined) return;
    const headers = [process.env["OTEL_EXPORTER_OTLP_HEADERS"], connectionVariable(process.env, signal, "HEADERS")].join();
    failures.noteLoss(subject, `the collector at ${this.#endpoint} ${describeRejection(rejection, signal, headers)}`, refusalIntervalMs);
  }

  #recordFailure(error: unknown): void {
    const { signal, subject = signal, protocol, failures, refusalIntervalMs } = this.#options;
    const pauseMs = requestedPauseMs(error);
    const isRefused = isDataRefused(error);
    this.state = isConnectionFailure(error) ? "disconnected" : "refused";
    this.#pausedUntil = Math.max(this.#pausedUntil, performance.now() + pauseMs);

    const pause = pauseMs > 0 ? `, and asks for a pause of ${Math.ceil(pauseMs / 1_000)} s` : "";
    const cause = `the collector at ${this.#endpoint} ${describeExportError(error, protocol)}${pause}`;
    if (refusalIntervalMs !== undefined && (isRefused || isTooLarge(error))) {
      failures.set(subject, undefined);
      failures.noteLoss(subject, cause, refusalIntervalMs);
    } else {
      failures.set(subject, this.#certificates.error === undefined ? cause : `${this.#certificates.error}, and ${cause}`);
    }
    this.#probeAfter(isRefused || (isBusy(error) && pauseMs === 0) ? PROBE_AFTER_REFUSAL_MS : RETRY_MS);
  }

  /** The delay begins when a pause has ended. */
  #probeAfter(delayMs: number): void {
    if (this.sendProbe === undefined || this.#isClosed) return;
    this.#probe = setTimeout(this.sendProbe, Math.max(this.#pausedUntil - performance.now(), 0) + delayMs).unref();
  }
}

async function createExporter<Batch>({ create, retriesWhenBusy = true }: ConnectionOptions<Batch>): Promise<BatchExporter<Batch>> {
  return withDetailedResults(await create(), retriesWhenBusy);
}

function certificatePaths(signal: Signal): string[] {
  return FILE_VARIABLES.flatMap((name) => connectionVariable(process.env, signal, name) ?? []);
}

async function readCertificates(paths: readonly string[]): Promise<Certificates> {
  const contents: string[] = [];
  for (const path of paths) {
    try {
      contents.push(await readFile(path, "latin1"));
    } catch (error) {
      return { contents: "", error: `${path} cannot be read (${fileTrouble(error)})` };
    }
  }
  return { contents: contents.join("\n"), error: undefined };
}
