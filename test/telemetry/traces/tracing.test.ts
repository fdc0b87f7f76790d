/** Spans as exporters read them. */
import { SpanStatusCode } from "@opentelemetry/api";
import { resourceFromAttributes } from "@opentelemetry/resources";
import test from "ava";
import type { EndedSpan } from "../../../src/telemetry/traces/receipts.ts";
import { createTracer, type TracerOptions } from "../../../src/telemetry/traces/tracing.ts";
import { parseTraceparent } from "../../../src/telemetry/traces/traceparent.ts";

const parent = `00-${"a".repeat(32)}-${"b".repeat(16)}-01`;
const other = `00-${"c".repeat(32)}-${"d".repeat(16)}-01`;

function tracer(limits: TracerOptions["limits"] = {}, sampler: TracerOptions["sampler"] = () => true) {
  const ended: EndedSpan[] = [];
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
