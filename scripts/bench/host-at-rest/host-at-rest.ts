/** Measures the memory and the processor time of every process on a host of an idle three-host cluster. */
import { dirname } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { AppCluster } from "../../../test/support/clusters/app-cluster/cluster.ts";
import type { Benchmark } from "../kit/benchmark.ts";
import { round } from "../kit/samples.ts";
import { GROUPS, type Usage, usageOf } from "./host-usage.ts";
import type * as Scraper from "./scraper.ts";

const HOSTS = 3;
/** An idle leader's garbage takes this long to show. */
const REST_MINUTES = 10;
const SCRAPE_INTERVAL_MS = 15_000;
/** The HTTP ports of the master, the agent, the services framework and cron. */
const METRICS_PORTS = [5050, 5051, 8080, 4400];

interface Cost {
  readonly percent: number;
  readonly privateMb: number;
  readonly residentMb: number;
}

export const hostAtRest: Benchmark = async ({ progress, measuredBuild, rounds: minutes = REST_MINUTES }) => {
  const { missing } = AppCluster;
  if (missing) return { report: {}, lines: [{ name: "host-at-rest", value: `skipped: needs ${missing}` }], conditions: [] };
  progress("setting up three hosts");
  const hostOptions = { checkout: measuredBuild && dirname(measuredBuild), savesCpu: false };
  await using cluster = await AppCluster.start({ hosts: HOSTS, hasDefaultTiming: true, hostOptions });
  await deploy(cluster);
  const rest = await scrapedRest(cluster, progress);
  const leader = await cluster.admin.leader();

  progress(`resting for ${minutes} minutes`);
  const halfMs = minutes * 30_000;
  await rest(halfMs);
  const [before, startedAt] = [cluster.hosts.flatMap(usageOf), performance.now()];
  await rest(halfMs);
  const [byHost, elapsedMs] = [cluster.hosts.map(usageOf), performance.now() - startedAt];
  const isSameLeader = (await cluster.admin.leader()) === leader;
  if (!isSameLeader) progress("the leader has changed, so its memory is not that of a long rest");

  const costOf = (groups: readonly string[]): Cost => {
    const mean = (usage: readonly Usage[], key: Exclude<keyof Usage, "group">): number =>
      usage.reduce((sum, each) => sum + (groups.includes(each.group) ? each[key] : 0), 0) / HOSTS;
    const after = byHost.flat();
    const percent = ((mean(after, "seconds") - mean(before, "seconds")) / elapsedMs) * 100_000;
    return { percent: round(percent), privateMb: round(mean(after, "privateMb")), residentMb: round(mean(after, "residentMb")) };
  };
  const all = costOf(GROUPS);
  const costs = { all, ...Object.fromEntries(GROUPS.map((group) => [group, costOf([group])])) };
  const master = byHost[cluster.addresses.indexOf(leader)]!.find(({ group }) => group === "master");
  const leaderMb = isSameLeader && master !== undefined ? round(master.privateMb) : NaN;
  const lines = Object.entries(costs).map(([name, cost]) => ({
    name: name === "all" ? "host-at-rest: all processes of one host" : `  ${name}`,
    value: `${cost.percent} % of a core, ${cost.privateMb} MB private, ${cost.residentMb} MB resident`,
  }));
  return {
    report: { host_at_rest: costs, idle_leader_private_mb: leaderMb },
    figures: {
      "a master and etcd, % of a core": costOf(["master", "etcd"]).percent,
      "a whole host, % of a core": all.percent,
      "a whole host, private MB": all.privateMb,
      "a whole host, resident MB": all.residentMb,
      "the leader, private MB": leaderMb,
    },
    lines: [...lines, { name: `host-at-rest: the leader after ${minutes} idle minutes`, value: `${leaderMb} MB private` }],
    conditions: [
      "host-at-rest: the mean of three secured hosts from `mesarch setup` and `join --master`, with default timing, and one routed container each",
      `host-at-rest: masters, agents and frameworks are scraped every ${SCRAPE_INTERVAL_MS / 1_000} s; ` +
        `processor time is from the second half of ${minutes} minutes, and memory from their end`,
      "host-at-rest: private memory is not backed by a file; resident memory counts the code of Node once for each process",
    ],
  };
};

async function deploy(cluster: AppCluster): Promise<void> {
  const image = await cluster.pushImage("web:1", ["mkdir www; echo hello > www/index.html"], { Cmd: ["httpd", "-f", "-p", "8000", "-h", "/www"] });
  await cluster.apply({
    id: "web",
    instances: HOSTS,
    cpus: 0.1,
    mem: 128,
    constraints: [["hostname", "UNIQUE"]],
    container: { type: "DOCKER", docker: { image }, portMappings: [{ containerPort: 8000, hostPort: 0 }] },
    networks: [{ mode: "container/bridge" }],
    healthChecks: [{ path: "/", intervalSeconds: 3 }],
    routes: [{ host: "web.test" }],
  });
}

/** Returns a function that waits while the cluster is scraped. Rejects if the first scrape fails. Later failures are only shown. */
async function scrapedRest(cluster: AppCluster, progress: (text: string) => void): Promise<(ms: number) => Promise<void>> {
  const first = cluster.hosts[0]!;
  const [ca, token] = [await first.sh("mesarch authority certificate"), await first.sh("mesarch token create viewer prometheus --for 1d")];
  const targets = cluster.addresses.flatMap((address) => METRICS_PORTS.map((port) => `${address}:${port}`));
  const scraper = cluster.outside.load<typeof Scraper>(import.meta.resolve("./scraper.ts"));
  const failures = await scraper.scrape(targets, ca, token);
  if (failures.length > 0) throw new Error(`the metrics cannot be read: ${failures.join("; ")}`);
  return async (ms) => {
    for (let rested = 0; rested < ms; rested += SCRAPE_INTERVAL_MS) {
      const [failed] = await Promise.all([scraper.scrape(targets, ca, token), delay(SCRAPE_INTERVAL_MS)]);
      for (const failure of failed) progress(`a scrape failed: ${failure}`);
    }
  };
}
