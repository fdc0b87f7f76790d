/**
 * A tracer whose spans the OpenTelemetry processors and exporters can read. The standard tracer takes several times as long per span.
 * This one converts attributes, links and times only on export, so a span that is never sent costs little. Loaded only when spans
 * are exported.
 */

import { SpanKind as OtelSpanKind, SpanStatusCode, type HrTime, type Link, type SpanContext, type SpanStatus } from "@opentelemetry/api";
import { cleanSimpleAttributes, type InstrumentationScope, TraceState } from "@opentelemetry/core";
import type { Resource } from "@opentelemetry/resources";
import { RandomIdGenerator, type ReadableSpan, type TimedEvent } from "@opentelemetry/sdk-trace";

import { MesarchError, errorChain } from "../../util/base/errors.ts";
import type { TelemetryConfiguration } from "../configuration.ts";
import { silentSpan } from "../off.ts";
import type { EndedSpan } from "./receipts.ts";
import type { Sampler } from "./sampler.ts";
import { type EventName, spanKind, type SpanName } from "./spans.ts";
import type { Attributes, Span, SpanKind, SpanOptions } from "../telemetry.ts";
import { formatTraceparent, parseTraceparent, type TraceContext, traceFlagsOf } from "./traceparent.ts";

/** Links beyond this limit are not parsed. */
const MAX_LINKS = 128;
/** The number of recent spans whose children inherit their tracestate. */
const MAX_TRACESTATES = 1_024;
const DEFAULT_LIMITS = { attributeCountLimit: 128, attributeValueLengthLimit: Infinity, eventCountLimit: 128, linkCountLimit: MAX_LINKS };

const kinds: { readonly [K in SpanKind]: OtelSpanKind } = {
  internal: OtelSpanKind.INTERNAL,
  server: OtelSpanKind.SERVER,
  client: OtelSpanKind.CLIENT,
  producer: OtelSpanKind.PRODUCER,
  consumer: OtelSpanKind.CONSUMER,
};

export interface TracerOptions {
  readonly resource: Resource;
  readonly scope: InstrumentationScope;
  readonly sampler: Sampler;
  readonly limits: TelemetryConfiguration["spanLimits"];
  /** Called when a sampled span ends. */
  readonly onEnd: (span: EndedSpan) => void;
}

/** The state that all spans of a tracer share. */
type Common = Pick<TracerOptions, "resource" | "scope" | "onEnd"> & { readonly limits: typeof DEFAULT_LIMITS };

/** Returns a function that starts spans. */
export function createTracer({ sampler, limits, ...options }: TracerOptions): (name: SpanName, options?: SpanOptions) => Span {
  const common: Common = { ...options, limits: { ...DEFAULT_LIMITS, ...limits } };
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
    if (tracestate === undefined) return new ExportedSpan(common, name, context, parent, given);
    tracestates.set(context.spanId, tracestate);
    if (tracestates.size > MAX_TRACESTATES) tracestates.delete(tracestates.keys().next().value!);
    return new ExportedSpan(common, name, { ...context, tracestate }, parent, given);
  };
}

interface OwnContext extends TraceContext {
  readonly tracestate?: string;
}

/** Can be read as an OpenTelemetry `ReadableSpan` once it has ended. */
class ExportedSpan implements Span, ReadableSpan {
  readonly name: SpanName;
  readonly kind: OtelSpanKind;
  readonly parentSpanContext: SpanContext | undefined;
  status: SpanStatus = { code: SpanStatusCode.UNSET };
  ended = false;
  place = 0;
  readonly #common: Common;
  readonly #own: OwnContext;
  readonly #context: SpanContext;
  readonly #events: TimedEvent[] = [];
  readonly #linked: SpanOptions["links"];
  readonly #attributes: Attributes[];
  /** The start in Unix milliseconds. `#startedAt` is the start on the monotonic clock, and is set only if no start time was given. */
  readonly #start: number;
  readonly #startedAt: number | undefined;
  #end = 0;
  #traceparent: string | undefined;
  #links: Link[] | undefined;
  #cleaned: ReturnType<typeof cleanSimpleAttributes> | undefined;

