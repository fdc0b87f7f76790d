/** The tests are serial, because the exporters read the process's environment. */
import test from "ava";
import { ExportFailures } from "../../../src/telemetry/export-failures.ts";
import { openOutputSink } from "../../../src/telemetry/logs/task-output-sink.ts";
import { LogRecorder } from "../../../src/telemetry/recorder.ts";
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
  t.deepEqual(await sink.send([LINE]), { kind: "done", refused: 0 });
  t.deepEqual(collector.lines, [{ resource: LINE.resource, attributes: { "log.iostream": "stderr" }, body: "a", timeUnixNano: "1500000007" }]);
});

test.serial("only a refusal of the lines themselves skips them", async (t) => {
  await using collector = await JsonCollector.start();
  const { sink, failures } = await open(t, collector.env);
  const answer = (status, more = {}) => (Object.assign(collector, { status, ...more }), sink.send([LINE, LINE]));
  t.deepEqual(await answer(401), { kind: "later", waitMs: 5_000 });
  t.deepEqual(await answer(503), { kind: "later", waitMs: 10_000 });
  t.deepEqual(await answer(400, { body: "Client sent an HTTP request to an HTTPS server." }), { kind: "later", waitMs: 20_000 });
  t.deepEqual(await answer(413, { body: {} }), { kind: "tooLarge" });
  t.deepEqual(await answer(400), { kind: "done", refused: 2 });
  t.deepEqual(await answer(200, { body: { partialSuccess: { rejectedLogRecords: 1, errorMessage: "too old" } } }), { kind: "done", refused: 1 });
  t.regex(failures.describe(), /^tasks' output: .* has rejected 1 line of a batch \(too old\)$/);
  t.deepEqual(await answer(429, { headers: { "retry-after": "90" } }), { kind: "later", waitMs: 90_000 });
});

test.serial("an agent without a collector lists that as a problem", async (t) => {
  const { sink, failures } = await open(t, {});
  t.is(sink, undefined);
  t.regex(failures.describe(), /^tasks' output: the agent has no collector \(set OTEL_EXPORTER_OTLP_ENDPOINT/);
});
