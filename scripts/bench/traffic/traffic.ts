/**
 * Throughput and latency through the cluster network and the ingress, as ratios to a direct connection between two hosts, and the requests
 * that a power cut fails. With `--quick`, it only compares the ingress with other proxies.
 */
import type { ServiceDetails } from "../../../src/frameworks/services/api/native.ts";
import { AppCluster } from "../../../test/support/clusters/app-cluster/cluster.ts";
import { eventually } from "../../../test/support/time/eventually.ts";
import { missingProgram } from "../../../test/support/hosts/host-programs.ts";
import type { IsolatedHost } from "../../../test/support/hosts/isolated-hosts.ts";
import type { Benchmark } from "../kit/benchmark.ts";
import { PartialFindings } from "../kit/partial-findings.ts";
import { percentile } from "../kit/samples.ts";
import { compareProxies } from "./compare-proxies.ts";
import { ONE_STEP_PATH, PEM_FILE, PLAIN_HOST, startOtherProxies, TLS_HOST } from "./other-proxies.ts";
import { measurePowerCuts } from "./power-cuts.ts";
import { measureTracing } from "./traced-requests.ts";
import { installWrk, type Load, type Result, RUN_SECONDS, runWrk } from "./wrk.ts";

const ROUNDS = 3;
const PARTS: readonly string[] = ["power-cuts", "paths", "proxies", "tracing"];
const PORT = 8000;
const SERVER = `const large = Buffer.alloc(1e6);
  let connections = 0;
  const bodyOf = (url) => (url === "/large" ? large : url === "/connections" ? String(connections) : "ok");
  http.createServer(({ url }, response) => response.end(bodyOf(url))).on("connection", () => connections++).listen(process.env.PORT0 ?? ${PORT}, "0.0.0.0")`;

interface Workload extends Load {
  readonly key: string;
  readonly name: string;
  readonly figure: keyof Result;
  readonly unit: string;
}

const SMALL: Workload = { key: "requests", name: "small responses", page: "/", connections: 32, figure: "rate", unit: "a second" };
const WORKLOADS: readonly Workload[] = [
  { key: "latency", name: "mean latency", page: "/", connections: 1, figure: "microsPerRequest", unit: "µs" },
  SMALL,
  { key: "transfer", name: "responses of 1 MB", page: "/large", connections: 4, figure: "rate", unit: "MB/s" },
];

interface Path {
  readonly key: string;
  readonly name: string;
  /** wrk's command line, which ends with the server's origin. */
  readonly command: string;
}

export const traffic: Benchmark = async ({ progress, isQuick = false, rounds = ROUNDS, parts = isQuick ? ["proxies"] : PARTS }) => {
  if (!parts.every((part) => PARTS.includes(part))) throw new Error(`--parts accepts only ${PARTS.join(", ")}`);
  const missing = AppCluster.missing ?? missingProgram("wrk", "nginx", "traefik", "openssl");
  if (missing) return { report: {}, lines: [{ name: "traffic", value: `skipped: needs ${missing}` }], conditions: [] };
  const findings = new PartialFindings("traffic", progress);
  const conditions = [
    "traffic: two hosts in network namespaces; wrk and the ingress run on one, and a Node server on the other; HTTP/1.1 with keep-alive",
    `traffic: the paths take turns of ${RUN_SECONDS} s; a ratio is the median of the ratios within each of ${rounds} rounds`,
    "traffic: the share of other programs includes the hosts' daemons and servers",
  ];
  return findings.collect(conditions, async () => {
    if (parts.includes("power-cuts")) await measurePowerCuts(rounds, findings);
    progress("setting up two hosts");
    await using cluster = await AppCluster.start({ hosts: 2, masters: 1, without: ["cron"] });
    const client = cluster.hosts[0]!;
    await installWrk(client);
    await prepareTls(client);
    const { paths, upstream } = await deploy(cluster);
    for (const path of parts.includes("paths") ? paths : []) await eventually(`a warm-up ${path.name}`, () => runWrk(client, path.command, SMALL));
    for (const workload of parts.includes("paths") ? WORKLOADS : []) {
      const samples = paths.map((): number[] => []);
      for (let round = 0; round < rounds; round += 1) {
        for (const [index, path] of paths.entries()) samples[index]!.push((await runWrk(client, path.command, workload))[workload.figure]);
      }
      for (const [index, { key, name }] of paths.entries()) {
        const median = Math.round(percentile(samples[index]!, 0.5));
        const ratios = samples[index]!.map((sample, round) => sample / samples[0]![round]!);
        const ratio = percentile(ratios, 0.5);
        const line = {
          name: index === 0 ? `traffic: ${workload.name}, ${name}` : `  ${name}`,
          value: `${ratio.toFixed(2)}: ${median} ${workload.unit}`,
        };
        findings.add(line, { [`${workload.key}_${key}`]: { median, ratio } });
      }
    }
    if (parts.includes("proxies")) {
      const versions = await startOtherProxies(client, upstream);
      conditions.push(`traffic: ${versions}; µs are the proxy's processor time, and connections are those to the server`);
      await compareProxies(client, upstream, rounds, findings);
    }
    if (parts.includes("tracing")) await measureTracing(client, rounds, findings);
  });
};

