/**
 * Records calls and status updates as OpenTelemetry spans of the application that uses the SDK. The OpenTelemetry API is loaded
 * only after the application has registered a provider with it.
 */
import { createRequire } from "node:module";
import type { Attributes, Context, Span, SpanContext } from "@opentelemetry/api";
import { isTerminal, taskStateName } from "./tasks/tasks.ts";
import type { TaskStatus } from "../wire/gen/mesos/v1/mesos.ts";

type Api = typeof import("@opentelemetry/api");

/** The trace context of a call, as W3C headers. */
export interface TraceHeaders {
  /** W3C traceparent of the span this call belongs to. Default: the active span of OpenTelemetry. */
  readonly traceparent?: string | undefined;
  /** Goes with `traceparent`. */
  readonly tracestate?: string | undefined;
  /** W3C baggage, for the tasks of a launch. Default: the active baggage of OpenTelemetry. */
  readonly baggage?: string | undefined;
}

const HEADER_TEXT = /^[\t\x20-\x7e]+$/;

/** Returns the fields that are valid HTTP header values. */
export function headersOf({ traceparent, tracestate, baggage }: TraceHeaders): Record<string, string> {
  const all = { traceparent, tracestate, baggage };
  return Object.fromEntries(Object.entries(all).filter((each): each is [string, string] => each[1] !== undefined && HEADER_TEXT.test(each[1])));
}

/** The trace of one call in progress. */
export interface CallTrace {
  /** The headers to send with the call. */
  readonly headers: TraceHeaders;
  /** Records a span event that explains the call's latency, such as a send, a temporary rejection or a wait. */
  event(name: string, attributes?: Attributes): void;
  end(): void;
  fail(error: unknown): void;
}

const NAME = "mesarch";
/** The global key under which every copy of the API stores its registrations. */
const REGISTERED = Symbol.for("opentelemetry.js.api.1");
const TRACEPARENT = /^00-([0-9a-f]{32})-([0-9a-f]{16})-([0-9a-f]{2})$/;
/** Bounds the tracked launches and unacknowledged updates. Some never finish, so the oldest are evicted. */
const MAX_TRACKED = 100_000;

let loaded: Api | undefined;
let wasLoadAttempted = false;

function api(): Api | undefined {
  if (wasLoadAttempted || !(REGISTERED in globalThis)) return loaded;
  wasLoadAttempted = true;
  try {
    loaded = createRequire(import.meta.url)("@opentelemetry/api") as Api;
  } catch {
    // The application's copy of the API cannot be resolved from this package.
  }
  return loaded;
}

const noop = (): void => {};

/** `method` includes its service, as in `mesos.v1.scheduler.Call/ACCEPT`. `defaults` applies to calls without their own trace context. */
export function traceCall(method: string, attributes: Attributes, given: TraceHeaders, defaults: TraceHeaders = {}): CallTrace {
  const explicit = given.traceparent === undefined ? undefined : given;
  // Baggage may be given without a traceparent.
  const plain = explicit ?? { ...defaults, baggage: given.baggage ?? defaults.baggage };
  const otel = api();
  if (otel === undefined) return untraced(plain);
  const parent = parentOf(otel, explicit, defaults);
  const name = `mesarch.client ${method.slice(method.lastIndexOf("/") + 1)}`;
  const span = otel.trace
    .getTracer(NAME)
    .startSpan(name, { kind: otel.SpanKind.CLIENT, attributes: { ...attributes, "rpc.system.name": "mesos", "rpc.method": method } }, parent);
  // The application may have registered another component, but no tracer provider.
  if (!otel.isSpanContextValid(span.spanContext())) return untraced(plain);
  const carrier: Record<string, string> = {};
  otel.propagation.inject(otel.trace.setSpan(parent, span), carrier);
  return {
    headers: { ...contextHeaders(span.spanContext()), baggage: given.baggage ?? carrier["baggage"] ?? defaults.baggage },
    event: (event, more) => void span.addEvent(event, more),
    end: () => span.end(),
    fail: (error) => fail(otel, span, error),
  };
}

