import test from "ava";
import { jsonLineFields } from "../../../src/telemetry/logs/json-line-fields.ts";

const [traceId, spanId] = ["ab".repeat(16), "cd".repeat(8)];
const fieldsOf = (object) => jsonLineFields(JSON.stringify(object));

test("a trace is read under the keys of the common libraries", (t) => {
  for (const [trace, span] of [
    ["trace_id", "span_id"],
    ["traceId", "spanId"],
    ["trace.id", "span.id"],
    ["otelTraceID", "otelSpanID"],
    ["@tr", "@sp"],
  ]) {
    t.deepEqual(fieldsOf({ [trace]: traceId.toUpperCase(), [span]: spanId }), { spanContext: { traceId, spanId, traceFlags: 0 } }, trace);
  }
  t.deepEqual(fieldsOf({ trace_id: traceId, span_id: "7", trace_flags: "01" }), { spanContext: { traceId, spanId: "", traceFlags: 1 } });
});

test("a level keeps its text, and gets a number if it is known", (t) => {
  for (const [line, severityText, severityNumber] of [
    [{ level: "ERROR" }, "ERROR", 17],
    [{ level: 40 }, "warn", 13],
    [{ level: 200, level_name: "INFO" }, "INFO", 9],
    [{ levelname: "CRITICAL" }, "CRITICAL", 21],
    [{ "log.level": "debug" }, "debug", 5],
    [{ severity: "Warning" }, "Warning", 13],
  ]) {
    t.deepEqual(fieldsOf(line), { severityText, severityNumber });
  }
  t.deepEqual(fieldsOf({ level: "constructor" }), { severityText: "constructor" });
});

test("other lines and invalid values give no fields", (t) => {
  for (const line of ["level=error", '{"level":"error"', '{"level":"error"} {"a":1}', 'a {"level":"error"}', '[{"level":"error"}]']) {
    t.deepEqual(jsonLineFields(line), {}, line);
  }
  for (const value of [null, 7, {}, "", "0".repeat(32), "x".repeat(33)]) t.deepEqual(fieldsOf({ trace_id: value, level: value }), {});
  t.deepEqual(fieldsOf({ span_id: spanId, user: { level: "error", trace_id: traceId } }), {});
});
