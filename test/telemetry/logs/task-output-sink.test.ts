/** The tests are serial, because the exporters read the process's environment. */
import test from "ava";
import { ExportFailures } from "../../../src/telemetry/export-failures.ts";
import { openOutputSink } from "../../../src/telemetry/logs/task-output-sink.ts";
import { LogRecorder } from "../../../src/telemetry/recorder.ts";
import { Collector } from "../collector.ts";
import { JsonCollector } from "../json-collector.ts";

const LINE = { resource: { "service.name": "web" }, stream: "stderr", text: "a", timeMs: 1_500, sequence: 7 };

async function open(t, variables) {
  const failures = new ExportFailures();
  Object.assign(process.env, variables);
  const sink = await openOutputSink(failures, new LogRecorder());
  t.teardown(async () => {
    await sink?.[Symbol.asyncDispose]();
    for (const name of Object.keys(variables)) delete process.env[name];
  });
  return { sink, failures };
}

test.serial("a line arrives with its task's resource, its stream and its time, although the agent's own log is not exported", async (t) => {
  await using collector = await JsonCollector.start();
  const { sink } = await open(t, { ...collector.env, OTEL_LOGS_EXPORTER: "none" });
  t.deepEqual(await sink.send([LINE]), { kind: "accepted", refused: 0, cause: "" });
  t.deepEqual(collector.lines, [{ resource: LINE.resource, attributes: { "log.iostream": "stderr" }, body: "a", timeUnixNano: "1500000007" }]);
});

for (const protocol of ["grpc", "http/protobuf", "http/json"]) {
  test.serial(`a line of JSON arrives unchanged over ${protocol}, with its trace and its level`, async (t) => {
    await using collector = await Collector.start();
    const { sink } = await open(t, { OTEL_EXPORTER_OTLP_ENDPOINT: collector.url(protocol), OTEL_EXPORTER_OTLP_PROTOCOL: protocol });
    const [traceId, spanId] = ["ab".repeat(16), "cd".repeat(8)];
    const texts = [{ trace_id: traceId, span_id: spanId, level: "error" }, { traceId }].map((fields) => JSON.stringify(fields));
    await sink.send(texts.map((text) => ({ ...LINE, text })));
    t.like(collector.lines, [
      { body: texts[0], traceId, spanId, severityText: "error" },
      { body: texts[1], traceId, severityText: undefined },
    ]);
    t.falsy(collector.lines[1].spanId);
  });
}

test.serial("only a refusal of the lines themselves skips them", async (t) => {
  await using collector = await JsonCollector.start();
  const { sink, failures } = await open(t, collector.env);
  const answer = (status, more = {}) => (Object.assign(collector, { status, ...more }), sink.send([LINE, LINE]));
  const failed = { kind: "failed", isAnswered: true, pauseMs: 0 };
  t.like(await answer(401), failed);
  t.like(await answer(500), { ...failed, cause: `the collector at ${collector.url} refuses the data with HTTP status 500` });
  t.like(await answer(503), failed);
  t.like(await answer(400, { body: "Client sent an HTTP request to an HTTPS server." }), failed);
  t.like(await answer(413, { body: {} }), { kind: "tooLarge" });
  t.like(await answer(400), { kind: "invalid" });
  const cause = `the collector at ${collector.url} has rejected 1 line of a batch (too old)`;
  t.deepEqual(await answer(200, { body: { partialSuccess: { rejectedLogRecords: 1, errorMessage: "too old" } } }), {
    kind: "accepted",
    refused: 1,
    cause,
  });
  t.like(await answer(429, { headers: { "retry-after": "90" } }), { ...failed, pauseMs: 90_000 });
  sink.setProblem("lines wait");
  t.is(failures.describe(), "tasks' output: lines wait");
});

test.serial("an agent without a collector lists that as a problem", async (t) => {
  const { sink, failures } = await open(t, {});
  t.is(sink, undefined);
  t.regex(failures.describe(), /^tasks' output: the agent has no collector \(set OTEL_EXPORTER_OTLP_ENDPOINT/);
});
