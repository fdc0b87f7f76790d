/** Wraps an OTLP exporter: replaces it when its certificates change on disk, and records whether its exports succeed. */
import { readFile } from "node:fs/promises";
import { type ExportResult, ExportResultCode } from "@opentelemetry/core";
import { fileTrouble } from "../util/base/file-errors.ts";
import { connectionVariable, endpointOf, type Protocol } from "./configuration.ts";
import { describeExportError, type ExportFailures, isDataRefused, type Signal } from "./export-failures.ts";

/** The common interface of the exporters of all signals. */
export interface BatchExporter<Batch> {
  export(batch: Batch, done: (result: ExportResult) => void): void;
  forceFlush?(): Promise<void>;
  shutdown(): Promise<void>;
}

export interface ConnectionOptions<Batch> {
  readonly signal: Signal;
  readonly protocol: Protocol;
  readonly failures: ExportFailures;
  /** The exporter reads its settings from the environment, and its certificates only once. */
  readonly create: () => Promise<BatchExporter<Batch>>;
}

interface Certificates {
  readonly contents: string;
  /** Why one of the files cannot be read. */
  readonly error: string | undefined;
}

const FILE_VARIABLES = ["CERTIFICATE", "CLIENT_CERTIFICATE", "CLIENT_KEY"];
const STANDARD_PATH = /^(?:\/v1\/(?:traces|metrics|logs))?\/?$/;
export const RETRY_MS = 5_000;
/** A collector may refuse only some data, and accept the probe. The problem is then listed for this long. */
const PROBE_AFTER_REFUSAL_MS = 30_000;

export class CollectorConnection<Batch> implements BatchExporter<Batch> {
  /**
   * Called some time after each failure, so that the problem also ends in a process that has nothing to export. It must export real
   * data, because a collector accepts an empty request without passing it to its pipeline.
   */
  sendProbe: (() => void) | undefined;
  readonly #options: ConnectionOptions<Batch>;
  readonly #endpoint: string;
  readonly #paths: readonly string[];
  #exporter: BatchExporter<Batch>;
  #certificates: Certificates;
  /** Resolves when all exports so far have been passed to an exporter. */
  #dispatched: Promise<void> = Promise.resolve();
  #probe: NodeJS.Timeout | undefined;
  #isClosed = false;

  private constructor(options: ConnectionOptions<Batch>, certificates: Certificates, exporter: BatchExporter<Batch>) {
    this.#options = options;
    this.#endpoint = withoutCustomPath(endpointOf(process.env, options.signal));
    this.#paths = certificatePaths(options.signal);
    this.#certificates = certificates;
    this.#exporter = exporter;
  }

  /** Rejects if the exporter rejects its settings. */
  static async open<Batch>(options: ConnectionOptions<Batch>): Promise<CollectorConnection<Batch>> {
    return new CollectorConnection(options, await readCertificates(certificatePaths(options.signal)), await options.create());
  }

  /** The current exporter. Each has the same settings. */
  get exporter(): BatchExporter<Batch> {
    return this.#exporter;
  }

  export(batch: Batch, done: (result: ExportResult) => void): void {
    const finish = (result: ExportResult): void => {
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
      this.#exporter = await this.#options.create();
      replaced.shutdown().catch(() => {});
    }
    this.#certificates = { contents: error === undefined ? contents : this.#certificates.contents, error };
  }

  #record({ code, error }: ExportResult): void {
    const { signal, protocol, failures } = this.#options;
    clearTimeout(this.#probe);
    if (code === ExportResultCode.SUCCESS) return failures.set(signal, undefined);
    const cause = `the collector at ${this.#endpoint} ${describeExportError(error, protocol)}`;
    failures.set(signal, this.#certificates.error === undefined ? cause : `${this.#certificates.error}, and ${cause}`);
    if (this.sendProbe === undefined || this.#isClosed) return;
    this.#probe = setTimeout(this.sendProbe, isDataRefused(error) ? PROBE_AFTER_REFUSAL_MS : RETRY_MS).unref();
  }
}

/** Problems reach the status and notifications, and some collectors take a token in the path. */
function withoutCustomPath(endpoint: string): string {
  const [, origin = "", path = ""] = /^((?:[a-z][a-z\d+.-]*:\/\/)?[^/#]*)(.*)/is.exec(endpoint)!;
  return STANDARD_PATH.test(path) ? endpoint : `${origin}/…`;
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
