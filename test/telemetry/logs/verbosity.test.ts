import test from "ava";
import { ManualClock } from "../../support/time/manual-clock.ts";
import { TelemetryRecorder } from "../../../src/telemetry/recorder.ts";
import { Verbosity } from "../../../src/telemetry/logs/verbosity.ts";

test("a raised logging level reverts after the requested duration", (t) => {
  const { log } = new TelemetryRecorder();
  log.level = "warn";
  const clock = new ManualClock();
  const verbosity = new Verbosity(log, clock);
  verbosity.set(2, 1_000);
  t.deepEqual([verbosity.level, log.level], [2, "debug"]);
  clock.advance(500);
  verbosity.set(1, 1_000);
  clock.advance(600);
  t.deepEqual([verbosity.level, log.level], [1, "debug"]);
  clock.advance(400);
  t.deepEqual([verbosity.level, log.level], [0, "warn"]);
});
