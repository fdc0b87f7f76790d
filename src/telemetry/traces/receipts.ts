/** Knows which spans a collector has taken: hears of each that ended, and stands before the exporter. Only loaded when spans are exported. */

import { ExportResultCode, type ExportResult } from "@opentelemetry/core";
import type { ReadableSpan, SpanExporter } from "@opentelemetry/sdk-trace";
import { isDataRefused } from "../export-failures.ts";

/** Spans are exported in the order in which they end, one batch at a time. */
export class Receipts implements SpanExporter {
  readonly #exporter: SpanExporter;
  /** The position of each span among all that have ended, from 1. */
  readonly #positions = new WeakMap<ReadableSpan, number>();
  #count = 0;
  #received = 0;
  #waiting: { readonly number: number; readonly resolve: () => void }[] = [];

  constructor(exporter: SpanExporter) {
    this.#exporter = exporter;
  }

  /** Resolves when all that has ended by now is received. What was dropped counts when something later is. */
  received(): Promise<void> {
    const number = this.#count;
    if (this.#received >= number) return Promise.resolve();
    return new Promise((resolve) => this.#waiting.push({ number, resolve }));
  }

  ended(span: ReadableSpan): void {
    this.#count += 1;
    this.#positions.set(span, this.#count);
  }

  export(spans: ReadableSpan[], done: (result: ExportResult) => void): void {
    this.#exporter.export(spans, (result) => {
      const last = spans.at(-1);
      // Otherwise every later leader would send the refused spans again.
      const isFinal = result.code === ExportResultCode.SUCCESS || isDataRefused(result.error);
      if (isFinal && last !== undefined) this.#receivedUntil(this.#positions.get(last)!);
      done(result);
    });
  }

  async forceFlush(): Promise<void> {
    await this.#exporter.forceFlush?.();
  }

  async shutdown(): Promise<void> {
    await this.#exporter.shutdown();
  }

  #receivedUntil(number: number): void {
    this.#received = Math.max(this.#received, number);
    const waiting = this.#waiting;
    this.#waiting = waiting.filter((each) => each.number > this.#received);
    for (const each of waiting) if (each.number <= this.#received) each.resolve();
  }
}
