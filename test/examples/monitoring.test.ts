/** The example files for Prometheus and Grafana are valid, and match the metrics that masters and agents export. */
import { execFile } from "node:child_process";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import test from "ava";
import { parse } from "yaml";
import { anchorsIn } from "../../scripts/check/pages.ts";
import { freePorts } from "../../src/cli/dev/free-ports.ts";
import { declarations } from "../../src/telemetry/metrics/instruments.ts";
import { Metrics } from "../../src/telemetry/metrics/metrics.ts";
import { prometheusName, prometheusPage } from "../../src/telemetry/metrics/prometheus.ts";
import { serveMetrics } from "../../src/telemetry/metrics/prometheus-server.ts";
import { LogRecorder } from "../../src/telemetry/recorder.ts";
import { observeRuntime } from "../../src/telemetry/metrics/runtime.ts";
import { Prometheus } from "../support/monitoring/prometheus.ts";

const root = join(import.meta.dirname, "../..");
const folder = join(root, "examples/monitoring");
const read = (file: string): string => readFileSync(join(folder, file), "utf8");
const run = promisify(execFile);

interface Rule {
  readonly record?: string;
  readonly alert?: string;
  readonly annotations?: { readonly runbook_url: string };
}

const rules = (parse(read("rules.yml")) as { groups: { rules: Rule[] }[] }).groups.flatMap((group) => group.rules);

function metrics(): Metrics {
  const all = new Metrics(Object.values(declarations));
  observeRuntime(all.instruments);
  all.instruments.leaderStatus.observe((report) => report(1));
  all.instruments.leaderAvailable.observe((report) => report(1));
  all.instruments.launches.add(7);
  return all;
}

test("the rules and the dashboard refer only to metrics that exist", (t) => {
  const known = new Set([...Object.values(declarations).map(prometheusName), ...rules.map(({ record }) => record)]);
  for (const file of ["rules.yml", "grafana-dashboard.json"]) {
    const named = read(file).match(/\b((job:|instance:|subject:)?mesarch|process|nodejs|v8js)_\w+(:\w+)?(?=[{[ )\\,"]|$)/gm)!;
    const unknown = named.filter((name) => !known.has(name) && !known.has(name.replace(/_(bucket|sum|count)$/, "")));
    t.deepEqual(
      unknown.filter((name) => !["v8js_heap_space_name", "mesarch_name"].includes(name)),
      [],
      file,
    );
    t.true(named.length > 10);
  }
});

test("each alert links to a section of the manual", (t) => {
  const alerts = rules.filter(({ alert }) => alert !== undefined);
  t.true(alerts.length > 5);
  for (const { alert, annotations } of alerts) {
    const [page, anchor] = annotations!.runbook_url.split("#") as [string, string];
    const text = readFileSync(join(root, page), "utf8");
    t.true(anchorsIn(text).includes(anchor), `${alert}: ${anchor}`);
    t.true(text.includes(`\`${alert}\``), alert);
  }
});

test.skipIf(Prometheus.missing)("the rules are valid, and each alert fires exactly when it should", async (t) => {
  await run(Prometheus.tool, ["check", "config", "--syntax-only", "prometheus.yml"], { cwd: folder });
  const { stdout } = await run(Prometheus.tool, ["test", "rules", "rules.test.yml"], { cwd: folder });
  t.regex(stdout, /SUCCESS/);
  const tested = read("rules.test.yml");
  t.deepEqual(
    rules.flatMap(({ alert }) => (alert === undefined || tested.includes(`alertname: ${alert}`) ? [] : [alert])),
    [],
  );
});

test.skipIf(Prometheus.missing)("the metrics page passes promtool's checks", async (t) => {
  const child = run(Prometheus.tool, ["check", "metrics"]);
  child.child.stdin!.end(await prometheusPage(metrics().all, { "service.name": "mesarch-master" }));
  const { stdout, stderr } = await child;
  t.is(stdout + stderr, "");
});

test.skipIf(Prometheus.missing)("Prometheus scrapes the page and evaluates the rules", async (t) => {
  const [page] = (await freePorts(1)) as [number];
  const { all } = metrics();
  serveMetrics({ host: "127.0.0.1", port: page }, () => prometheusPage(all, {}), new LogRecorder());
  await using prometheus = await Prometheus.scrape([`127.0.0.1:${page}`]);
  await prometheus.until('mesarch_launches_total{job="mesarch"} == 7');
  t.like(await prometheus.query("job:mesarch_leader_available:max"), [{ value: 1 }]);
});
