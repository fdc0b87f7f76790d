/** Throughput and latency through the cluster network and the ingress, as ratios to a direct connection between two hosts. */
import type { ServiceDetails } from "../../../src/frameworks/services/api/native.ts";
import { AppCluster } from "../../../test/support/app-cluster/cluster.ts";
import { eventually } from "../../../test/support/eventually.ts";
import { missingProgram } from "../../../test/support/host-programs.ts";
import type { IsolatedHost } from "../../../test/support/isolated-hosts.ts";
import type { Benchmark } from "../benchmark.ts";
import { PartialFindings } from "../partial-findings.ts";
import { percentile } from "../samples.ts";

const ROUNDS = 3;
const RUN_SECONDS = 2;
const PORT = 8000;
const SERVER = `const large = Buffer.alloc(1e6);
  http.createServer(({ url }, response) => response.end(url === "/large" ? large : "ok")).listen(process.env.PORT0 ?? ${PORT}, "0.0.0.0")`;

/** Makes wrk end its output with a `Result`. */
const REPORT = `function done(summary)
  local errors = 0
  for _, count in pairs(summary.errors) do errors = errors + count end
  print(string.format('{"rate": %f, "microsPerRequest": %f, "errors": %d}', summary.requests * 1e6 / summary.duration, summary.duration / math.max(1, summary.requests), errors))
end`;

interface Result {
  readonly rate: number;
  /** With one connection, this is the mean latency. wrk's own percentiles include estimates of the requests that a stall has prevented. */
  readonly microsPerRequest: number;
  readonly errors: number;
}

interface Workload {
  readonly key: string;
  readonly name: string;
  readonly page: string;
  readonly connections: number;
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

export const traffic: Benchmark = async ({ progress, rounds = ROUNDS }) => {
  const missing = AppCluster.missing ?? missingProgram("wrk");
  if (missing) return { report: {}, lines: [{ name: "traffic", value: `skipped: needs ${missing}` }], conditions: [] };
  const findings = new PartialFindings("traffic", progress);
  const conditions = [
    "traffic: two hosts in network namespaces; wrk and the ingress run on one, and a Node server on the other; plain HTTP with keep-alive",
    `traffic: the paths take turns of ${RUN_SECONDS} s; a ratio is the median of the ratios within each of ${rounds} rounds`,
    "traffic: the share of other programs includes the hosts' daemons and servers",
  ];
  return findings.collect(conditions, async () => {
    progress("setting up two hosts");
    await using cluster = await AppCluster.start({ hosts: 2, masters: 1, without: ["cron"] });
    const client = cluster.hosts[0]!;
    await client.provide("wrk");
    client.write("/root/report.lua", REPORT);
    const paths = await deploy(cluster);
    for (const path of paths) await eventually(`a warm-up ${path.name}`, () => runWrk(client, path, SMALL));
    for (const workload of WORKLOADS) {
      const samples = paths.map((): number[] => []);
      for (let round = 0; round < rounds; round += 1) {
        for (const [index, path] of paths.entries()) samples[index]!.push(await runWrk(client, path, workload));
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
  });
};

/** Starts the servers, and a container whose network wrk can enter. Returns the direct path first. */
async function deploy(cluster: AppCluster): Promise<Path[]> {
  const [h1, h2] = cluster.hosts as [IsolatedHost, IsolatedHost];
  const networks = [{ name: "cluster" }];
  const server = { args: ["/run/bin/node", "-e", SERVER], cpus: 1.5, mem: 512, constraints: [["hostname", "IS", h2.name]] };
  await cluster.apply([
    { id: "plain", ...server, routes: [{ host: "plain.test" }] },
    { id: "container", ...server, networks, routes: [{ host: "container.test", port: PORT }] },
    { id: "client", cmd: "sleep infinity", cpus: 0.1, networks, constraints: [["hostname", "IS", h1.name]] },
  ]);
  const instanceOf = async (id: string): Promise<ServiceDetails["instances"][number]> =>
    ((await cluster.admin.callServices("GET", `/mesarch/v1/services/${id}`)) as ServiceDetails).instances[0]!;
  const [plain, container] = await Promise.all([instanceOf("plain"), instanceOf("container")]);
  const namespace = await h1.sh("findmnt --list --noheadings --types nsfs --output TARGET | grep ^/var/lib/mesarch");
  return [
    { key: "direct", name: "direct", command: `wrk http://${h2.address}:${plain.ports[0]!.hostPort}` },
    { key: "network", name: "through the cluster network", command: `nsenter --net=${namespace} wrk http://${container.addresses[0]}:${PORT}` },
    { key: "ingress", name: "through the ingress", command: `wrk -H 'Host: plain.test' http://${h1.address}:80` },
    { key: "both", name: "through both", command: `wrk -H 'Host: container.test' http://${h1.address}:80` },
  ];
}

async function runWrk(host: IsolatedHost, { name, command }: Path, { page, connections, figure }: Workload): Promise<number> {
  const output = await host.sh(
    `${command}${page} --threads 1 --connections ${connections} --duration ${RUN_SECONDS} --timeout 30 --script report.lua`,
  );
  const result = JSON.parse(output.split("\n").at(-1)!) as Result;
  if (result.errors > 0 || result.rate === 0) throw new Error(`requests failed (${name}):\n${output}`);
  return result[figure];
}
