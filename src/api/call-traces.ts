/** Tracing for the API servers: reads the trace context of a call, and starts its span. */
import type { Attributes, Span, Telemetry } from "../telemetry/telemetry.ts";
import { acceptBaggage, acceptTraceparent } from "../telemetry/traces/traceparent.ts";
import type { TraceBaggage } from "../wire/gen/mesarch/v1/registry.ts";

/** The W3C trace context of a call, already validated. */
export interface Origin {
  /** Empty if the call is not part of a trace. */
  readonly traceparent: string;
  readonly traceBaggage?: TraceBaggage | undefined;
}

export const NO_ORIGIN: Origin = Object.freeze({ traceparent: "" });

/** Reads the trace context. `header` looks up an HTTP request header or an entry of gRPC metadata. */
export function originOf(header: (name: string) => string | undefined): Origin {
  const [traceparent = "", tracestate = "", baggage = ""] = ["traceparent", "tracestate", "baggage"].map(header);
  return acceptOrigin({ traceparent, ...((tracestate !== "" || baggage !== "") && { traceBaggage: { tracestate, baggage } }) });
}

/** Validates a trace context from a client, because it is stored, forwarded and passed to tasks (13.11). */
export function acceptOrigin({ traceparent, traceBaggage }: Origin): Origin {
  const accepted = acceptTraceparent(traceparent) ?? "";
  return { traceparent: accepted, traceBaggage: acceptBaggage(traceBaggage, accepted) };
}

/** Starts the span of a call. `method` includes the service, for example `mesos.v1.master.Call/TEARDOWN`. */
export function beginCall(telemetry: Telemetry, method: string, { traceparent, traceBaggage }: Origin, attributes: Attributes = {}): Span {
  return telemetry.startSpan(`mesarch.call ${method.slice(method.lastIndexOf("/") + 1)}`, {
    parent: traceparent || undefined,
    tracestate: traceBaggage?.tracestate,
    attributes: { ...attributes, "rpc.system.name": "mesos", "rpc.method": method },
  });
}