  constructor(common: Common, name: SpanName, context: OwnContext, parent: TraceContext | undefined, { startTime, attributes, links }: SpanOptions) {
    this.#common = common;
    this.name = name;
    this.kind = kinds[spanKind(name)];
    this.#own = context;
    this.#context = contextOf(context);
    this.parentSpanContext = parent && { ...contextOf(parent), isRemote: true };
    this.#linked = links;
    this.#attributes = attributes === undefined ? [] : [attributes];
    this.#start = startTime ?? Date.now();
    this.#startedAt = startTime === undefined ? performance.now() : undefined;
  }

  get traceparent(): string {
    return (this.#traceparent ??= formatTraceparent(this.#own));
  }

  set(attributes: Attributes): void {
    if (!this.ended) this.#attributes.push(attributes);
  }

  event(name: EventName, time: number): void {
    if (!this.ended) this.#events.push({ name, time: toHrTime(time) });
  }

  end(attributes?: Attributes, endTime?: number): void {
    if (this.ended) return;
    if (attributes !== undefined) this.set(attributes);
    const now = (): number => (this.#startedAt === undefined ? Date.now() : this.#start + performance.now() - this.#startedAt);
    this.#end = Math.max(this.#start, endTime ?? now());
    this.ended = true;
    this.#common.onEnd(this);
  }

  fail(error: unknown, endTime?: number): void {
    if (this.ended) return;
    this.status = { code: SpanStatusCode.ERROR, message: errorChain(error).join(": ") };
    this.end({ "error.type": errorType(error) }, endTime);
  }

  spanContext(): SpanContext {
    return this.#context;
  }

  get startTime(): HrTime {
    return toHrTime(this.#start);
  }

  /** An instantaneous span lasts one nanosecond, because Jaeger warns about a zero duration as if time had gone backwards. */
  get endTime(): HrTime {
    const [seconds, nanoseconds] = toHrTime(this.#end);
    return [seconds, nanoseconds + (this.#end === this.#start ? 1 : 0)];
  }

  get duration(): HrTime {
    return this.#end === this.#start ? [0, 1] : toHrTime(this.#end - this.#start);
  }

  get attributes(): ReadableSpan["attributes"] {
    return this.#clean().attributes ?? {};
  }

  get droppedAttributesCount(): number {
    return this.#clean().droppedAttributesCount ?? 0;
  }

  get events(): TimedEvent[] {
    return newest(this.#events, this.#common.limits.eventCountLimit);
  }

  get droppedEventsCount(): number {
    return this.#events.length - this.events.length;
  }

  get links(): Link[] {
    return newest(this.#allLinks(), this.#common.limits.linkCountLimit);
  }

  get droppedLinksCount(): number {
    return this.#allLinks().length - this.links.length;
  }

  get resource(): Resource {
    return this.#common.resource;
  }

  get instrumentationScope(): InstrumentationScope {
    return this.#common.scope;
  }

  #allLinks(): Link[] {
    return (this.#links ??= toLinks(this.#linked ?? []));
  }

  /** Drops undefined attributes and applies the limits. */
  #clean(): ReturnType<typeof cleanSimpleAttributes> {
    return (this.#cleaned ??= cleanSimpleAttributes(Object.assign({}, ...this.#attributes), this.#common.limits));
  }
}

/** The value of `error.type`: our code if there is one, else the error's class. */
export function errorType(error: unknown): string {
  if (error instanceof MesarchError) return error.code;
  return error instanceof Error ? error.name : typeof error;
}

function contextOf(context: OwnContext): SpanContext {
  const { traceId, spanId, tracestate } = context;
  return { traceId, spanId, traceFlags: traceFlagsOf(context), ...(tracestate !== undefined && { traceState: new TraceState(tracestate) }) };
}

function toLinks(traceparents: readonly (string | undefined)[]): Link[] {
  const links: Link[] = [];
  for (const traceparent of traceparents) {
    if (links.length === MAX_LINKS) break;
    const context = parseTraceparent(traceparent);
    if (context !== undefined) links.push({ context: { ...contextOf(context), isRemote: true } });
  }
  return links;
}

function newest<T>(list: T[], limit: number): T[] {
  return list.length <= limit ? list : list.slice(list.length - limit);
}

/** Seconds and nanoseconds. */
function toHrTime(ms: number): HrTime {
  const seconds = Math.floor(ms / 1000);
  return [seconds, Math.round((ms - seconds * 1000) * 1e6)];
}
