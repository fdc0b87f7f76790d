/** The SDK creates spans in an application that uses OpenTelemetry, and propagates their context to the cluster. */
import { context, propagation, ROOT_CONTEXT, SpanKind, trace } from "@opentelemetry/api";
import { W3CBaggagePropagator } from "@opentelemetry/core";
import { InMemorySpanExporter, SimpleSpanProcessor, StackContextManager, TracerProvider } from "@opentelemetry/sdk-trace";
import test from "ava";
import { commandTask, OperatorClient, TaskState } from "../../src/sdk/index.ts";
import { UpdateTraces } from "../../src/sdk/tracing.ts";
import { Done } from "../../src/wire/gen/mesarch/v1/operator.ts";
import { FakeMaster } from "../support/fakes/fake-master.ts";
import { connect, isKind, nextEvent, offers as offersOf, update } from "../support/fakes/fake-session.ts";

const exporter = new InMemorySpanExporter();

test.before(() => {
  trace.setGlobalTracerProvider(new TracerProvider({ spanProcessors: [new SimpleSpanProcessor({ exporter })] }));
  context.setGlobalContextManager(new StackContextManager().enable());
  propagation.setGlobalPropagator(new W3CBaggagePropagator());
});

const spanOf = (name: string) => exporter.getFinishedSpans().find((span) => span.name === name)!;

test.serial("a launch is a child of the active span, records its resend to the next leader, and is the parent of its updates", async (t) => {
  await using old = await FakeMaster.start("m1");
  await using next = await FakeMaster.start("m2");
  old.lead(5);
  next.follow(old);
  await using session = await connect([old, next]);
  const { session: stream } = await old.calls.next(isKind("SUBSCRIBE"));
  stream.event(offersOf("o1"));
  const { offers } = await nextEvent(session, "offers");
  old.onCall = () => {};
  const own = trace.getTracer("program").startSpan("deploy");
  const callerContext = propagation.setBaggage(trace.setSpan(ROOT_CONTEXT, own), propagation.createBaggage({ user: { value: "alice" } }));
  const launched = context.with(callerContext, () => session.launch(offers, [commandTask({ id: "t1", command: "true" })]));
  const { traceparent } = await old.calls.next(isKind("ACCEPT"));
  next.lead(9);
  await launched;
  const call = spanOf("mesarch.client ACCEPT");
  t.is(call.kind, SpanKind.CLIENT);
  t.is(call.parentSpanContext?.spanId, own.spanContext().spanId);
  t.is(traceparent, `00-${own.spanContext().traceId}-${call.spanContext().spanId}-01`);
  t.like(call.attributes, { "mesos.task.id": "t1", "mesos.framework.id": session.frameworkId });
  t.deepEqual(
    call.events.map(({ name, attributes }) => [name, attributes?.["mesarch.epoch"]]),
    [
      ["sent", "1-5"],
      ["sent again", "1-9"],
    ],
  );

  const { session: second } = await next.calls.next(isKind("ACCEPT"));
  second.event(update("t1", TaskState.TASK_RUNNING));
  const { status } = await nextEvent(session, "update");
  await session.acknowledge(status);
  const received = spanOf("mesarch.client.update");
  t.is(received.kind, SpanKind.CONSUMER);
  t.is(received.parentSpanContext?.spanId, call.spanContext().spanId);
  t.like(received.attributes, { "mesos.task.id": "t1", "mesos.task.state": "TASK_RUNNING" });
});

test.serial("a call that is never sent still gets a span, with the error", async (t) => {
  await using master = await FakeMaster.start("m1");
  master.lead(5);
  await using session = await connect([master]);
  exporter.reset();
  await t.throwsAsync(session.kill("t1", { signal: AbortSignal.abort(new Error("too late")) }));
  t.is(spanOf("mesarch.client KILL").status.message, "too late");
});

test.serial("the newest launch and update are traced even if abandoned ones have filled the tracker", (t) => {
  exporter.reset();
  const traces = new UpdateTraces(2);
  const traceparent = `00-${"e".repeat(32)}-${"f".repeat(16)}-01`;
  const statusOf = (uuid: string, state = TaskState.TASK_RUNNING) => ({ taskId: { value: "t3" }, state, uuid: Buffer.from(uuid) });
  traces.launched(["t1", "t2", "t3"], { traceparent });
  for (const uuid of ["a", "b"]) traces.received(statusOf(uuid));
  const last = statusOf("c", TaskState.TASK_FINISHED);
  traces.received(last);
  traces.acknowledged(last);
  t.is(spanOf("mesarch.client.update").attributes["mesos.task.state"], "TASK_FINISHED");
});

test.serial("an operator command gets a span under its own traceparent, or else under the client's default", async (t) => {
  await using master = await FakeMaster.start("m1");
  master.lead(5);
  const received: unknown[] = [];
  master.onOperator = (_, metadata) => {
    received.push(metadata.get("traceparent")[0], metadata.get("baggage")[0]);
    return { $case: "done", value: Done.fromPartial({ message: "done" }) };
  };
  const defaults = { traceparent: `00-${"a".repeat(32)}-${"b".repeat(16)}-01`, baggage: "user=bob" };
  using operator = new OperatorClient({ masters: master.address, trace: defaults });
  await operator.killTask("t1");
  const span = spanOf("mesarch.client KILL_TASK");
  t.is(span.parentSpanContext?.spanId, "b".repeat(16));
  t.deepEqual(received, [`00-${"a".repeat(32)}-${span.spanContext().spanId}-01`, "user=bob"]);
  exporter.reset();
  await operator.killTask("t1", { traceparent: `00-${"c".repeat(32)}-${"d".repeat(16)}-01` });
  t.is(spanOf("mesarch.client KILL_TASK").spanContext().traceId, "c".repeat(32));
});
