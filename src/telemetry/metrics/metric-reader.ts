/**
 * Decides when metrics are exported. A collector shows each export until the next one, which by default comes a minute later.
 *
 * | when                                | export      | because                                                      |
 * | ----------------------------------- | ----------- | ------------------------------------------------------------ |
 * | the cluster's id is not known yet   | never       | the id is part of the job, so the series would be in another |
 * | the id has just become known        | immediately | counters must be seen at zero before their first event       |
 * | a watched metric has changed        | within 5 s  | a moment without a leader must not look like a minute        |
 * | the connection has failed           | every 5 s   | the same                                                     |
 * | the collector has refused an export | only uptime | it may be overloaded                                         |
 * | it accepts the uptime again         | once        | it lacks the refused export, but may refuse that again       |
 * | watched metrics are unchanged       | only uptime | rules must distinguish a killed leader from an idle one      |
 * | the interval ends, or the process   | always      |                                                              |
 */
import { globalErrorHandler } from "@opentelemetry/core";
import { emptyResource } from "@opentelemetry/resources";
import {
  type CollectionResult,
  type MetricProducer,
  PeriodicExportingMetricReader,
  type PeriodicExportingMetricReaderOptions,
} from "@opentelemetry/sdk-metrics";
import type { ConnectionState } from "../collector-connection.ts";
import { HistogramMetric, type Metric } from "./metrics.ts";

export interface ReaderOptions {
  /** Resolves when the resource has its final attributes. */
  readonly identified: Promise<void>;
  readonly watched: readonly Metric[];
  readonly heartbeat: MetricProducer;
  readonly connectionState: () => ConnectionState;
}

const CHECK_INTERVAL_MS = 5_000;

export class DaemonMetricReader extends PeriodicExportingMetricReader {
  /** True during an export that does not wait for the interval. */
  isEarly: boolean = false;
  readonly #options: ReaderOptions & PeriodicExportingMetricReaderOptions;
  #isIdentified: boolean = false;
  #isClosed: boolean = false;
  /** The values of the watched metrics in the latest collection. */
  #collected: string | undefined;
  /** The collector has refused an export since the last early one. */
  #wasRefused: boolean = false;
  /** A refused export is repeated at most once in an interval. */
  #repeatedAt: number = -Infinity;
  #timer: NodeJS.Timeout | undefined;

  constructor(options: ReaderOptions & PeriodicExportingMetricReaderOptions) {
    super(options);
    this.#options = options;
  }

  override async collect(options?: { timeoutMillis?: number }): Promise<CollectionResult> {
    if (!this.#isIdentified) return { resourceMetrics: { resource: emptyResource(), scopeMetrics: [] }, errors: [] };
    this.#collected = await this.#readWatched();
    return super.collect(options);
  }

  protected override onInitialized(): void {
    super.onInitialized();
    void this.#options.identified.then(() => {
      this.#isIdentified = true;
      return this.#checkAfter(0);
    });
  }

  protected override onShutdown(): Promise<void> {
    this.#isClosed = true;
    clearTimeout(this.#timer);
    return super.onShutdown();
  }

  #checkAfter(delayMs: number): void {
    if (!this.#isClosed) this.#timer = setTimeout(() => void this.#check(), delayMs).unref();
  }

  async #check(): Promise<void> {
    const { watched, exportIntervalMillis = Infinity } = this.#options;
    if (this.#takeRepetition(exportIntervalMillis) || (await this.#readWatched()) !== this.#collected) await this.#exportEarly();
    else if (exportIntervalMillis > CHECK_INTERVAL_MS) await this.#exportHeartbeat().catch(globalErrorHandler);
    if (watched.length > 0) this.#checkAfter(CHECK_INTERVAL_MS);
  }

  /** Returns whether a failed export is to be repeated now. */
  #takeRepetition(intervalMs: number): boolean {
    const state = this.#options.connectionState();
    if (state === "refused") this.#wasRefused = true;
    if (state !== "accepted") return state === "disconnected";
    if (!this.#wasRefused || performance.now() - this.#repeatedAt < intervalMs) return false;
    this.#repeatedAt = performance.now();
    return true;
  }

  async #exportEarly(): Promise<void> {
    this.#wasRefused = false;
    this.isEarly = true;
    await this.forceFlush().catch(globalErrorHandler);
    this.isEarly = false;
  }

  async #exportHeartbeat(): Promise<void> {
    const { heartbeat, exporter } = this.#options;
    const { resourceMetrics } = await heartbeat.collect();
    await new Promise((resolve) => exporter.export(resourceMetrics, resolve));
  }

  async #readWatched(): Promise<string> {
    const readings = this.#options.watched.map(async (metric) => (metric instanceof HistogramMetric ? metric.distributions() : metric.points()));
    return JSON.stringify(await Promise.all(readings));
  }
}