function untraced(headers: TraceHeaders): CallTrace {
  return { headers, event: noop, end: noop, fail: noop };
}

function parentOf(otel: Api, explicit: TraceHeaders | undefined, defaults: TraceHeaders): Context {
  const active = otel.context.active();
  if (explicit === undefined && otel.trace.getSpan(active) !== undefined) return active;
  const { traceparent = "", tracestate = "" } = explicit ?? defaults;
  const parts = TRACEPARENT.exec(traceparent);
  if (parts === null) return otel.trace.deleteSpan(active);
  const [, traceId = "", spanId = "", flags = ""] = parts;
  const traceState = otel.createTraceState(tracestate);
  return otel.trace.setSpanContext(active, { traceId, spanId, traceFlags: parseInt(flags, 16), traceState, isRemote: true });
}

function contextHeaders({ traceId, spanId, traceFlags, traceState }: SpanContext): TraceHeaders {
  const flags = (traceFlags & 255).toString(16).padStart(2, "0");
  return { traceparent: `00-${traceId}-${spanId}-${flags}`, tracestate: traceState?.serialize() || undefined };
}

function fail(otel: Api, span: Span, error: unknown): void {
  const { name, message, code } =
    error instanceof Error ? (error as Error & { readonly code?: string }) : { name: typeof error, message: String(error), code: undefined };
  span.setAttribute("error.type", code ?? name);
  span.setStatus({ code: otel.SpanStatusCode.ERROR, message });
  span.end();
}

/** Records a span for each status update, from its arrival to its acknowledgement, in the trace of the task's launch. */
export class UpdateTraces {
  /** The trace context of each launch, by task id. */
  readonly #launches = new Map<string, Context>();
  /** The time at which each update first arrived, by uuid. */
  readonly #arrivals = new Map<string, number>();
  readonly #capacity: number;

  constructor(capacity = MAX_TRACKED) {
    this.#capacity = capacity;
  }

  launched(taskIds: readonly string[], { traceparent }: TraceHeaders): void {
    const otel = api();
    if (otel === undefined || traceparent === undefined) return;
    const context = parentOf(otel, { traceparent }, {});
    for (const taskId of taskIds) this.#remember(this.#launches, taskId, context);
  }

  received(status: TaskStatus): void {
    if (!this.#launches.has(status.taskId?.value ?? "")) return;
    const uuid = keyOf(status);
    if (uuid === "") this.#recordSpan(status, Date.now());
    else if (!this.#arrivals.has(uuid)) this.#remember(this.#arrivals, uuid, Date.now());
  }

  acknowledged(status: TaskStatus): void {
    const uuid = keyOf(status);
    const arrivedAt = this.#arrivals.get(uuid);
    if (arrivedAt === undefined) return;
    this.#arrivals.delete(uuid);
    this.#recordSpan(status, arrivedAt);
  }

  #remember<T>(known: Map<string, T>, key: string, value: T): void {
    known.delete(key);
    known.set(key, value);
    if (known.size > this.#capacity) known.delete(known.keys().next().value!);
  }

  #recordSpan(status: TaskStatus, startTime: number): void {
    const taskId = status.taskId?.value ?? "";
    const otel = api();
    const launch = this.#launches.get(taskId);
    if (otel === undefined || launch === undefined) return;
    if (isTerminal(status.state)) this.#launches.delete(taskId);
    const attributes = { "mesos.task.id": taskId, "mesos.agent.id": status.agentId?.value ?? "", "mesos.task.state": taskStateName(status.state) };
    otel.trace.getTracer(NAME).startSpan("mesarch.client.update", { kind: otel.SpanKind.CONSUMER, startTime, attributes }, launch).end();
  }
}

function keyOf({ uuid = new Uint8Array() }: TaskStatus): string {
  return Buffer.from(uuid).toString("hex");
}

/** Returns the trace context that the process inherited through OpenTelemetry's environment variables. */
export function traceOfEnvironment(env: Readonly<Record<string, string | undefined>>): TraceHeaders {
  return { traceparent: env["TRACEPARENT"], tracestate: env["TRACESTATE"], baggage: env["BAGGAGE"] };
}
