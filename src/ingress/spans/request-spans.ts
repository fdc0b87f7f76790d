/**
 * Joins HAProxy's lines about one request, and records its span. Most requests have one line:
 *
 *     the request                              the outer line has           the inner line has
 *     reached an instance                      everything                   there is none
 *     left a keep-alive server for a retry     the status and the end       the instance, and further retries
 *     got no response from its second step     the status and the end       the instance, and the retries
 *
 * The two arrive in either order, so a span waits a moment for the second one.
 */
import type { Telemetry } from "../../telemetry/telemetry.ts";
import { causeOf, describeCause, NORMAL_END, type Outcome } from "./causes.ts";
import type { InstanceDirectory } from "./directory.ts";
import type { Attempts, RequestLine, RetryLine } from "./lines.ts";

export const JOIN_MS = 1_000;
/** So about this many spans can be recorded a second. */
export const MAX_PENDING = 5_000;
/** More than a ring's lines. */
const MAX_REMEMBERED = 10_000;
const SAMPLED_FLAG = 1;
const RANDOM_FLAG = 2;

export interface TracedRequest {
  readonly outer: RequestLine;
  readonly inner: RequestLine;
  readonly retry: Attempts | undefined;
}

export class TracedRequests {
  /** By span id, oldest first. */
  readonly #pending = new Map<string, { outer: RequestLine; inner: RequestLine; readonly dueAt: number }>();
  /** By span id. These wait for as long as there is room, because a slow client delays the outer line. */
  readonly #retries = new Map<string, RetryLine>();
  /** The ids of the latest spans. A late line, or one that is read again after a reconnection, must not become a second span. */
  readonly #recorded = new Set<string>();

  /** Returns false if there is no room for the line's request. */
  add(line: RequestLine | RetryLine, now: number): boolean {
    if (line.kind === "retry") {
      dropOldest(this.#retries.set(line.spanId, line));
      return true;
    }
    if (this.#recorded.has(line.spanId)) return true;
    const known = this.#pending.get(line.spanId);
    if (known !== undefined) known[line.isHandedOn ? "outer" : "inner"] = line;
    else if (this.#pending.size < MAX_PENDING) this.#pending.set(line.spanId, { outer: line, inner: line, dueAt: now + JOIN_MS });
    else return false;
    return true;
  }

  /** Removes and yields the requests that have waited long enough. */
  *takeDue(now: number): Generator<TracedRequest> {
    for (const [spanId, { outer, inner, dueAt }] of this.#pending) {
      if (dueAt > now) return;
      const retry = inner.hasRetryLine ? this.#retries.get(spanId) : undefined;
      this.#pending.delete(spanId);
      this.#retries.delete(spanId);
      dropOldest(this.#recorded.add(spanId));
      yield { outer, inner, retry };
    }
  }
}

function dropOldest(collection: Map<string, unknown> | Set<string>): void {
  if (collection.size > MAX_REMEMBERED) collection.delete(collection.keys().next().value!);
}

function outcomeOf({ outer, inner, retry }: TracedRequest): Outcome {
  return {
    service: inner.service ?? outer.service,
    startTime: outer.startTime,
    instance: retry?.instance ?? inner.instance,
    failedInstance: inner.failedInstance,
    retries: inner.retries + (retry?.retries ?? 0),
    // The innermost frontend that saw a fault knows its cause.
    state: [retry?.state, inner.state].find((each) => each !== undefined && each !== NORMAL_END) ?? outer.state,
    isIncomplete: inner.isHandedOn || (inner.hasRetryLine && retry === undefined),
  };
}

export function recordSpan(telemetry: Pick<Telemetry, "startSpan">, request: TracedRequest, directory: InstanceDirectory): void {
  const { outer, inner } = request;
  const { traceId, parentId, spanId, flags, method, status, startTime, endTime } = outer;
  const route = inner.route ?? outer.route;
  const outcome = outcomeOf(request);
  const { state } = outcome;
  const cause = causeOf(outcome, directory);
  const traceparent = (id: string): string => `00-${traceId}-${id}-0${(parseInt(flags, 16) & RANDOM_FLAG) | SAMPLED_FLAG}`;
  const span = telemetry.startSpan(`mesarch.ingress ${method ?? "HTTP"}${route === undefined ? "" : ` ${route.host}${route.path}`}`, {
    identity: traceparent(spanId),
    parent: parentId && traceparent(parentId),
    links: cause.lostHosts.map((each) => each.traceparent),
    startTime,
    attributes: {
      "http.request.method": method ?? "_OTHER",
      "url.scheme": outer.scheme,
      "server.address": route?.host,
      "http.route": route?.path,
      "http.response.status_code": status,
      "mesarch.service.id": outcome.service,
      "mesarch.ingress.instance": outcome.instance,
      "mesarch.host.name": cause.last?.host,
      "mesos.task.id": cause.last?.taskId,
      "mesarch.ingress.failed_instance": outcome.failedInstance,
      "mesarch.ingress.failed_host": cause.first?.host,
      "mesarch.ingress.failed_task": cause.first?.taskId,
      "mesarch.ingress.no_ready_instance": cause.hadNoInstance || undefined,
      "mesarch.ingress.lost_hosts": cause.lostHosts.length === 0 ? undefined : cause.lostHosts.map(({ host }) => host),
      "mesarch.ingress.retries": outcome.retries,
      "mesarch.ingress.termination_state": state,
    },
  });
  const fail = (type: string, message: string): void => span.fail(Object.assign(new Error(message + describeCause(cause)), { name: type }), endTime);
  // A state that begins with S or s is a failure or a timeout of the instance, which can also break off a response of 200.
  if (status !== undefined && status >= 500) fail(String(status), `the response had the status ${status}`);
  else if (/^s/i.test(state)) fail(state, "the instance did not complete its response");
  else span.end(undefined, endTime);
}
