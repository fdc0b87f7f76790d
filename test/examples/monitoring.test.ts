/** The example files for Prometheus and Grafana are valid, and match the metrics that masters and agents export. */
import { type ChildProcess, execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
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
import { eventually } from "../support/time/eventually.ts";
import { missingUnless } from "../support/prerequisites.ts";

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

/** Debian's Prometheus, which scripts/test installs. */
class Prometheus {
  static readonly programs = [join(root, ".tools/usr/bin"), "/usr/bin"].find((folder) => existsSync(join(folder, "promtool"))) ?? "";
  static readonly missing = missingUnless(Prometheus.programs !== "", "Prometheus");
  static readonly server = join(Prometheus.programs, "prometheus");
  static readonly tool = join(Prometheus.programs, "promtool");
}

function metrics(): Metrics {
  const all = new Metrics(Object.values(declarations));
  observeRuntime(all.instruments);
  all.instruments.leaderStatus.observe((report) => report(1));
  all.instruments.launches.add(7);
  return all;
}

test("the rules and the dashboard refer only to metrics that exist", (t) => {
  const known = new Set([...Object.values(declarations).map(prometheusName), ...rules.map(({ record }) => record)]);
  for (const file of ["rules.yml", "grafana-dashboard.json"]) {
    const named = read(file).match(/\b((job:)?mesarch|process|nodejs|v8js)_\w+(:\w+)?(?=[{[ )\\,"]|$)/gm)!;
    const unknown = named.filter((name) => !known.has(name) && !known.has(name.replace(/_(bucket|sum|count)$/, "")));
    t.deepEqual(
      unknown.filter((name) => name !== "v8js_heap_space_name"),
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
  await run(Prometheus.tool, ["check", "config", "prometheus.yml"], { cwd: folder });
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
  const directory = mkdtempSync(join(tmpdir(), "mesarch-prometheus-"));
  const configuration = read("prometheus.yml")
    .replace(/targets: .*/s, `targets: ["127.0.0.1:${page}"]`)
    .replaceAll("10s", "1s")
    .replace("rules.yml", join(folder, "rules.yml"));
  writeFileSync(join(directory, "prometheus.yml"), configuration);
  let port = 0;
  let [isStopping, child]: [boolean, ChildProcess | undefined] = [false, undefined];
  const exited = (async () => {
    // Prometheus exits if another process takes the free port first, so retry with a new one.
    for (;;) {
      [port] = (await freePorts(1)) as [number];
      if (isStopping) return;
      const args = [`--config.file=${directory}/prometheus.yml`, `--storage.tsdb.path=${directory}/data`, `--web.listen-address=127.0.0.1:${port}`];
      child = spawn(Prometheus.server, args, { stdio: "ignore" });
      await once(child, "exit");
    }
  })();
  t.teardown(async () => {
    isStopping = true;
    child?.kill();
    await exited;
    rmSync(directory, { recursive: true });
  });
  const getApi = async <T>(path: string): Promise<T | undefined> => {
    const response = await fetch(`http://127.0.0.1:${port}/api/v1/${path}`).catch(() => undefined);
    return response?.ok ? ((await response.json()) as { data: T }).data : undefined;
  };
  const value = async (query: string): Promise<string | undefined> =>
    (await getApi<{ result: { value: [number, string] }[] }>(`query?query=${encodeURIComponent(query)}`))?.result[0]?.value[1];
  await eventually("a scrape", async () => (await value('mesarch_launches_total{job="mesarch"}')) === "7");
  t.is(await value('up{job="mesarch"}'), "1");
  const evaluated = await eventually("all rules", async () => {
    const groups = (await getApi<{ groups: { rules: { name: string; health: string; lastError?: string }[] }[] }>("rules"))?.groups ?? [];
    const found = groups.flatMap((group) => group.rules);
    return found.length > 0 && found.every(({ health }) => health !== "unknown") && found;
  });
  t.deepEqual(
    evaluated.filter(({ health }) => health !== "ok"),
    [],
  );
});
