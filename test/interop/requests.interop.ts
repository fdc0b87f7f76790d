/**
 * Every failed request can be found by its id, and a flood of them is bounded. A traced request is one trace at the real collector, through
 * ingresses and servers with OpenTelemetry's HTTP instrumentation:
 *
 *     drill ──> ingress ──> web, on every host
 *                      └──> cart, on the surviving hosts ──> ingress ──> stock, only on the host that loses power
 */
import { execFile } from "node:child_process";
import { cpSync, existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { promisify } from "node:util";
import test from "ava";
import { parse, stringify } from "yaml";
import { Haproxy } from "../../src/ingress/haproxy/process.ts";
import { FAILING_SERVER, startFailingServices } from "../support/clusters/failing-services.ts";
import { tenantCluster } from "../support/clusters/tenant-cluster.ts";
import { isOn, ThreeHosts } from "../support/clusters/three-hosts/cluster.ts";
import { missingProgram } from "../support/hosts/host-programs.ts";
import { Isolation } from "../support/hosts/isolated-hosts.ts";
import { JournaledDisk } from "../support/hosts/journaled-disk.ts";
import { runDrill } from "../support/hosts/run-drill.ts";
import { Root } from "../support/prerequisites.ts";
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
const Flood = { missing: Root.missing ?? missingProgram("haproxy", "wrk") };
/** Long timeouts keep a busy machine from causing elections. */
const CONFIGS = {
  master: "warm-up: false\npeer-heartbeat: 200ms\npeer-silence: 3s\nlease-ttl: 12s\n",
  etcd: "heartbeat-interval: 200\nelection-timeout: 2000\n",
};
const PORT = 4318;
/** It gets the collector's address from its agent. With `INGRESS`, it calls `stock` for every request but its health check. */
const SERVER = `
  const { NodeSDK } = require("/var/otel/node_modules/@opentelemetry/sdk-node");
  const { HttpInstrumentation } = require("/var/otel/node_modules/@opentelemetry/instrumentation-http");
  new NodeSDK({ serviceName: process.env.MARATHON_APP_ID.slice(1), instrumentations: [new HttpInstrumentation()] }).start();
  const http = require("http");
  http.createServer(({ url }, response) => {
    if (process.env.INGRESS === undefined || url === "/") return response.end("ok");
    const respond = (status) => response.writeHead(status).end();
    const call = http.get({ host: process.env.INGRESS, headers: { host: "stock.test" }, agent: false });
    call.on("response", (answer) => respond(answer.resume().statusCode === 200 ? 200 : 500)).on("error", () => respond(500));
  }).listen(process.env.PORT0);`;
const TIERS = new Set(["mesarch-ingress", "web", "cart", "stock"]);
const ERROR = 2;
const TIMEOUT_SECONDS = 10;
const CLIENT_PERIOD_MS = 2_000;
const FLOOD_RATE = 5_000;
const FLOOD_SECONDS = 15;
const FLOOD_ROUNDS = 6;

/** Indents each span below its parent. */
function treeOf(spans, parentId = "", indent = "") {
  const children = spans.filter(({ parentSpanId = "" }) => parentSpanId === parentId);
  return children.flatMap(({ name, service, spanId, status, startTimeUnixNano: start, endTimeUnixNano: end }) => [
    `${indent}${name} (${service}) ${Math.round((end - start) / 1e6)} ms ${status?.message ?? ""}`,
    ...treeOf(spans, spanId, `${indent}  `),
  ]);
}

test.serial.skipIf(Host.missing)("during a host's power cut, each request is one trace, and a failed one names that host", async (t) => {
  t.timeout(900_000);
  // Only a host with its own disk gets a new boot id, by which the drill knows that tasks ended with it.
  const cluster = await ThreeHosts.start(CONFIGS, { hasIngresses: true, hostOptions: { diskMebibytes: 2_048 } });
  const { outside, hosts } = cluster;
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
      mesarch host restart master agent services ingress`);
  }
  await cluster.untilComplete();
  const server = {
    args: ["/run/bin/node", "-e", SERVER],
    mem: 256,
    env: { OTEL_METRICS_EXPORTER: "none", OTEL_LOGS_EXPORTER: "none", OTEL_BSP_SCHEDULE_DELAY: "200" },
  };
  const instances = await cluster.deploy("web", { ...server, constraints: [["hostname", "UNIQUE"]], routes: [{ host: "shop.test" }] });
  const [stock] = await cluster.deploy("stock", { ...server, instances: 1, routes: [{ host: "stock.test" }] });
  const victim = hosts.find((host) => isOn(host, stock));
  const [entrance] = cluster.without(victim);
  await cluster.deploy("cart", {
    ...server,
    instances: 2,
    env: { ...server.env, INGRESS: entrance.address },
    constraints: [
      ["hostname", "UNIQUE"],
      ["hostname", "UNLIKE", victim.name],
    ],
    routes: [{ host: "shop.test", path: "/cart" }],
  });
  await cluster.moveFramework("services", victim);
  await cluster.moveLeader(victim);
  const lost = instances.find((each) => isOn(victim, each));
  outside.write("/root/admin.pem", readFileSync(join(hosts[0].disk, "root/.config/mesarch/identity.pem")));
  await outside.sh(`chmod 600 admin.pem; echo ${entrance.address} shop.test >> /etc/hosts`);

  const spansNamed = async (wanted) => (await collector.spans()).filter(({ name }) => name === wanted);
  const retried = async () => (await collector.spans()).filter(({ attributes }) => attributes["mesarch.ingress.failed_instance"] === lost);
  const connection = `--masters ${cluster.addresses.join()} --identity admin.pem --timeout 1min`;
  const urls = "--url http://shop.test/secret?secret --url http://shop.test/cart";
  // The requests for the cart fail until its instance has been replaced, which this test needs for its traces.
  const flags = `--canaries 1 --hold 1s --objective 2min ${urls} --max-failed 100% --recovery-timeout 3min --request-timeout ${TIMEOUT_SECONDS}s`;
  let cutAt;
  const { code, out, err } = await runDrill(outside, `mesarch drill run ${connection} ${flags}`, {
    async fault() {
      await victim.cutPower();
      cutAt = Date.now();
      await eventually("the span of a retried request", async () => (await retried()).length > 0);
      await eventually("the replacement of stock", async () => (await spansNamed("mesarch.host.replacement")).length > 0, 180_000);
    },
    repair: () => cluster.powerOn(victim),
  });
  t.log(out);
  t.is(code, 0, err);
  t.regex(out, /secret.*: 0 of \d+ requests failed/);
  t.regex(out, /first failed [0-9a-f]{32}/);
  t.regex(out, /failed requests: [0-9a-f-]{36}/);
  const reportedIds = out.match(/(?<=(?:first failed|slowest) )[0-9a-f]{32}/g);

  // The last spans are still on their way.
  const requestTraces = async () => {
    const spans = (await collector.spans()).filter(({ service }) => TIERS.has(service));
    return Map.groupBy(spans, ({ traceId }) => traceId);
  };
  const flaws = async () => [...(await requestTraces()).values()].flatMap((spans) => gaps(spans, undefined));
  await eventually("complete traces", async () => (await flaws()).length === 0, 40_000).catch(() => {});
  t.deepEqual(await flaws(), []);

  const traces = await requestTraces();
  t.is(reportedIds.length, 3);
  for (const id of reportedIds) t.true(traces.get(id).some(({ service }) => service === "mesarch-ingress"));

  // The drill also counts a request that it has given up, although a response may follow.
  const hasFailed = ({ status, startTimeUnixNano: start, endTimeUnixNano: end }) => status?.code === ERROR || (end - start) / 1e9 >= TIMEOUT_SECONDS;
  const failed = [...traces.values()].filter((spans) => spans.some((span) => !span.parentSpanId && hasFailed(span)));
  const blamesVictim = ({ attributes, status }) =>
    (status?.code === ERROR && attributes["mesarch.host.name"] === victim.name) ||
    attributes["mesarch.ingress.failed_host"] === victim.name ||
    attributes["mesarch.ingress.lost_hosts"]?.values.some(({ stringValue }) => stringValue === victim.name);
  const explained = failed.filter((spans) => spans.some(blamesVictim));
  const failedInDrill = Number(/cart.*: (\d+) of \d+ requests failed/.exec(out)[1]);
  t.log(`${explained.length} of ${failed.length} traces of failed requests name ${victim.name}`);
  t.true(failedInDrill > 0 && explained.length >= 0.95 * Math.max(failed.length, failedInDrill));

  // A framework that takes over may repeat the span.
  const losses = (await spansNamed("mesarch.host.loss")).filter(({ attributes }) => attributes["mesarch.host.name"] === victim.name);
  t.is(new Set(losses.map(({ traceId }) => traceId)).size, 1);
  const [loss] = losses;
  const linked = failed.filter((spans) => spans.some(({ links = [] }) => links.some(({ spanId }) => spanId === loss.spanId)));
  t.log(`${linked.length} link to the loss, whose start differs from the power cut by ${Math.round(loss.startTimeUnixNano / 1e6 - cutAt)} ms`);
  t.true(linked.length > 0);
  const ofLoss = (await collector.spans()).filter(({ traceId }) => traceId === loss.traceId);
  const replacement = ofLoss.find(({ attributes }) => attributes["mesarch.service.id"] === "/stock");
  t.like(replacement, { name: "mesarch.host.replacement", parentSpanId: loss.spanId });
  t.true(ofLoss.some(({ name }) => name === "mesarch.task.start"));
  t.log([...treeOf(linked[0]), "", ...treeOf(linked.at(-1)), "", ...treeOf(ofLoss)].join("\n"));

  for (const { traceId, spanId, name, kind, attributes, startTimeUnixNano: start } of await retried()) {
    t.deepEqual([name, kind], ["mesarch.ingress GET shop.test/", 2]);
    t.like(attributes, { "mesarch.service.id": "/web", "http.route": "/", "http.response.status_code": "200" });
    t.is(attributes["mesarch.ingress.failed_host"], victim.name);
    t.true(Number(attributes["mesarch.ingress.retries"]) > 0);
    t.notRegex(JSON.stringify(attributes), /secret/);
    const instance = attributes["mesarch.ingress.instance"];
    t.true(instances.includes(instance) && instance !== lost);
    // The lost instance may have exported a span just before the cut.
    const children = traces.get(traceId).filter(({ parentSpanId }) => parentSpanId === spanId);
    t.true(children.some((child) => child.service === "web" && Number(start) < Number(child.startTimeUnixNano)));
  }
});

test.serial.skipIf(Host.missing)("with a sampling of 1 %, every failure of a power cut is found by its id, and at the collector", async (t) => {
  t.timeout(900_000);
  const cluster = await ThreeHosts.start(CONFIGS, { hasIngresses: true });
  const { outside, hosts } = cluster;
  const collector = outside.load(import.meta.resolve("./remote-collector.ts"));
  t.teardown(() => collector.stop().finally(() => cluster[Symbol.asyncDispose]()));
  await collector.start(outside.address, PORT);
  for (const host of hosts) {
    await host.sh(`printf 'OTEL_EXPORTER_OTLP_ENDPOINT=http://${outside.address}:${PORT}\\nOTEL_METRICS_EXPORTER=none\\n' >> /etc/mesarch/environment
      printf 'OTEL_TRACES_SAMPLER=parentbased_traceidratio\\nOTEL_TRACES_SAMPLER_ARG=0.01\\n' >> /etc/mesarch/environment
      echo 'trace-requests: 0.01' >> /etc/mesarch/ingress.yaml
      mesarch host restart ingress`);
  }
  const args = ["/run/bin/node", "-e", FAILING_SERVER];
  const [stock] = await cluster.deploy("stock", { args, instances: 1, routes: [{ host: "stock.test" }] });
  const victim = hosts.find((host) => isOn(host, stock));
  const survivors = cluster.without(victim);
  await cluster.deploy("web", { args, instances: 1, constraints: [["hostname", "UNLIKE", victim.name]], routes: [{ host: "web.test" }] });
  await cluster.moveFramework("services", victim);
  outside.write("/root/admin.pem", readFileSync(join(hosts[0].disk, "root/.config/mesarch/identity.pem")));
  await outside.sh("chmod 600 admin.pem");

  const failures = [];
  async function send(ingress, name, path) {
    const format = "%{http_code} %header{x-request-id}";
    const [status, id] = (await outside.sh(`curl -so /dev/null -w '${format}' -H 'Host: ${name}.test' http://${ingress.address}${path}`))
      .trim()
      .split(" ");
    if (status !== "200") failures.push({ name, status, id });
    return status === "200";
  }
  const fromAll = async (name, path) => (await Promise.all(survivors.map((ingress) => send(ingress, name, path)))).every(Boolean);
  await eventually("the routes", async () => (await fromAll("stock", "/")) && (await fromAll("web", "/")));
  failures.length = 0;
  await victim.cutPower();
  const rounds: Promise<boolean>[] = [];
  let isReplaced = false;
  for (const deadline = Date.now() + 180_000; !isReplaced && Date.now() < deadline; await sleep(CLIENT_PERIOD_MS)) {
    rounds.push(
      fromAll("web", "/fail"),
      fromAll("stock", "/").then((works) => (isReplaced ||= works)),
    );
  }
  await Promise.all(rounds);
  t.true(isReplaced);
  t.deepEqual([...new Set(failures.map(({ name }) => name))].sort(), ["stock", "web"]);

  const connection = `--masters ${survivors.map(({ address }) => address).join()} --identity admin.pem --timeout 1min`;
  const explain = async ({ id }) => JSON.parse(await outside.sh(`mesarch trace request ${id} ${connection} -o json`));
  const explained = [];
  for (let start = 0; start < failures.length; start += 4) explained.push(...(await Promise.all(failures.slice(start, start + 4).map(explain))));
  for (const [index, { name, status, id }] of failures.entries()) {
    const { requests, silentIngresses } = explained[index];
    const [{ instance, lostHosts, output }] = requests;
    t.like(requests, [{ id, status: Number(status), service: `/${name}` }]);
    t.deepEqual(silentIngresses, [victim.address]);
    if (name === "web") t.true(output.lines.some(({ text }) => text.includes(id)));
    else t.true([instance?.host, ...lostHosts].includes(victim.name), JSON.stringify(requests));
  }
  const missingSpans = async () => {
    const failed = (await collector.spans()).filter(({ status }) => status?.code === ERROR);
    return [...new Set(failures.map(({ id }) => id)).difference(new Set(failed.map(({ attributes }) => attributes["mesarch.request.id"])))];
  };
  await eventually("the spans", async () => (await missingSpans()).length === 0, 40_000).catch(() => {});
  t.deepEqual(await missingSpans(), []);
  t.log(`all ${failures.length} failures were found`);
  t.log(await outside.sh(`mesarch service errors stock ${connection} 2>&1`));
});

