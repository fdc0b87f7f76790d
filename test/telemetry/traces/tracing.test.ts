/** Spans as exporters read them. */
import { SpanStatusCode } from "@opentelemetry/api";
import { resourceFromAttributes } from "@opentelemetry/resources";
import type { ReadableSpan } from "@opentelemetry/sdk-trace";
import test from "ava";
import { endCall, failCall } from "../../../src/telemetry/telemetry.ts";
import { MesarchError } from "../../../src/util/base/errors.ts";
import { createTracer, type TracerOptions } from "../../../src/telemetry/traces/tracing.ts";
import { parseTraceparent } from "../../../src/telemetry/traces/traceparent.ts";

const parent = `00-${"a".repeat(32)}-${"b".repeat(16)}-01`;
const other = `00-${"c".repeat(32)}-${"d".repeat(16)}-01`;

function tracer(limits: TracerOptions["limits"] = {}, sampler: TracerOptions["sampler"] = () => true) {
  const ended: ReadableSpan[] = [];
  const startSpan = createTracer({
    resource: resourceFromAttributes({}),
    scope: { name: "test" },
    sampler,
    limits,
    onEnd: (span) => void ended.push(span),
  });
  return { startSpan, ended };
}

test("a span keeps the attributes set before its first end, and omits undefined ones", (t) => {
  const { startSpan, ended } = tracer();
  const span = startSpan("mesarch.commit", { parent, startTime: 1_000.5, attributes: { "mesos.task.id": "t", "mesos.agent.id": undefined } });
  span.set({ "mesarch.epoch": "1-2" });
  span.fail(new Error("no"), 900);
  span.end({ "mesarch.epoch": "1-3" }, 5_000);
  t.is(ended.length, 1);
  const [read] = ended;
  t.deepEqual(read!.attributes, { "mesos.task.id": "t", "mesarch.epoch": "1-2", "error.type": "Error" });
  t.deepEqual(read!.status, { code: SpanStatusCode.ERROR, message: "no" });
  // Clocks can differ, but a span must end after it starts: Jaeger treats even a zero duration as an error.
  t.deepEqual(
    [read!.startTime, read!.endTime, read!.duration],
    [
      [1, 500_000],
      [1, 500_001],
      [0, 1],
    ],
  );
  t.is(read!.parentSpanContext?.spanId, "b".repeat(16));
  t.is(read!.spanContext().spanId, parseTraceparent(span.traceparent)!.spanId);
});

test("limits apply to attributes, their length, events and links, and dropped items are counted", (t) => {
  const { startSpan, ended } = tracer({ attributeCountLimit: 1, attributeValueLengthLimit: 2, eventCountLimit: 1, linkCountLimit: 1 });
  const span = startSpan("mesarch.update", {
    links: [parent, undefined, "junk", other],
    attributes: { "mesos.task.id": "task", "mesos.agent.id": "a" },
  });
  span.event("durable", 1);
  span.event("given", 2);
  span.end();
  const [read] = ended;
  t.deepEqual([read!.attributes, read!.droppedAttributesCount], [{ "mesos.task.id": "ta" }, 1]);
  t.deepEqual([read!.events.map(({ name }) => name), read!.droppedEventsCount], [["given"], 1]);
  t.deepEqual([read!.links.map(({ context }) => context.spanId), read!.droppedLinksCount], [["d".repeat(16)], 1]);
});

test("an unsampled span propagates that decision and is not exported", (t) => {
  const { startSpan, ended } = tracer({}, () => false);
  const span = startSpan("mesarch.accept", { parent });
  span.end();
  t.like(parseTraceparent(span.traceparent), { traceId: "a".repeat(32), sampled: false });
  t.deepEqual(ended, []);
});

test("a span keeps its parent's random flag and tracestate, and passes both to its children", (t) => {
  const { startSpan, ended } = tracer();
  const call = startSpan("mesarch.call STEP_DOWN", { parent: parent.replace(/01$/, "03"), tracestate: "ot=th:8,vendor=1" });
  call.end();
  startSpan("mesarch.handover", { parent: call.traceparent }).end();
  startSpan("mesarch.accept", { parent: other }).end();
  t.regex(call.traceparent, /-03$/);
  t.deepEqual(
    ended.map((span) => [span.spanContext().traceFlags, span.spanContext().traceState?.serialize()]),
    [
      [3, "ot=th:8,vendor=1"],
      [3, "ot=th:8,vendor=1"],
      [1, undefined],
    ],
  );
});

test("the span of a call has its status code, and fails only for a 5xx", (t) => {
  const { startSpan, ended } = tracer();
  for (const code of [202, 409, 503]) endCall(startSpan("mesarch.call KILL"), code, "why");
  for (const code of ["refused", "unavailable"]) failCall(startSpan("mesarch.call PUT"), new MesarchError(code, "why"));
  t.deepEqual(
    ended.map(({ status, attributes }) => [
      attributes["http.response.status_code"],
      status.code === SpanStatusCode.ERROR,
      attributes["mesarch.call.refusal"],
    ]),
    [
      [202, false, undefined],
      [409, false, "why"],
      [503, true, undefined],
      [403, false, "why"],
      [503, true, undefined],
    ],
  );
});
