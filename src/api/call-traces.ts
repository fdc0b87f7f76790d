/** What the doors know of traces: where a call comes from, and the spans of calls that their answers end. */
import type { Attributes, Span, Telemetry } from "../telemetry/telemetry.ts";
import { failure } from "../telemetry/telemetry.ts";
import { acceptBaggage, acceptTraceparent } from "../telemetry/traces/traceparent.ts";
import type { TraceBaggage } from "../wire/gen/mesarch/v1/registry.ts";

/** A call as W3C's headers place it: nothing in here needs to be checked again. */
export interface Origin {
  /** Empty: it is part of no trace. */
  readonly traceparent: string;
  readonly traceBaggage?: TraceBaggage | undefined;
}

export const NO_ORIGIN: Origin = Object.freeze({ traceparent: "" });

/** `header` of a request over HTTP, or of the metadata of a call over gRPC. */
export function originOf(header: (name: string) => string | undefined): Origin {
  const [traceparent = "", tracestate = "", baggage = ""] = ["traceparent", "tracestate", "baggage"].map(header);
  return acceptOrigin({ traceparent, ...((tracestate !== "" || baggage !== "") && { traceBaggage: { tracestate, baggage } }) });
}

/** What comes from outside is stored, sent on and given to tasks (13.11). */
export function acceptOrigin({ traceparent, traceBaggage }: Origin): Origin {
  const accepted = acceptTraceparent(traceparent) ?? "";
  return { traceparent: accepted, traceBaggage: acceptBaggage(traceBaggage, accepted) };
}

const FAILED = 400;

/** Begins the span of a call. `method`: with the service that it belongs to, such as `mesos.v1.master.Call/TEARDOWN`. */
export function beginCall(telemetry: Telemetry, method: string, { traceparent }: Origin, attributes: Attributes = {}): Span {
  return telemetry.startSpan(`mesarch.call ${method.slice(method.lastIndexOf("/") + 1)}`, {
    parent: traceparent || undefined,
    attributes: { ...attributes, "rpc.system.name": "mesos", "rpc.method": method },
  });
}

/** `code`: as Mesos' HTTP API has it. */
export function endCall(span: Span, code: number, message: string): void {
  span.set({ "http.response.status_code": code });
  if (code >= FAILED) span.fail(failure(String(code), message));
  else span.end();
}
