import { emptyResource } from "@opentelemetry/resources";
import { AggregationTemporality } from "@opentelemetry/sdk-metrics";
import test from "ava";
import { daemonMetrics, masterMetrics } from "../../../src/telemetry/metrics/instruments.ts";
import { exportMetrics } from "../../../src/telemetry/metrics/metering.ts";
import { Metrics } from "../../../src/telemetry/metrics/metrics.ts";
import { eventually } from "../../support/time/eventually.ts";

/** A master's metrics, with an interval that never ends during a test. */
function start(t, { temporality = AggregationTemporality.CUMULATIVE, ...options } = {}) {
  const { all, instruments } = new Metrics([...Object.values(masterMetrics), daemonMetrics.processUptime]);
  const exports = [];
  const exporter = {
    export({ scopeMetrics }, done) {
      exports.push(scopeMetrics.flatMap(({ metrics }) => metrics));
      done({ code: 0 });
    },
    selectAggregationTemporality: () => temporality,
    forceFlush: async () => {},
    shutdown: async () => {},
  };
  const provider = exportMetrics(all, {
    resource: emptyResource(),
    scope: { name: "test" },
    exporters: [exporter],
    interval: { exportIntervalMillis: 3_600_000, exportTimeoutMillis: 60_000 },
    identified: Promise.resolve(),
    connectionState: () => "accepted",
    ...options,
  });
  t.teardown(() => provider.shutdown());
  const latest = (name) => exports.at(-1)?.find(({ descriptor }) => descriptor.name === name)?.dataPoints[0].value;
  return { instruments, provider, exports, latest };
}

test("the first export follows the cluster's id, and has counters and histograms at zero", async (t) => {
  const { promise: identified, resolve } = Promise.withResolvers();
  const { provider, exports, latest } = start(t, { identified });
  await provider.forceFlush();
  t.deepEqual(exports, []);
  resolve();
  await eventually("an export", () => exports[0]);
  t.is(latest("mesarch.failover.total"), 0);
  t.like(latest("mesarch.failover.duration"), { count: 0, sum: 0, min: undefined });
});

test("a master exports a change of leader without waiting for the interval", async (t) => {
  const { instruments, exports, latest } = start(t);
  let status = 0;
  instruments.leaderStatus.observe((report) => report(status));
  await eventually("the standby", () => latest("mesarch.leader.status") === 0);
  status = 1;
  await eventually("the leader", () => latest("mesarch.leader.status") === 1);
  t.is(exports.length, 2);
});

test("an idle master exports only its uptime between the intervals", async (t) => {
  const { instruments, exports } = start(t);
  instruments.processUptime.observe((report) => report(exports.length));
  t.like(await eventually("a heartbeat", () => exports[1]), [{ descriptor: { name: "process.uptime" }, dataPoints: [{ value: 1 }] }, undefined]);
});

test("a problem waits for the interval, unless it is about a host", async (t) => {
  const { instruments, provider, exports } = start(t);
  instruments.problems.observe((report) => ["master", "host"].forEach((kind) => report(1, { kind, subject: "h1", severity: "warning" })));
  const kindsIn = (metrics) =>
    metrics.find(({ descriptor }) => descriptor.name === "mesarch.problems").dataPoints.map(({ attributes }) => attributes.kind);
  t.deepEqual(kindsIn(await eventually("an early export", () => exports[0])), ["host"]);
  await provider.forceFlush();
  t.deepEqual(kindsIn(exports.at(-1)), ["master", "host"]);
});

test("a master repeats an export after a failed connection without waiting for the interval", async (t) => {
  const { exports } = start(t, { connectionState: () => "disconnected" });
  t.truthy(await eventually("a second export", () => exports[1]));
});

test("after a refusal, a master sends only its uptime, and repeats the export when that is accepted", async (t) => {
  const states = ["accepted", "refused", "accepted"];
  const { instruments, exports } = start(t, { connectionState: () => states.shift() ?? "accepted" });
  instruments.processUptime.observe((report) => report(1));
  await eventually("three exports", () => exports[2]);
  t.deepEqual(
    exports.map((metrics) => (metrics.length === 1 ? "uptime" : "all")),
    ["all", "uptime", "all"],
  );
});

for (const [name, expected] of [
  ["CUMULATIVE", { count: 3, sum: 14, min: 2, max: 8 }],
  ["DELTA", { count: 1, sum: 4, min: 4, max: 4 }],
]) {
  test(`a histogram is exported with the temporality ${name}`, async (t) => {
    const { instruments, provider, exports, latest } = start(t, { temporality: AggregationTemporality[name] });
    for (const rows of [2, 8]) instruments.batchRows.record(rows);
    await eventually("an export", () => exports[0]);
    instruments.batchRows.record(4);
    await provider.forceFlush();
    t.like(latest("mesarch.registry.batch.rows"), expected);
  });
}
