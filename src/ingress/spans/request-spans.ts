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
import { type Attempts, isFailure, type RequestLine, type RetryLine } from "./lines.ts";

export const JOIN_MS = 1_000;
/** So about this many spans can be recorded a second. */
export const MAX_PENDING = 5_000;
/** The owners' budgets limit the failures that get a record, so they need not compete with traced requests. */
const ROOM_FOR_FAILURES = 25_000;
const MAX_REMEMBERED = 10_000;
const SAMPLED_FLAG = 1;
const RANDOM_FLAG = 2;

export interface TracedRequest {
  readonly outer: RequestLine;
  readonly inner: RequestLine;
  readonly retry: Attempts | undefined;
}

export class TracedRequests {
  /** By request id, oldest first. */
  readonly #pending = new Map<string, { outer: RequestLine; inner: RequestLine; readonly dueAt: number }>();
  /** By request id. These wait for as long as there is room, because a slow client delays the outer line. */
  readonly #retries = new Map<string, RetryLine>();
  /** The ids of the latest requests. A late line must not become a second span. */
  readonly #finished = new Set<string>();

  isPending(id: string): boolean {
    return this.#pending.has(id);
  }

  isFinished(id: string): boolean {
    return this.#finished.has(id);
  }

  addRetry(line: RetryLine): void {
    dropOldest(this.#retries.set(line.id, line));
  }

  /** Returns the lines of the request so far, or undefined if there is no room for it. */
  add(line: RequestLine, now: number, hasRecord: boolean): TracedRequest | undefined {
    const known = this.#pending.get(line.id);
    if (known !== undefined) known[line.isHandedOn ? "outer" : "inner"] = line;
    else if (this.#pending.size >= MAX_PENDING + (hasRecord ? ROOM_FOR_FAILURES : 0)) return undefined;
    else this.#pending.set(line.id, { outer: line, inner: line, dueAt: now + JOIN_MS });
    return this.#joined(line.id);
  }

  /** Removes and yields the requests that have waited long enough. */
  *takeDue(now: number): Generator<TracedRequest> {
    for (const [id, { dueAt }] of this.#pending) {
      if (dueAt > now) return;
      const request = this.#joined(id);
      this.#pending.delete(id);
      this.#retries.delete(id);
      dropOldest(this.#finished.add(id));
      yield request;
    }
  }

  #joined(id: string): TracedRequest {
    const { outer, inner } = this.#pending.get(id)!;
    return { outer, inner, retry: inner.hasRetryLine ? this.#retries.get(id) : undefined };
  }
}

function dropOldest(collection: Map<string, unknown> | Set<string>): void {
  if (collection.size > MAX_REMEMBERED) collection.delete(collection.keys().next().value!);
}

export function outcomeOf({ outer, inner, retry }: TracedRequest): Outcome {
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
  const { context, method, status, startTime, endTime } = outer;
  const { traceId, parentId, spanId, flags } = context;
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
      "mesarch.request.id": outer.id,
      "mesarch.request.client_id": outer.clientId,
      "mesarch.service.id": outcome.service,
      "mesarch.service.version": cause.last?.version,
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
  if (status !== undefined && status >= 500) fail(String(status), `the response had the status ${status}`);
  else if (isFailure(status, state)) fail(state, "the instance did not complete its response");
  else span.end(undefined, endTime);
}
