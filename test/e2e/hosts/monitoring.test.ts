/** The example's Prometheus monitors three hosts from `mesarch setup`. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import test from "ava";
import { parse } from "yaml";
import { ThreeHosts } from "../../support/clusters/three-hosts/cluster.ts";
import { Isolation } from "../../support/hosts/isolated-hosts.ts";
import { ABOUT_CLUSTER, Prometheus } from "../../support/monitoring/prometheus.ts";
import { eventually } from "../../support/time/eventually.ts";

const Host = { missing: Isolation.missing ?? Prometheus.missing };
const YEAR_SECONDS = 365 * 86_400;
const read = (path: string): string => readFileSync(join(import.meta.dirname, "../../..", path), "utf8");

let cluster, prometheus;
/** The CA's certificate and the token. */
const files = {};

test.before(async () => {
  if (Host.missing) return;
  cluster = await ThreeHosts.start({ master: "warm-up: false\npeer-heartbeat: 200ms\npeer-silence: 3s\n" });
  prometheus = cluster.outside.load(import.meta.resolve("../../support/monitoring/remote-prometheus.ts"));
});

test.after.always(async () => {
  await prometheus?.stop();
  await cluster?.[Symbol.asyncDispose]();
});

/** Pending alerts count too, so that the test need not wait until they fire. A busy machine can make any failover slow. */
async function alertsBecome(t, expected: string): Promise<void> {
  const alerts = `ALERTS{${ABOUT_CLUSTER},alertname!~"MesarchNoBackups|MesarchFailoverSlow|MesarchLeadershipUnstable"}`;
  let found;
  await eventually(expected, async () => {
    found = (await prometheus.query(alerts)).map(({ labels: { alertname, subject, instance } }) =>
      `${alertname} ${subject ?? instance ?? ""}`.trim(),
    );
    return found.join() === expected;
  }).catch(() => {});
  t.deepEqual(found, [expected]);
}

async function untilScraped(server, count: number): Promise<void> {
  await eventually("all targets", async () => {
    const { activeTargets } = await server.api("targets");
    const failures = activeTargets.filter(({ health }) => health !== "up").map(({ scrapeUrl, lastError }) => `${scrapeUrl}: ${lastError}`);
    if (failures.length > 0 || activeTargets.length !== count) throw new Error([`${activeTargets.length} targets`, ...failures].join("\n"));
    return true;
  });
}

test.serial.skipIf(Host.missing)("the example scrapes every daemon over TLS, with a token that lasts for years", async (t) => {
  for (const [line, command, file] of read("examples/monitoring/prometheus.yml").matchAll(/(mesarch .*) > (\S+)/g)) {
    t.true(read("docs/monitor/metrics.md").includes(line), line);
    files[file] = `${await cluster.hosts[0].sh(`${command} --timeout 2m`)}\n`;
  }
  const { exp } = JSON.parse(Buffer.from(files["mesarch.token"].split(".")[1], "base64url"));
  t.true(exp > Date.now() / 1000 + 9 * YEAR_SECONDS);
  await prometheus.start(cluster.addresses, files);
  await untilScraped(prometheus, 12);
  await prometheus.until('count by (service_namespace) (target_info{service_namespace!=""}) == 12');
});

test.serial.skipIf(Host.missing)("the manual's job finds and scrapes the labelled services through each host, and sends them no token", async (t) => {
  const server = `http.createServer(({ headers }, response) => response.end("has_token " + Number("authorization" in headers) + "\\n")).listen(process.env.PORT1)`;
  const fields = {
    args: ["/run/bin/node", "-e", server],
    portDefinitions: [{}, {}],
    healthChecks: [{ protocol: "TCP", portIndex: 1, intervalSeconds: 1 }],
  };
  await cluster.deploy("measured", { ...fields, labels: { "metrics-port-index": "1" } });
  await cluster.admin.callServices("PUT", "/v2/apps/other", { id: "other", cmd: "sleep infinity", cpus: 0.1, portDefinitions: [{}, {}] });
  await cluster.untilListed("other", "an instance", ({ length }) => length > 0);

  const [job] = parse(/```yaml\n( +- job_name: services[^`]*)```/.exec(read("docs/monitor/metrics.md"))[1]);
  const [discovery] = job.marathon_sd_configs;
  // Prometheus picks any of the servers, and two of them are standbys.
  const jobs = discovery.servers.map((url, index) => ({ ...job, job_name: `via-${index}`, marathon_sd_configs: [{ ...discovery, servers: [url] }] }));
  const own = cluster.hosts[0].load(import.meta.resolve("../../support/monitoring/remote-prometheus.ts"));
  t.teardown(() => own.stop());
  const hosts = cluster.hosts.map(({ name, address }) => `${address} ${name}\n`).join("");
  await own.start(cluster.addresses, { ...files, hosts }, jobs);
  await untilScraped(own, 9);
  await own.until('count(has_token{service="/measured"} == 0) == 9');
  t.is((await own.query("up")).length, 9);
  for (const id of ["measured", "other"]) await cluster.admin.callServices("DELETE", `/v2/apps/${id}?force=true`);
  await eventually("their removal", async () => (await cluster.admin.callServices("GET", "/v2/deployments")).length === 0);
});

test.serial.skipIf(Host.missing)("the power cut of a host with four daemons raises one alert", async (t) => {
  await cluster.hosts[2].cutPower();
  await prometheus.until('count(up == 0) == 4 and count(mesarch_problems{kind=~"host|master"}) == 2');
  await alertsBecome(t, "MesarchHostsSilent h3");
});

test.serial.skipIf(Host.missing)("the loss of the quorum raises one alert", async (t) => {
  await cluster.hosts[1].cutPower();
  await prometheus.until('count(up == 0) >= 8 and count(ALERTS{alertname="MesarchNoLeader",alertstate="firing"})');
  await alertsBecome(t, "MesarchNoLeader");
});
