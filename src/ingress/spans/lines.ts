/** Reads the log lines that HAProxy sends for traced requests; see haproxy/trace-rules.ts. */
import { hostPort } from "../../core/model/network/host-port.ts";
import { KEEP_ALIVE_PREFIX, SECOND_STEP, SUCCESSOR } from "../haproxy/names.ts";
import { PASSWORD_BACKEND } from "../haproxy/password-rules.ts";
import { NO_PARENT } from "../haproxy/trace-rules.ts";

/** How one frontend tried to reach an instance. */
export interface Attempts {
  readonly spanId: string;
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

export interface RequestLine extends Attempts {
  readonly kind: "request";
  readonly traceId: string;
  readonly parentId: string | undefined;
  readonly flags: string;
  /** In Unix milliseconds. */
  readonly startTime: number;
  readonly endTime: number;
  readonly method: string | undefined;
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
const REROUTING_BACKENDS = new Set([SECOND_STEP, SUCCESSOR, PASSWORD_BACKEND]);

/** Returns undefined for HAProxy's own messages. */
export function parseLine(line: string): RequestLine | RetryLine | undefined {
  const [kind, ...fields] = LINE.exec(line)?.[1]!.split(" ") ?? [];
  const known = fields.map((field) => (field === "-" ? undefined : field));
  if (kind === "request") return requestLine(known);
  const [spanId, server, retries, state] = known;
  if (kind !== "retry" || spanId === undefined || state === undefined) return undefined;
  return { kind, spanId, instance: addressOf(server), retries: Number(retries), state };
}

function requestLine(fields: readonly (string | undefined)[]): RequestLine | undefined {
  const [context, end, method, scheme, route, service, backend = "", server, keepAliveInstance, status, retries, state] = fields;
  if (context === undefined || state === undefined) return undefined;
  const [traceId, parentId, flags, spanId, start] = context.split("-") as [string, string, string, string, string];
  const isKeepAlive = backend.startsWith(KEEP_ALIVE_PREFIX);
  const hasRetryLine = isKeepAlive && server?.startsWith("retry") === true;
  return {
    kind: "request",
    traceId,
    parentId: parentId === NO_PARENT ? undefined : parentId,
    flags,
    spanId,
    startTime: Number(start) / 1_000,
    endTime: Number(end) / 1_000,
    method,
    scheme,
    route: route === undefined ? undefined : routeOf(route),
    service,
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
