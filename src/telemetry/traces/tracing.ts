/** Adapts the OpenTelemetry SDK's tracer to our `Span`, whose context is a traceparent. Loaded only when spans are exported. */

import * as otel from "@opentelemetry/api";
import { addHrTimes, type InstrumentationScope, millisToHrTime, TraceState } from "@opentelemetry/core";
import type { Resource } from "@opentelemetry/resources";
import { AlwaysOnSampler, RandomIdGenerator, type ReadableSpan, TracerProvider } from "@opentelemetry/sdk-trace";

import { MesarchError, errorChain } from "../../util/base/errors.ts";
import type { TelemetryConfiguration } from "../configuration.ts";
import { silentSpan } from "../off.ts";
import type { Sampler } from "./sampler.ts";
import { type EventName, spanKind, type SpanName } from "./spans.ts";
import type { Attributes, Span, SpanKind, SpanOptions } from "../telemetry.ts";
import { formatTraceparent, parseTraceparent, type TraceContext, traceFlagsOf } from "./traceparent.ts";

/** Links beyond this limit are not parsed. */
const MAX_LINKS = 128;
/** The number of recent spans whose children inherit their tracestate. */
const MAX_TRACESTATES = 1_024;
/** One nanosecond. Jaeger warns about a zero duration as if time had gone backwards. */
const MIN_DURATION: otel.HrTime = [0, 1];

const kinds: { readonly [K in SpanKind]: otel.SpanKind } = {
  internal: otel.SpanKind.INTERNAL,
  server: otel.SpanKind.SERVER,
  client: otel.SpanKind.CLIENT,
  producer: otel.SpanKind.PRODUCER,
  consumer: otel.SpanKind.CONSUMER,
};

export interface TracerOptions {
  readonly resource: Resource;
  readonly scope: InstrumentationScope;
  readonly sampler: Sampler;
  readonly limits: TelemetryConfiguration["spanLimits"];
  /** Called when a sampled span ends. */
  readonly onEnd: (span: ReadableSpan) => void;
}

/** Returns a function that starts spans. */
export function createTracer({ resource, scope, sampler, limits, onEnd }: TracerOptions): (name: SpanName, options?: SpanOptions) => Span {
  /** The context of the span being started. The SDK accepts given ids only from an id generator, which it calls synchronously. */
  let starting: TraceContext;
  const tracer = new TracerProvider({
    resource,
    spanLimits: limits,
    idGenerator: { generateTraceId: () => starting.traceId, generateSpanId: () => starting.spanId },
    // Only sampled spans reach the SDK, which would copy the attributes and links of the others before dropping them.
    sampler: new AlwaysOnSampler(),
    spanProcessors: [{ onStart: () => {}, onEnd, forceFlush: async () => {}, shutdown: async () => {} }],
  }).getTracer(scope.name, scope.version);
  const random = new RandomIdGenerator();
  /** By span id, oldest first. Only spans that have a tracestate are here. */
  const tracestates = new Map<string, string>();
  return (name, given = {}) => {
    const parent = parseTraceparent(given.parent);
    const identity = parseTraceparent(given.identity);
    const traceId = (parent ?? identity)?.traceId ?? random.generateTraceId();
    const sampled = sampler({ name, traceId, parent, isShared: identity !== undefined });
    const context = { traceId, spanId: identity?.spanId ?? random.generateSpanId(), sampled, isRandom: (parent ?? identity)?.isRandom };
    if (!sampled) return silentSpan({ identity: formatTraceparent(context) });
    const tracestate = parent && (given.tracestate || tracestates.get(parent.spanId));
    if (tracestate !== undefined) tracestates.set(context.spanId, tracestate);
    if (tracestates.size > MAX_TRACESTATES) tracestates.delete(tracestates.keys().next().value!);

    starting = context;
    const { startTime = Date.now(), attributes = {}, links = [] } = given;
    const span = tracer.startSpan(
      name,
      { kind: kinds[spanKind(name)], startTime: millisToHrTime(startTime), attributes, links: toLinks(links) },
      parent === undefined ? otel.ROOT_CONTEXT : otel.trace.setSpanContext(otel.ROOT_CONTEXT, remoteContext(parent, tracestate)),
    );
    // The SDK does not pass on the random flag.
    span.spanContext().traceFlags = traceFlagsOf(context);
    return new SampledSpan(span, context, startTime, given.startTime === undefined ? performance.now() : undefined);
  };
}

/** Ignores calls after the end, which the SDK would log. Times go to the SDK as `HrTime`, because it guesses the clock of a number. */
class SampledSpan implements Span {
  readonly #span: otel.Span;
  readonly #context: TraceContext;
  /** The start in Unix milliseconds. `#startedAt` is the start on the monotonic clock, and is set only if no start time was given. */
  readonly #start: number;
  readonly #startedAt: number | undefined;
  #traceparent: string | undefined;

  constructor(span: otel.Span, context: TraceContext, start: number, startedAt: number | undefined) {
    this.#span = span;
    this.#context = context;
    this.#start = start;
    this.#startedAt = startedAt;
  }

  get traceparent(): string {
    return (this.#traceparent ??= formatTraceparent(this.#context));
  }

  set(attributes: Attributes): void {
    if (this.#span.isRecording()) this.#span.setAttributes(attributes);
  }

  event(name: EventName, time: number): void {
    if (this.#span.isRecording()) this.#span.addEvent(name, millisToHrTime(time));
  }

  end(attributes?: Attributes, endTime?: number): void {
    if (!this.#span.isRecording()) return;
    if (attributes !== undefined) this.set(attributes);
    const end = endTime ?? (this.#startedAt === undefined ? Date.now() : this.#start + performance.now() - this.#startedAt);
    this.#span.end(end > this.#start ? millisToHrTime(end) : addHrTimes(millisToHrTime(this.#start), MIN_DURATION));
  }

  fail(error: unknown, endTime?: number): void {
    if (!this.#span.isRecording()) return;
    this.#span.setStatus({ code: otel.SpanStatusCode.ERROR, message: errorChain(error).join(": ") });
    this.end({ "error.type": errorType(error) }, endTime);
  }
}

/** The value of `error.type`: our code if there is one, else the error's class. */
export function errorType(error: unknown): string {
  if (error instanceof MesarchError) return error.code;
  return error instanceof Error ? error.name : typeof error;
}

function remoteContext(context: TraceContext, tracestate?: string): otel.SpanContext {
  const remote = { traceId: context.traceId, spanId: context.spanId, traceFlags: traceFlagsOf(context), isRemote: true };
  return tracestate === undefined ? remote : { ...remote, traceState: new TraceState(tracestate) };
}

function toLinks(traceparents: readonly (string | undefined)[]): otel.Link[] {
  const links: otel.Link[] = [];
  for (const traceparent of traceparents) {
    if (links.length === MAX_LINKS) break;
    const context = parseTraceparent(traceparent);
    if (context !== undefined) links.push({ context: remoteContext(context) });
  }
  return links;
}
