/** A collector sees what `/metrics` shows, for every daemon, and daemons whose exports fail are in the list of problems. */
import { readFileSync } from "node:fs";
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { isDeepStrictEqual } from "node:util";
import test from "ava";
import { PROCESSES_FILE } from "../../src/cli/dev/dev-cluster.ts";
import { freeBasePort, freePorts } from "../../src/cli/dev/free-ports.ts";
import { declarations } from "../../src/telemetry/metrics/instruments.ts";
import { prometheusName } from "../../src/telemetry/metrics/prometheus.ts";
import { runCliInProcess } from "../support/cli-in-process.ts";
import { eventually } from "../support/time/eventually.ts";
import { IngressTools } from "../support/hosts/host-programs.ts";
import { MesarchProcess } from "../support/clusters/mesarch-process.ts";
import { JsonCollector } from "../telemetry/json-collector.ts";

const declared = Object.values(declarations).filter(({ kind }) => kind !== "histogram");
const PROMETHEUS_NAMES = new Map(declared.map((each) => [each.name, prometheusName(each)]));
/** The values of other metrics, such as memory use, differ between two readings. */
const STEADY = /^mesarch_(tasks|agents|leader|frameworks|framework_objects|service_|workloads|problems)/;

let collector, directory, dev, standby, masters, daemons;

const seriesOf = (name, labels, value) => `${name} ${JSON.stringify(Object.entries(labels).sort())}${STEADY.test(name) ? ` ${value}` : ""}`;
const cli = (...args) => runCliInProcess(masters, ...args);

