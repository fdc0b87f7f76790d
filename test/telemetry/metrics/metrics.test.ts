import test from "ava";
import { daemonMetrics, type Declaration, declarations, masterMetrics, taskStates } from "../../../src/telemetry/metrics/instruments.ts";
import { Metrics } from "../../../src/telemetry/metrics/metrics.ts";
import { prometheusName, prometheusPage } from "../../../src/telemetry/metrics/prometheus.ts";
import { observeRuntime } from "../../../src/telemetry/metrics/runtime.ts";
import { TaskState } from "../../../src/wire/gen/mesos/v1/mesos.ts";

async function page(metrics: Metrics): Promise<string[]> {
  return (await prometheusPage(metrics.all, {})).split("\n");
}

test("the page shows counters from 0, histograms and gauges, and omits the metrics of other kinds of process", async (t) => {
  const metrics = new Metrics(Object.values(masterMetrics));
  const { instruments } = metrics;
  instruments.launches.add(2);
  instruments.launches.add(3);
  instruments.failovers.add(1, { cause: "crash" });
  instruments.taskUpdates.add(1, { state: "TASK_RUNNING" });
  for (const seconds of [0.001, 0.0015, 9]) instruments.commitDuration.record(seconds, { outcome: "committed" });
  instruments.agents.observe((report) => report(4, { state: "confirmed" }));
  instruments.tasks.observe(() => Promise.reject(new Error("not now")));
  const end = instruments.leaderStatus.observe((report) => report(1));
  const lines = await page(metrics);
  for (const line of [
    "# HELP mesarch_launches_total Task launches committed to the registry",
    "# TYPE mesarch_launches_total counter",
    "mesarch_launches_total 5",
    'mesarch_failover_total{cause="crash"} 1',
    'mesarch_failover_total{cause="expiry"} 0',
    "# TYPE mesarch_registry_commit_duration_seconds histogram",
    'mesarch_registry_commit_duration_seconds_bucket{outcome="committed",le="0.001"} 1',
    'mesarch_registry_commit_duration_seconds_bucket{outcome="committed",le="0.002"} 2',
    'mesarch_registry_commit_duration_seconds_bucket{outcome="committed",le="5"} 2',
    'mesarch_registry_commit_duration_seconds_bucket{outcome="committed",le="+Inf"} 3',
    'mesarch_registry_commit_duration_seconds_sum{outcome="committed"} 9.0025',
    'mesarch_registry_commit_duration_seconds_count{outcome="committed"} 3',
    'mesarch_registry_commit_duration_seconds_count{outcome="passed"} 0',
    "# TYPE mesarch_agents gauge",
    'mesarch_agents{state="confirmed"} 4',
    "mesarch_leader_status 1",
  ]) {
    t.true(lines.includes(line), line);
  }
  t.false(lines.some((line) => /mesarch_(tasks|task_updates_total|standby_lag)\b/.test(line)));
  end();
  t.false((await page(metrics)).some((line) => line.startsWith("mesarch_leader_status")));
});

test("labels cannot break out of their quotes", async (t) => {
  t.regex(await prometheusPage([], { "mesarch.name": 'a"b\\c\nd' }), /^target_info\{mesarch_name="a\\"b\\\\c\\nd"\} 1$/m);
});

test("names match those that the OpenTelemetry collector generates", (t) => {
  const named = (kind: Declaration["kind"], name: string, unit: string) => prometheusName({ kind, name, unit, description: "", keys: {} });
  t.is(named("counter", "mesarch.failover.total", "{failover}"), "mesarch_failover_total");
  t.is(named("total", "process.cpu.time", "s"), "process_cpu_time_seconds_total");
  t.is(named("gauge", "nodejs.eventloop.utilization", "1"), "nodejs_eventloop_utilization_ratio");
  t.is(named("updowncounter", "process.memory.usage", "By"), "process_memory_usage_bytes");
  t.is(named("gauge", "mesarch.epoch", "{revision}"), "mesarch_epoch");
  // Translators treat every gauge of unit 1 as a ratio, so state gauges need another unit.
  const ratios = Object.values(declarations)
    .map(prometheusName)
    .filter((name) => name.endsWith("_ratio"));
  t.deepEqual(ratios, ["nodejs_eventloop_utilization_ratio"]);
});

test("a process reports its own CPU time, memory and event loop metrics", async (t) => {
  const metrics = new Metrics(Object.values(daemonMetrics));
  observeRuntime(metrics.instruments);
  const values = new Map((await page(metrics)).map((line) => [line.split(" ")[0], Number(line.split(" ")[1])]));
  t.true(values.get('process_cpu_time_seconds_total{cpu_mode="user"}')! > 0);
  t.true(values.get("process_memory_usage_bytes")! > 1e7);
  t.true(values.get('v8js_memory_heap_used_bytes{v8js_heap_space_name="old_space"}')! < values.get("mesarch_heap_limit_bytes")!);
  for (const name of ["nodejs_eventloop_delay_max_seconds", "nodejs_eventloop_utilization_ratio", "process_uptime_seconds"])
    t.true(values.get(name)! >= 0, name);
});

test("tasks are counted in every state of Mesos", (t) => {
  t.deepEqual(
    [...taskStates].sort(),
    Object.keys(TaskState)
      .filter((name) => name.startsWith("TASK_"))
      .sort(),
  );
});