/** Starts the servers, and a container whose network wrk can enter. The direct path is the first, and leads to `upstream`. */
async function deploy(cluster: AppCluster): Promise<{ paths: Path[]; upstream: string }> {
  const [h1, h2] = cluster.hosts as [IsolatedHost, IsolatedHost];
  const networks = [{ name: "cluster" }];
  const server = { args: ["/run/bin/node", "-e", SERVER], cpus: 1.5, mem: 512, constraints: [["hostname", "IS", h2.name]] };
  const sites = [{ host: PLAIN_HOST }, { host: TLS_HOST, tls: { secret: "tls" } }];
  await cluster.apply([
    { id: "plain", ...server, routes: [...sites, ...sites.map((site) => ({ ...site, path: ONE_STEP_PATH, allowDuplicateWrites: true }))] },
    { id: "container", ...server, networks, routes: [{ host: "container.test", port: PORT }] },
    { id: "client", cmd: "sleep infinity", cpus: 0.1, networks, constraints: [["hostname", "IS", h1.name]] },
  ]);
  const instanceOf = async (id: string): Promise<ServiceDetails["instances"][number]> =>
    ((await cluster.admin.callServices("GET", `/mesarch/v1/services/${id}`)) as ServiceDetails).instances[0]!;
  const [plain, container] = await Promise.all([instanceOf("plain"), instanceOf("container")]);
  const namespace = await h1.sh("findmnt --list --noheadings --types nsfs --output TARGET | grep ^/var/lib/mesarch");
  const upstream = `${h2.address}:${plain.ports[0]!.hostPort}`;
  const paths = [
    { key: "direct", name: "direct", command: `wrk http://${upstream}` },
    { key: "network", name: "through the cluster network", command: `nsenter --net=${namespace} wrk http://${container.addresses[0]}:${PORT}` },
    { key: "ingress", name: "through the ingress", command: `wrk -H 'Host: ${PLAIN_HOST}' http://${h1.address}:80` },
    { key: "both", name: "through both", command: `wrk -H 'Host: container.test' http://${h1.address}:80` },
  ];
  return { paths, upstream };
}

/** Gives the ingress and the other proxies the same certificate, and lets wrk resolve their names. */
async function prepareTls(host: IsolatedHost): Promise<void> {
  const key = "-newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -keyout key.pem -config /dev/null";
  await host.sh(`
    echo "${host.address} ${PLAIN_HOST} ${TLS_HOST}" >> /etc/hosts
    openssl req -x509 ${key} -subj /CN=${TLS_HOST} -addext subjectAltName=DNS:${TLS_HOST} -out certificate.pem
    cat certificate.pem key.pem > ${PEM_FILE}
    mesarch secret set tls < ${PEM_FILE}`);
}
