/** The OpenTelemetry collector accepts the exports of masters and agents, and forwards them as the manual describes. */
import { execFile } from "node:child_process";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import test from "ava";
import { createLogger } from "../../src/telemetry/logs/logger.ts";
import { startTelemetry } from "../../src/telemetry/start.ts";
import { checkAlerts } from "../support/monitoring/alert-scenario.ts";
import { Prometheus } from "../support/monitoring/prometheus.ts";
import { eventually } from "../support/time/eventually.ts";
import { missingPrerequisites, OtelCollector } from "./host.ts";
import { startCollector } from "./otel-collector.ts";

class Host {
  static readonly missing = missingPrerequisites("OpenTelemetry's collector", {
    "run scripts/install/collector-from-source.sh .tools/otelcol": OtelCollector.isBuilt,
    "run scripts/install/test-tools.sh programs": Prometheus.missing === undefined,
  });
}

const example = join(import.meta.dirname, "../../examples/monitoring/collector.yaml");

/** Returns the type of each metric on a Prometheus page, by name. */
function typesIn(page: string): Map<string, string> {
  return new Map([...page.matchAll(/^# TYPE (\w+) (\w+)$/gm)].map(([, name, type]) => [name!, type!]));
}

test.serial.skipIf(Host.missing)("the collector configuration in the manual is valid", async (t) => {
  await t.notThrowsAsync(promisify(execFile)(OtelCollector.program, ["validate", `--config=${example}`]));
});

test.serial.skipIf(Host.missing)("exported metrics raise alerts for a slow failover and a lost quorum, and for no planned change", async (t) => {
  const { endpoints, target } = await startCollector(t);
  await checkAlerts(t, { endpoint: endpoints["http/protobuf"], target });
});

for (const protocol of ["grpc", "http/protobuf"] as const) {
  test.serial.skipIf(Host.missing)(`exported metrics match our Prometheus page, and logs and spans share a trace, over ${protocol}`, async (t) => {
    const collector = await startCollector(t);
    Object.assign(process.env, {
      OTEL_EXPORTER_OTLP_ENDPOINT: collector.endpoints[protocol],
      OTEL_EXPORTER_OTLP_PROTOCOL: protocol,
      OTEL_LOGS_EXPORTER: "otlp",
    });
    const log = createLogger({ service: "mesarch-master", role: "master", name: "m1", destination: { write: () => {} } });
    const telemetry = await startTelemetry({ role: "master", version: "1.2.3", name: "m1", log });
    telemetry.clusterIs("c1");
    const { instruments } = telemetry;
    instruments.launches.add(5);
    instruments.failovers.add(1, { cause: "crash" });
    instruments.failoverDuration.record(0.2, { phase: "loaded" });
    instruments.commitDuration.record(0.003, { outcome: "committed" });
    instruments.batchRows.record(3);
    instruments.leaderStatus.observe((report) => report(1));
    instruments.epoch.observe((report) => report(42));
    instruments.tasks.observe((report) => report(0, { state: "TASK_RUNNING" }));
    const span = telemetry.startSpan("mesarch.accept");
    log.warn("to be seen", { traceparent: span.traceparent });
    span.end();
    const own = await telemetry.metricsPage();
    await telemetry[Symbol.asyncDispose]();

    const forwarded = await eventually("the metrics", async () => {
      const page = await collector.metrics();
      return page.includes("mesarch_launches_total") && page;
    });
    const forwardedTypes = typesIn(forwarded);
    for (const [name, type] of typesIn(own)) t.is(forwardedTypes.get(name), type, name);
    const value = (name: string): string | undefined =>
      forwarded
        .split("\n")
        .find((line) => line.startsWith(`${name}{`) && line.includes('instance="m1"') && line.includes('job="c1/mesarch-master"'))
        ?.split(" ")
        .at(-1);
    t.deepEqual(["mesarch_launches_total", "mesarch_leader_status", "mesarch_epoch", "mesarch_tasks"].map(value), ["5", "1", "42", "0"]);
    const traceId = span.traceparent!.split("-")[1]!;
    await eventually("spans and lines", () => collector.read("traces").includes(traceId) && collector.read("logs").includes(traceId));
  });
}

test.serial.skipIf(Host.missing)("the rules and the dashboard distinguish frameworks with and without their cluster's id", async (t) => {
  const { endpoints, target } = await startCollector(t);
  Object.assign(process.env, { OTEL_EXPORTER_OTLP_ENDPOINT: endpoints["http/protobuf"], OTEL_EXPORTER_OTLP_PROTOCOL: "http/protobuf" });
  const clusters = [
    { namespace: "c1", job: "c1/mesarch-services", service: "/new" },
    { namespace: undefined, job: "mesarch-services", service: "/old" },
  ];
  for (const { namespace, service } of clusters) {
    const log = createLogger({ service: "mesarch-services", role: "services", name: "h1", destination: { write: () => {} } });
    await using telemetry = await startTelemetry({ role: "services", version: "1.2.3", name: "h1", namespace, log });
    telemetry.instruments.serviceRollout.observe((report) => report(1, { service, state: "failed" }));
  }
  await using prometheus = await Prometheus.scrape([target]);
  await prometheus.until('count(ALERTS{alertname="MesarchRolloutFailed"}) == 2');

  const labelsOf = async (query: string, label: string) => (await prometheus.query(query)).map(({ labels }) => labels[label]);
  const { templating, panels } = JSON.parse(readFileSync(join(example, "../grafana-dashboard.json"), "utf8"));
  const [, jobMetric] = /^label_values\((\w+), job\)$/.exec(templating.list.find(({ name }) => name === "job").query)!;
  const queries = panels.flatMap(({ targets = [] }) => targets.map(({ expr }) => expr));
  const rollouts = queries.find((query) => query.includes("mesarch_service_rollout"));
  for (const { job, service } of clusters) {
    t.true((await labelsOf(jobMetric!, "job")).includes(job));
    t.deepEqual(await labelsOf(rollouts.replaceAll("$job", job), "service"), [service]);
    t.deepEqual(await labelsOf(`ALERTS{job="${job}"}`, "service"), [service]);
  }
});
