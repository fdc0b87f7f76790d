import test from "ava";
import { observeTaskUsage } from "../../../src/agent/reporting/task-usage.ts";
import type { RunUsage } from "../../../src/core/interfaces/containers.ts";
import { TelemetryRecorder } from "../../../src/telemetry/recorder.ts";

test("task usage is reported as totals, and CPU usage from the second collection on", async (t) => {
  const telemetry = new TelemetryRecorder();
  let now = 0;
  let collections = 0;
  const use = (seconds: number): RunUsage => ({
    cpusUserTimeSecs: seconds,
    cpusSystemTimeSecs: 1,
    cpusThrottledTimeSecs: seconds / 2,
    memRssBytes: 10n,
    processes: 2,
  });
  const runs = new Map([
    ["a", use(1)],
    ["b", use(5)],
  ]);
  const end = observeTaskUsage(
    telemetry.instruments,
    async () => ((collections += 1), new Map(runs)),
    () => now,
  );
  const read = async () =>
    Object.fromEntries(
      (await telemetry.readAllGauges()).map(({ name, value, attributes }) => [
        name.replace("mesarch.agent.tasks.", "") + (attributes["kind"] ?? ""),
        value,
      ]),
    );
  t.deepEqual(await read(), { memory: 20, disk: 0, processes: 4 });
  // Run a continues, b has ended, and c is new.
  now = 10_000;
  runs.delete("b");
  runs.set("a", use(3)).set("c", { ...use(1), diskUsedBytes: 7n });
  t.deepEqual(await read(), { cpuused: 0.4, cpudenied: 0.15, memory: 20, disk: 7, processes: 4 });
  t.is(collections, 2);
  end();
  t.deepEqual(await read(), {});
});

test("no gauge is reported if the usage cannot be collected", async (t) => {
  const telemetry = new TelemetryRecorder();
  observeTaskUsage(
    telemetry.instruments,
    () => Promise.reject(new Error("no")),
    () => 0,
  );
  t.deepEqual(await telemetry.readAllGauges(), []);
});
