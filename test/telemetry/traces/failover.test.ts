import test from "ava";
import { TelemetryRecorder } from "../../../src/telemetry/recorder.ts";
import { recordFailover } from "../../../src/telemetry/traces/failover.ts";

function outagesOf({ startedAt = Date.now(), ...more }) {
  const telemetry = new TelemetryRecorder();
  const phases = { elected: startedAt + 6_000, loaded: startedAt + 7_000 };
  recordFailover(telemetry, { id: "0-1", epoch: "0-1", master: "m1", startedAt, phases, ...more });
  return telemetry.measurements.filter(({ name }) => name === "mesarch.outage.duration").map(({ attributes, value }) => [attributes.kind, value]);
}

test("each outage has one kind, and a cluster's first election is no outage", (t) => {
  t.deepEqual(outagesOf({ cause: "expiry" }), [["failover", 7]]);
  t.deepEqual(outagesOf({ cause: "handover" }), [["handover", 7]]);
  t.deepEqual(outagesOf({ cause: "crash", drill: "d1" }), [["drill", 7]]);
  t.deepEqual(outagesOf({ cause: "expiry", startedAt: 1_000 }), [["cold_start", 7]]);
  t.deepEqual(outagesOf({ cause: "bootstrap" }), []);
});
