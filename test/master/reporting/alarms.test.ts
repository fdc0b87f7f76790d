import test from "ava";
import { ManualClock } from "../../support/time/manual-clock.ts";
import { MasterReport } from "../../../src/master/reporting/master-report.ts";
import { TelemetryRecorder } from "../../../src/telemetry/recorder.ts";

test("an alarm is logged once while its cause persists, and again if it recurs later", (t) => {
  const clock = new ManualClock(1_000_000);
  const { log, lines } = new TelemetryRecorder();
  const report = new MasterReport({ clock, options: { name: "m0" } } as never);
  const logged = (): number => lines.filter(({ message }) => message === "agents are away").length;
  for (let minutes = 0; minutes < 60; minutes += 5) {
    report.alarm("agents-away", "agents are away", log);
    clock.advance(5 * 60_000);
  }
  t.is(logged(), 1);
  clock.advance(24 * 3_600_000);
  report.alarm("agents-away", "agents are away", log);
  t.is(logged(), 2);
});
