/**
 * Calls and updates as spans of the program that uses the SDK, where that traces anything: by the API of OpenTelemetry, which
 * is loaded only once something is registered with it.
 */
import { createRequire } from "node:module";
import type { Attributes, Context, Span, SpanContext } from "@opentelemetry/api";
import { isTerminal, taskStateName } from "./tasks/tasks.ts";
import type { TaskStatus } from "../wire/gen/mesos/v1/mesos.ts";

type Api = typeof import("@opentelemetry/api");

/** What a call belongs to, as the headers of W3C say it. */
export interface TraceHeaders {
  /** W3C traceparent of the span this call belongs to. Default: the active span of OpenTelemetry. */
  readonly traceparent?: string | undefined;
  /** Goes with `traceparent`. */
  readonly tracestate?: string | undefined;
  /** W3C baggage, for the tasks of a launch. Default: the active baggage of OpenTelemetry. */
  readonly baggage?: string | undefined;
}

const HEADER_TEXT = /^[\t\x20-\x7e]+$/;

/** What of it can be sent as headers. */
export function headersOf({ traceparent, tracestate, baggage }: TraceHeaders): Record<string, string> {
  const all = { traceparent, tracestate, baggage };
  return Object.fromEntries(Object.entries(all).filter((each): each is [string, string] => each[1] !== undefined && HEADER_TEXT.test(each[1])));
}

/** One call under way. */
export interface CallTrace {
  /** To be sent with it. */
  readonly headers: TraceHeaders;
  /** A sending, a refusal for now, a wait: what makes a call take longer. */
  event(name: string, attributes?: Attributes): void;
  end(): void;
  fail(error: unknown): void;
}

const NAME = "mesarch";
/** Where every copy of the API keeps what was registered. */
const REGISTERED = Symbol.for("opentelemetry.js.api.1");
const TRACEPARENT = /^00-([0-9a-f]{32})-([0-9a-f]{16})-([0-9a-f]{2})$/;
/** Updates that wait for their acknowledgements, and launches whose updates are told. Some never end, so the oldest make room. */
const MOST_KNOWN = 100_000;

let loaded: Api | undefined;
let wasLookedFor = false;

function api(): Api | undefined {
  if (wasLookedFor || !(REGISTERED in globalThis)) return loaded;
  wasLookedFor = true;
  try {
    loaded = createRequire(import.meta.url)("@opentelemetry/api") as Api;
  } catch {
    // Whoever registered it has a copy that cannot be found from here.
  }
  return loaded;
}

const nothing = (): void => {};

/** `method`: with its service, such as `mesos.v1.scheduler.Call/ACCEPT`. `usual`: what calls belong to that say nothing else. */
export function traceCall(method: string, attributes: Attributes, given: TraceHeaders, usual: TraceHeaders = {}): CallTrace {
  const named = given.traceparent === undefined ? undefined : given;
  // A baggage may be said alone.
  const plain = named ?? { ...usual, baggage: given.baggage ?? usual.baggage };
  const otel = api();
  if (otel === undefined) return untraced(plain);
  const parent = parentOf(otel, named, usual);
  const name = `mesarch.client ${method.slice(method.lastIndexOf("/") + 1)}`;
  const span = otel.trace
    .getTracer(NAME)
    .startSpan(name, { kind: otel.SpanKind.CLIENT, attributes: { ...attributes, "rpc.system.name": "mesos", "rpc.method": method } }, parent);
  // A program may have registered something else only.
  if (!otel.isSpanContextValid(span.spanContext())) return untraced(plain);
  const carrier: Record<string, string> = {};
  otel.propagation.inject(otel.trace.setSpan(parent, span), carrier);
  return {
    headers: { ...contextHeaders(span.spanContext()), baggage: given.baggage ?? carrier["baggage"] ?? usual.baggage },
    event: (event, more) => void span.addEvent(event, more),
    end: () => span.end(),
    fail: (error) => fail(otel, span, error),
  };
}

function untraced(headers: TraceHeaders): CallTrace {
  return { headers, event: nothing, end: nothing, fail: nothing };
}

function parentOf(otel: Api, named: TraceHeaders | undefined, usual: TraceHeaders): Context {
  const active = otel.context.active();
  if (named === undefined && otel.trace.getSpan(active) !== undefined) return active;
  const { traceparent = "", tracestate = "" } = named ?? usual;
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

/** Updates of the tasks that a session launches: part of the trace of their launch, from their arrival until they are acknowledged. */
export class UpdateTraces {
  /** By task id. */
  readonly #launches = new Map<string, Context>();
  /** By uuid: when it came first. */
  readonly #arrivals = new Map<string, number>();
  readonly #most: number;

  constructor(most = MOST_KNOWN) {
    this.#most = most;
  }

  launched(taskIds: readonly string[], { traceparent }: TraceHeaders): void {
    const otel = api();
    if (otel === undefined || traceparent === undefined) return;
    const context = parentOf(otel, { traceparent }, {});
    for (const taskId of taskIds) this.#keep(this.#launches, taskId, context);
  }

  received(status: TaskStatus): void {
    if (!this.#launches.has(status.taskId?.value ?? "")) return;
    const uuid = keyOf(status);
    if (uuid === "") this.#tell(status, Date.now());
    else if (!this.#arrivals.has(uuid)) this.#keep(this.#arrivals, uuid, Date.now());
  }

  acknowledged(status: TaskStatus): void {
    const uuid = keyOf(status);
    const arrivedAt = this.#arrivals.get(uuid);
    if (arrivedAt === undefined) return;
    this.#arrivals.delete(uuid);
    this.#tell(status, arrivedAt);
  }

  #keep<T>(known: Map<string, T>, key: string, value: T): void {
    known.delete(key);
    known.set(key, value);
    if (known.size > this.#most) known.delete(known.keys().next().value!);
  }

  #tell(status: TaskStatus, startTime: number): void {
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

/** What a program was started in, by the variables that OpenTelemetry has for it. */
export function traceOfEnvironment(env: Readonly<Record<string, string | undefined>>): TraceHeaders {
  return { traceparent: env["TRACEPARENT"], tracestate: env["TRACESTATE"], baggage: env["BAGGAGE"] };
}
