/** A request is one trace at the real collector, from the ingress to a server with OpenTelemetry's HTTP instrumentation. */
import { cpSync, existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import test from "ava";
import { parse, stringify } from "yaml";
import { isOn, ThreeHosts } from "../support/clusters/three-hosts/cluster.ts";
import { missingProgram } from "../support/hosts/host-programs.ts";
import { Isolation } from "../support/hosts/isolated-hosts.ts";
import { JournaledDisk } from "../support/hosts/journaled-disk.ts";
import { runDrill } from "../support/hosts/run-drill.ts";
import { eventually } from "../support/time/eventually.ts";
import { gaps } from "../telemetry/gaps.ts";
import { missingPrerequisites, OtelCollector } from "./host.ts";

const root = join(import.meta.dirname, "../..");
const packages = join(root, ".tools/otel-node");
const Host = {
  missing:
    Isolation.missing ??
    JournaledDisk.missing ??
    missingProgram("haproxy") ??
    missingPrerequisites("OpenTelemetry's collector and HTTP instrumentation", {
      "run scripts/install/collector-from-source.sh .tools/otelcol": OtelCollector.isBuilt,
      "run scripts/interop requests": existsSync(join(packages, ".complete")),
    }),
};
/** Long timeouts keep a busy machine from causing elections. */
const CONFIGS = {
  master: "warm-up: false\npeer-heartbeat: 200ms\npeer-silence: 3s\nlease-ttl: 12s\n",
  etcd: "heartbeat-interval: 200\nelection-timeout: 2000\n",
};
const PORT = 4318;
/** It gets the collector's address from its agent. */
const SERVER = `
  const { NodeSDK } = require("/var/otel/node_modules/@opentelemetry/sdk-node");
  const { HttpInstrumentation } = require("/var/otel/node_modules/@opentelemetry/instrumentation-http");
  new NodeSDK({ serviceName: "web", instrumentations: [new HttpInstrumentation()] }).start();
  require("http").createServer((_, response) => response.end("ok")).listen(process.env.PORT0);`;

test.serial.skipIf(Host.missing)("during a host's power cut, a retried request is one trace, and every child has its parent", async (t) => {
  t.timeout(900_000);
  // Only a host with its own disk gets a new boot id, by which the drill knows that tasks ended with it.
  const cluster = await ThreeHosts.start(CONFIGS, { hasIngresses: true, hostOptions: { diskMebibytes: 2_048 } });
  const { outside, hosts } = cluster;
  const [entrance, , victim] = hosts;
  const collector = outside.load(import.meta.resolve("./remote-collector.ts"));
  t.teardown(() => collector.stop().finally(() => cluster[Symbol.asyncDispose]()));
  await collector.start(outside.address, PORT);

  const [, recipe] = /```yaml\n(trace-requests:[^`]*)```/.exec(readFileSync(join(root, "docs/monitor/traces.md"), "utf8"));
  const settings = stringify({ ...parse(recipe), "trace-clients": [outside.address] });
  for (const host of hosts) {
    cpSync(packages, join(host.disk, "var/otel"), { recursive: true });
    await host.sh(`chmod -R a+rX /var/otel
      printf 'OTEL_EXPORTER_OTLP_ENDPOINT=http://${outside.address}:${PORT}\\nOTEL_METRICS_EXPORTER=none\\n' >> /etc/mesarch/environment
      echo '${settings}' >> /etc/mesarch/ingress.yaml
      sync --file-system /var/otel
      mesarch host restart agent ingress`);
  }
  await cluster.untilComplete();
  const instances = await cluster.deploy("web", {
    args: ["/run/bin/node", "-e", SERVER],
    mem: 256,
    env: { OTEL_METRICS_EXPORTER: "none", OTEL_LOGS_EXPORTER: "none", OTEL_BSP_SCHEDULE_DELAY: "200" },
    constraints: [["hostname", "UNIQUE"]],
    routes: [{ host: "shop.test" }],
  });
  const lost = instances.find((each) => isOn(victim, each));
  outside.write("/root/admin.pem", readFileSync(join(entrance.disk, "root/.config/mesarch/identity.pem")));
  await outside.sh(`chmod 600 admin.pem; echo ${entrance.address} shop.test >> /etc/hosts`);

  const retried = async () => (await collector.spans()).filter(({ attributes }) => attributes["mesarch.ingress.failed_instance"] === lost);
  const connection = `--masters ${cluster.addresses.join()} --identity admin.pem --timeout 1min`;
  const flags = "--canaries 1 --hold 1s --objective 2min --url http://shop.test/secret?secret --recovery-timeout 3min --request-timeout 10s";
  const { code, out, err } = await runDrill(outside, `mesarch drill run ${connection} ${flags}`, {
    async fault() {
      await victim.cutPower();
      await eventually("the span of a retried request", async () => (await retried()).length > 0);
    },
    repair: () => cluster.powerOn(victim),
  });
  t.log(out);
  t.is(code, 0, err);
  t.regex(out, /: 0 of \d+ requests failed/);
  t.notRegex(out, /trace-clients/);
  const [, slowest] = /traces: slowest ([0-9a-f]{32})$/m.exec(out);

  // The last spans are still on their way.
  const requestTraces = async () => {
    const spans = (await collector.spans()).filter(({ service }) => service === "web" || service === "mesarch-ingress");
    return Map.groupBy(spans, ({ traceId }) => traceId);
  };
  const flaws = async () => [...(await requestTraces()).values()].flatMap((spans) => gaps(spans, undefined));
  await eventually("complete traces", async () => (await flaws()).length === 0, 40_000).catch(() => {});
  t.deepEqual(await flaws(), []);

  const traces = await requestTraces();
  t.true(traces.get(slowest).some(({ service }) => service === "mesarch-ingress"));
  for (const { traceId, spanId, name, kind, attributes, startTimeUnixNano: start, endTimeUnixNano: end } of await retried()) {
    t.log(attributes, `${(end - start) / 1e6} ms`);
    t.deepEqual([name, kind], ["mesarch.ingress GET shop.test/", 2]);
    t.like(attributes, { "mesarch.service.id": "/web", "http.route": "/", "http.response.status_code": "200" });
    t.true(Number(attributes["mesarch.ingress.retries"]) > 0);
    t.notRegex(JSON.stringify(attributes), /secret/);
    const instance = attributes["mesarch.ingress.instance"];
    t.true(instances.includes(instance) && instance !== lost);
    // The lost instance may have exported a span just before the cut.
    const children = traces.get(traceId).filter(({ parentSpanId }) => parentSpanId === spanId);
    t.true(children.some((child) => child.service === "web" && Number(start) < Number(child.startTimeUnixNano)));
  }
});
