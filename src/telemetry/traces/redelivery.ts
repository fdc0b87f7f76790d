/**
 * Keeps the spans of failovers and handovers until the collector has them (5.7). The SDK drops a batch whose export has failed, and
 * drops new spans while its queue is full. A failover is likely to coincide with that, because the collector may share the lost host.
 */
import { type ExportResult, ExportResultCode } from "@opentelemetry/core";
import type { ReadableSpan, SpanExporter } from "@opentelemetry/sdk-trace";
import { RETRY_MS } from "../collector-connection.ts";
import { isDataRefused } from "../export-failures.ts";
import { isAlwaysSampled } from "./spans.ts";

/** About 25 changes of leader. The oldest spans are given up first. */
const MAX_PENDING = 256;
/** Limits the retries while exports keep failing. */
const MAX_AGE_MS = 3_600_000;

export class Redelivery implements SpanExporter {
  readonly #exporter: SpanExporter;
  /** With the time at which each span ended, oldest first. */
  readonly #pending = new Map<ReadableSpan, number>();
  /** The kept spans that are on their way or have arrived. A retry and the SDK's queue must not both send one. */
  readonly #sent = new WeakSet<ReadableSpan>();
  #retry: NodeJS.Timeout | undefined;
  #isClosed = false;

  constructor(exporter: SpanExporter) {
    this.#exporter = exporter;
  }

  ended(span: ReadableSpan): void {
    if (!isAlwaysSampled(span.name)) return;
    this.#pending.set(span, performance.now());
    if (this.#pending.size > MAX_PENDING) this.#pending.delete(this.#pending.keys().next().value!);
  }

  export(spans: ReadableSpan[], done: (result: ExportResult) => void): void {
    const unsent = spans.filter((span) => !this.#sent.has(span));
    if (unsent.length === 0) return done({ code: ExportResultCode.SUCCESS });
    const kept = unsent.filter((span) => this.#pending.has(span));
    for (const span of kept) this.#sent.add(span);
    this.#exporter.export(unsent, (result) => {
      for (const span of kept) {
        if (result.code === ExportResultCode.SUCCESS || isDataRefused(result.error)) this.#pending.delete(span);
        else this.#sent.delete(span);
      }
      if (this.#pending.size > 0 && !this.#isClosed) this.#retry ??= setTimeout(() => this.#resend(), RETRY_MS).unref();
      done(result);
    });
  }

  async forceFlush(): Promise<void> {
    await this.#exporter.forceFlush?.();
  }

  async shutdown(): Promise<void> {
    this.#isClosed = true;
    clearTimeout(this.#retry);
    this.#resend();
    await this.#exporter.shutdown();
  }

  #resend(): void {
    this.#retry = undefined;
    for (const [span, endedAt] of this.#pending) if (performance.now() - endedAt > MAX_AGE_MS) this.#pending.delete(span);
    const unsent = [...this.#pending.keys()].filter((span) => !this.#sent.has(span));
    if (unsent.length > 0) this.export(unsent, () => {});
  }
}