test.serial.skipIf(Flood.missing)(
  `at ${FLOOD_RATE} failures a second, the ingress's memory stays level, and another owner's records remain`,
  async (t) => {
    t.timeout(600_000);
    await using secured = await tenantCluster();
    await using scene = await startFailingServices(secured);
    const { file, as } = secured;
    await Promise.all([scene.deploy("eve", "flood", 0), scene.deploy("bob", "web", 1)]);
    const pids = [scene.ingress.pid, (await new Haproxy(file("ingress")).processes()).worker];
    const mebibytes = () => pids.map((pid) => Math.round(/VmRSS:\s+(\d+)/.exec(readFileSync(`/proc/${pid}/status`, "utf8"))[1] / 1024));
    // Each connection pauses, so that a fast machine sends no more than twice the rate.
    writeFileSync(file("flood.lua"), "function delay() return 40 end");
    const flags = ["-t1", `-c${(2 * FLOOD_RATE) / 25}`, `-d${FLOOD_SECONDS}s`, "-s", file("flood.lua"), "-H", "Host: flood.test"];

    const ofBob = [await scene.request("web", "/fail")];
    const rounds = [];
    for (let round = 0; round < FLOOD_ROUNDS; round++) {
      const flooding = promisify(execFile)("wrk", [...flags, `http://127.0.0.1:${scene.port}/`]);
      ofBob.push(await sleep(FLOOD_SECONDS * 500).then(() => scene.request("web", "/fail")));
      rounds.push({ failed: Number(/3xx responses: (\d+)/.exec((await flooding).stdout)[1]), memory: mebibytes() });
    }
    t.log(rounds.map(({ failed, memory }) => `${failed / FLOOD_SECONDS} a second; daemon and HAProxy: ${memory.join(" and ")} MiB`).join("\n"));

    const errorsOf = async (owner, name) => JSON.parse((await as(owner, "service", "errors", name, "-o", "json")).out);
    t.deepEqual(
      (await errorsOf("bob", "web")).requests.map(({ id }) => id),
      ofBob.map(({ id }) => id).toReversed(),
    );
    const sent = rounds.reduce((sum, { failed }) => sum + failed, 0);
    const { thinned, requests } = await errorsOf("eve", "flood");
    t.log(`${thinned} of ${sent} failures were only counted`);
    t.true(requests.length === 100 && thinned > 0.9 * sent);
    const [middle, last] = [rounds[FLOOD_ROUNDS / 2 - 1], rounds.at(-1)].map(({ memory }) => memory[0] + memory[1]);
    t.true(last <= 1.1 * middle, `${middle} MiB grew to ${last} MiB`);
    t.true(sent >= FLOOD_RATE * FLOOD_SECONDS * FLOOD_ROUNDS, "this machine is too busy for the rate");
  },
);
