/** Reads the log lines that HAProxy sends for failed and traced requests; see haproxy/request-rules.ts. */
import { isRequestId } from "../../core/model/drill-application.ts";
import { hostPort } from "../../core/model/network/host-port.ts";
import { KEEP_ALIVE_PREFIX, SECOND_STEP, SUCCESSOR } from "../haproxy/names.ts";
import { PASSWORD_BACKEND } from "../haproxy/password-rules.ts";
import { NO_PARENT, TRACEPARENT } from "../haproxy/trace-rules.ts";

/** How one frontend tried to reach an instance. */
export interface Attempts {
  /** That of the request. */
  readonly id: string;
  /** The address:port of the last attempt. */
  readonly instance: string | undefined;
  readonly retries: number;
  /** HAProxy's termination state. `--` is a normal end. */
  readonly state: string;
}

/** From the frontend of retries. */
export interface RetryLine extends Attempts {
  readonly kind: "retry";
}

export interface SpanContext {
  readonly traceId: string;
  readonly parentId: string | undefined;
  readonly flags: string;
  readonly spanId: string;
}

export interface RequestLine extends Attempts {
  readonly kind: "request";
  readonly clientId: string | undefined;
  /** The ingress chose the request for a span before it knew the outcome. */
  readonly isTraced: boolean;
  readonly context: SpanContext;
  /** In Unix milliseconds. */
  readonly startTime: number;
  readonly endTime: number;
  readonly method: string | undefined;
  /** Known only for a traced request. */
  readonly scheme: string | undefined;
  readonly route: { readonly host: string; readonly path: string } | undefined;
  readonly service: string | undefined;
  readonly status: number | undefined;
  /** The request was passed to a frontend that routes it again, which may send a line too. */
  readonly isHandedOn: boolean;
  /** The request was passed to the frontend of retries. */
  readonly hasRetryLine: boolean;
  /** The address:port of a failed first attempt. HAProxy knows it only for a keep-alive server. */
  readonly failedInstance: string | undefined;
}

/** A header of RFC 5424, and the structured data. The access log's text may follow. */
const LINE = /^<\d+>1 (?:\S+ ){5}\[ (.*?) \](?: |$)/;
/** HAProxy 3.5 ends it with a NUL. */
const DROP_NOTICE = /^<\d+>1 (?:\S+ ){6}\d+ events? dropped\0?$/;
const VALID_TRACEPARENT = new RegExp(TRACEPARENT);
const REROUTING_BACKENDS = new Set([SECOND_STEP, SUCCESSOR, PASSWORD_BACKEND]);
/** Any other method is the client's own text. */
const METHODS = new Set(["GET", "HEAD", "POST", "PUT", "PATCH", "DELETE", "OPTIONS", "CONNECT", "TRACE"]);

/** Returns undefined for HAProxy's own messages, and for a request so invalid that it got no id. */
export function parseLine(line: string): RequestLine | RetryLine | undefined {
  const [kind, ...fields] = LINE.exec(line)?.[1]!.split(" ") ?? [];
  const [encodedId, ...known] = fields.map((field) => (field === "-" ? undefined : field));
  const id = decode(encodedId);
  if (!isRequestId(id)) return undefined;
  if (kind === "request") return requestLine(id, known);
  const [server, retries, state] = known;
  if (kind !== "retry" || state === undefined) return undefined;
  return { kind, id, instance: addressOf(server), retries: Number(retries), state };
}

/** HAProxy sends this message when a full ring has room again. */
export function isDropNotice(line: string): boolean {
  return DROP_NOTICE.test(line);
}

/** A state that begins with S or s is a failure or a timeout of the instance, which can also break off a response of 200. */
export function isFailure(status: number | undefined, state: string): boolean {
  return (status !== undefined && status >= 500) || /^s/i.test(state);
}

function requestLine(id: string, fields: readonly (string | undefined)[]): RequestLine | undefined {
  const [clientId, traceparent, trace, end, durationMs, method = "", scheme, route, service, target, ...attempts] = fields;
  const [backend = "", server, keepAliveInstance, status, retries, state] = attempts;
  if (state === undefined) return undefined;
  const isKeepAlive = backend.startsWith(KEEP_ALIVE_PREFIX);
  const hasRetryLine = isKeepAlive && server?.startsWith("retry") === true;
  const endTime = Number(end) / 1_000;
  return {
    kind: "request",
    id,
    clientId: decode(clientId),
    isTraced: trace !== undefined,
    context: trace === undefined ? derivedContext(id, decode(traceparent)) : chosenContext(trace),
    startTime: trace === undefined ? endTime - Math.max(0, Number(durationMs)) : Number(trace.split("-")[4]) / 1_000,
    endTime,
    method: METHODS.has(method) ? method : undefined,
    scheme,
    route: route === undefined ? undefined : routeOf(route),
    service: service ?? target,
    status: Number(status) > 0 ? Number(status) : undefined,
    instance: addressOf(isKeepAlive && !hasRetryLine ? keepAliveInstance : server),
    failedInstance: hasRetryLine && Number(retries) > 0 ? addressOf(keepAliveInstance) : undefined,
    // A plus sign means that the request went to another server.
    retries: Number(retries),
    state,
    isHandedOn: REROUTING_BACKENDS.has(backend),
    hasRetryLine,
  };
}

function chosenContext(trace: string): SpanContext {
  const [traceId, parentId, flags, spanId] = trace.split("-") as [string, string, string, string];
  return { traceId, parentId: parentId === NO_PARENT ? undefined : parentId, flags, spanId };
}

/** The span of a failure joins the client's trace. Without one, the digits of the request's id are the id of its trace. */
function derivedContext(id: string, traceparent: string = ""): SpanContext {
  const digits = id.replaceAll("-", "");
  const [, traceId = digits, parentId, flags = "01"] = VALID_TRACEPARENT.test(traceparent) ? traceparent.split("-") : [];
  return { traceId, parentId, flags, spanId: digits.slice(16) };
}

function decode(hex: string | undefined): string | undefined {
  return hex === undefined ? undefined : Buffer.from(hex, "hex").toString();
}

/** Example: the key `shop.example/api/` has the path /api. */
function routeOf(key: string): RequestLine["route"] {
  const slash = key.indexOf("/");
  return { host: key.slice(0, slash), path: key.slice(slash, -1) || "/" };
}

/** The server of an instance is named ID_ADDRESS_PORT. */
function addressOf(server: string | undefined): string | undefined {
  const [, address, port] = server?.split("_") ?? [];
  return address === undefined ? undefined : hostPort(address, Number(port));
}