async function scrape(address: string) {
  const page = await (await fetch(`http://${address}/metrics`)).text();
  return Array.from(page.matchAll(/^(\w+)(?:\{(.*)\})? (\S+)$/gm), ([, name, labels = "", value]) => ({
    name,
    labels: Object.fromEntries(Array.from(labels.matchAll(/(\w+)="([^"]*)"/g), ([, key, text]) => [key, text])),
    value: Number(value),
  }));
}

/** The series that only one side has. */
async function differences(address: string): Promise<string[]> {
  const samples = await scrape(address);
  const { labels: target } = samples.find(({ name }) => name === "target_info");
  const known = new Set(PROMETHEUS_NAMES.values());
  const shown = new Set(samples.flatMap(({ name, labels, value }) => (known.has(name) ? [seriesOf(name, labels, value)] : [])));
  const latest = collector.exports.findLast(
    ({ resource }) => resource["service.name"] === target.service_name && resource["service.instance.id"] === target.service_instance_id,
  );
  const labelsOf = (attributes) => Object.fromEntries(Object.entries(attributes).map(([key, value]) => [key.replaceAll(".", "_"), value]));
  const exported = new Set(latest?.points.map(({ name, attributes, value }) => seriesOf(PROMETHEUS_NAMES.get(name), labelsOf(attributes), value)));
  return [...shown.symmetricDifference(exported)].map((series) => `${target.service_name} ${shown.has(series) ? "shows" : "exports"} ${series}`);
}

async function becomes(t, what: string, read: () => Promise<unknown>, expected: unknown): Promise<void> {
  let last;
  await eventually(what, async () => isDeepStrictEqual((last = await read()), expected)).catch(() => {});
  t.deepEqual(last, expected, what);
}

const agree = (t, when) =>
  becomes(t, `the differences ${when}`, async () => (await Promise.all(daemons.map(({ http }) => differences(http)))).flat(), []);
const shows = async (address, name) => (await scrape(address)).some((sample) => sample.name === name && sample.value > 0);

test.before(async () => {
  if (IngressTools.missing) return;
  collector = await JsonCollector.start();
  directory = await mkdtemp(join(tmpdir(), "mesarch-metrics-"));
  const basePort = await freeBasePort(2, 1);
  masters = [0, 1].map((i) => `127.0.0.1:${basePort + i}`);
  const env = { ...collector.env, OTEL_METRIC_EXPORT_INTERVAL: "2000", TMPDIR: directory };
  dev = new MesarchProcess(["dev", `--base-port=${basePort}`, "--etcd=1", "--masters=2", "--agents=1"], env).start();
  await dev.stdout.until("the banner", () => /Ctrl-C stops everything/.test(dev.text));
  const processes = JSON.parse(readFileSync(join(/data and logs: (\S+)/.exec(dev.text)[1], PROCESSES_FILE), "utf8"));
  await eventually("the services framework", async () => (await cli("service", "list")).code === 0);
  const [port] = await freePorts(1);
  standby = new MesarchProcess(
    ["service", "serve", `--masters=${masters.join()}`, "--ip=127.0.0.1", `--api-port=${port}`, "--dns-port=0"],
    env,
  ).start();
  daemons = [...processes.filter(({ http }) => http !== undefined), { name: "standby", http: `127.0.0.1:${port}` }];
});

test.after.always(async () => {
  await standby?.end("SIGKILL");
  await dev?.end("SIGINT");
  await collector?.[Symbol.asyncDispose]();
  if (directory !== undefined) await rm(directory, { recursive: true, force: true });
});

const daemon = (name) => daemons.find((each) => each.name === name);

test.serial.skipIf(IngressTools.missing)("every daemon exports what its /metrics shows, after a handover, a takeover and a removal", async (t) => {
  const file = join(directory, "web.json");
  await writeFile(file, JSON.stringify({ id: "web", cmd: "exec sleep 7095", cpus: 0.05, mem: 32, routes: [{ host: "web.localhost" }] }));
  const applied = await cli("service", "apply", file);
  t.is(applied.code, 0, applied.err);
  const hasRoute = async () => (await scrape(daemon("ingress").http)).some(({ labels }) => labels.service === "/web");
  await eventually("the series of the route", hasRoute);
  await agree(t, "at first");

  t.is((await cli("leader", "step-down")).code, 0);
  await agree(t, "after the handover");

  const active = daemon("services");
  process.kill(active.pid, "SIGSTOP");
  try {
    await eventually("the takeover", () => shows(daemon("standby").http, "mesarch_service_instances_desired"));
  } finally {
    process.kill(active.pid, "SIGCONT");
  }
  await eventually("the end of the earlier term", async () => !(await shows(active.http, "mesarch_service_instances_desired")));
  await agree(t, "after the takeover");

  await eventually("the removal", async () => (await cli("service", "remove", "--yes", "web")).code === 0);
  await eventually("the end of the route's series", async () => !(await hasRoute()));
  await agree(t, "after the removal");
});

test.serial.skipIf(IngressTools.missing)("every daemon keeps its released identity, and its first export has all its counters", async (t) => {
  const { clusterId } = JSON.parse((await cli("status", "-o", "json")).out).status;
  t.deepEqual([...new Set(collector.exports.map(({ resource }) => `${resource["service.namespace"] ?? ""}/${resource["service.name"]}`))].sort(), [
    "/mesarch-cron",
    "/mesarch-ingress",
    "/mesarch-services",
    `${clusterId}/mesarch-agent`,
    `${clusterId}/mesarch-master`,
  ]);
  const counters = new Set(declared.filter(({ kind }) => kind === "counter").map(({ name }) => name));
  const countersIn = ({ points }) => points.filter(({ name }) => counters.has(name)).map(({ name, attributes }) => [name, attributes]);
  for (const exports of Map.groupBy(collector.exports, ({ resource }) => resource["service.instance.id"]).values()) {
    t.deepEqual(countersIn(exports[0]), countersIn(exports.at(-1)));
  }
});

test.serial.skipIf(IngressTools.missing)(
  "daemons whose exports fail are in the list of problems until the collector accepts them again",
  async (t) => {
    const listed = async () => JSON.parse((await cli("status", "-o", "json")).out).problems.filter(({ kind }) => kind === "telemetry");
    const subjects = async () => (await listed()).map(({ subject }) => subject).sort();
    collector.status = 401;
    await becomes(t, "the problems", subjects, ["agents", "cron", "ingresses", "masters", "services"]);
    await eventually("both masters", async () => (await listed()).some(({ cause }) => /master m\d \(1 more .*refuses our credentials/.test(cause)));
    t.true(await shows(daemon("cron").http, "mesarch_problems"));
    collector.status = 200;
    await becomes(t, "the end of the problems", subjects, []);
  },
);
