/**
 * What the rest of the program sees of logging, tracing and metrics: an object handed to constructors.
 *
 * Nothing here, and nothing that only imports this file, loads OpenTelemetry. Trace context is passed explicitly as a
 * W3C traceparent string, which everyone but this folder treats as opaque; it can be stored, sent and handed back by a
 * process that traces nothing itself.
 */

import { errorTable, toMesarchError } from "../util/base/errors.ts";
import type { Instruments } from "./metrics/instruments.ts";
import type { Logger } from "./logs/logger.ts";
import type { OutputSink } from "./task-output.ts";
import type { AttributeName, EventName, SpanName } from "./traces/spans.ts";

export type AttributeValue = string | number | boolean | readonly string[];

export type Attributes = { readonly [K in AttributeName]?: AttributeValue | undefined };

export type SpanKind = "internal" | "server" | "client" | "producer" | "consumer";

export interface SpanOptions {
  /** Traceparent this span continues. Absent or malformed: a new trace. */
  readonly parent?: string | undefined;
  /** The W3C tracestate that came with `parent`, already validated. Default: that of the parent, if this process has just started it. */
  readonly tracestate?: string | undefined;
  /** Traceparent of the span itself, where another process may have written it, or will: the same span to who receives both. */
  readonly identity?: string | undefined;
  /** Traceparents of related work; absent and malformed ones are skipped. At most 128 are kept, the first. */
  readonly links?: readonly (string | undefined)[];
  /** Milliseconds since the Unix epoch, may lie in the past. Default: now. */
  readonly startTime?: number;
  readonly attributes?: Attributes;
}

/** A span under way. It is exported when it ends; one that never ends is never seen. */
export interface Span {
  /** To hand to children, peers and records. Without tracing, the parent's, unchanged. */
  readonly traceparent: string | undefined;
  set(attributes: Attributes): void;
  /** Something that happened in it. `time` as in `end`. */
  event(name: EventName, time: number): void;
  /** Ends well. `endTime` in milliseconds since the Unix epoch, default now. Only the first end counts. */
  end(attributes?: Attributes, endTime?: number): void;
  /** Ends in failure, with the error's chain. `endTime` as in `end`. */
  fail(error: unknown, endTime?: number): void;
}

export interface Telemetry extends AsyncDisposable {
  /** Whether spans are recorded. For skipping what is only computed for a span. */
  readonly enabled: boolean;
  /** Whether changes of leader are traced, which only a sampler that is always off prevents. */
  readonly keepsFailovers: boolean;
  readonly log: Logger;
  readonly instruments: Instruments;

  /** Starts a span that its caller ends. With `startTime` and `endTime`, records one that is over. */
  startSpan(name: SpanName, options?: SpanOptions): Span;

  /** Runs `fn` in a span that ends with it: well, or in failure with what it throws. */
  span<T>(name: SpanName, options: SpanOptions, fn: (span: Span) => Promise<T>): Promise<T>;

  /** Resolves when the collector has every span that ended by now, but for those that were given up. It may never come to that. */
  received(): Promise<void>;

  /** To be told as soon as it is known, and again whenever it is heard. */
  clusterIs(id: string): void;

  /** Every metric of the process as it is now, as Prometheus reads it. */
  metricsPage(): Promise<string>;

  /** Which signals are not exported, and why. Undefined while all exports succeed. */
  exportFailure(): string | undefined;

  /** Exports a log record that the process's own log lacks, whatever its level. Absent if logs are not exported. */
  readonly exportRecord?: ((body: string, attributes: Readonly<Record<string, unknown>>, traceparent: string | undefined) => void) | undefined;

  /** Opens a connection for the output of tasks. Without a usable collector, it lists that as a failure and returns undefined. */
  readonly openOutputSink?: () => Promise<OutputSink | undefined>;

  /** The same telemetry, logging to `log`: usually a child of this one's. */
  withLog(log: Logger): Telemetry;

  /**
   * Sends what is queued and stops. Takes 2 seconds at most, whatever the collector does; never rejects. An export that
   * hangs may keep the event loop alive for its own timeout: a process ends by exiting after this, not by waiting.
   */
  [Symbol.asyncDispose](): Promise<void>;
}

/** For `Span.fail`, where nothing was thrown: `type` becomes the `error.type`. */
export function failure(type: string, message: string): Error {
  return Object.assign(new Error(message), { name: type });
}

/** Ends the span of a call. A 4xx is the client's error, so as the semantic conventions require, only a 5xx fails a server's span. */
export function endCall(span: Span, code: number, message: string, endTime?: number): void {
  span.set({ "http.response.status_code": code });
  if (code >= 500) span.fail(failure(String(code), message), endTime);
  else span.end(code >= 400 && message !== "" ? { "mesarch.call.refusal": message } : undefined, endTime);
}

/** The same for a call that has thrown. */
export function failCall(span: Span, error: unknown): void {
  const { code, message } = toMesarchError(error);
  const status = errorTable[code].http;
  if (status < 500) return endCall(span, status, message);
  span.set({ "http.response.status_code": status });
  span.fail(error);
}

/** The body of `Telemetry.span`, the same for every implementation. */
export async function runInSpan<T>(span: Span, fn: (span: Span) => Promise<T>): Promise<T> {
  try {
    const result = await fn(span);
    span.end();
    return result;
  } catch (error) {
    span.fail(error);
    throw error;
  }
}
