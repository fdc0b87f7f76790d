/** Without a registered tracer, a call uses its own traceparent, or else the session's. */
import test from "ava";
import { traceCall } from "../../src/sdk/tracing.ts";

const [sessionDefault, own] = ["a", "b"].map((digit) => `00-${digit.repeat(32)}-${"c".repeat(16)}-01`) as [string, string];

/** Returns only the trace id, which is the same even if another test in this process has registered a tracer. */
const traceOf = (given: object): string | undefined =>
  traceCall("mesos.v1.scheduler.Call/KILL", {}, given, { traceparent: sessionDefault }).headers.traceparent?.slice(3, 35);

test("an undefined traceparent falls back to the session's", (t) => {
  t.is(traceOf({}), sessionDefault.slice(3, 35));
  t.is(traceOf({ traceparent: undefined }), sessionDefault.slice(3, 35));
  t.is(traceOf({ traceparent: own }), own.slice(3, 35));
});
