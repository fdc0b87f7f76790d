/** Measures the memory and the processor time of every daemon on a host of an idle three-host cluster. */
import { basename, dirname } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { missingProgram } from "../../test/support/hosts/host-programs.ts";
import { Isolation } from "../../test/support/hosts/isolated-hosts.ts";
import { ThreeHosts } from "../../test/support/clusters/three-hosts/cluster.ts";
import type { Benchmark } from "./kit/benchmark.ts";
import { commandLine, descendants, privateMb, processorSecondsOfAll, residentMb } from "./kit/processes.ts";
import { round } from "./kit/samples.ts";

/** V8 returns the memory of a process's start only after some idle time. */
const SETTLE_MS = 60_000;
const MEASURED_MS = 30_000;
const NODE_DAEMONS = ["master", "agent", "service", "cron", "ingress"];
const PROGRAMS = ["etcd", "haproxy"];

interface Cost {
  readonly percent: number;
  readonly privateMb: number;
  readonly residentMb: number;
}

export const hostAtRest: Benchmark = async ({ progress, measuredBuild }) => {
  const missing = Isolation.missing ?? missingProgram("haproxy");
  if (missing) return { report: {}, lines: [{ name: "host-at-rest", value: `skipped: needs ${missing}` }], conditions: [] };
  progress("setting up three hosts");
  const hostOptions = { checkout: measuredBuild && dirname(measuredBuild), savesCpu: false };
  await using cluster = await ThreeHosts.start({}, { hasIngresses: true, hostOptions });
  await cluster.deploy("web", { routes: [{ host: "web.test" }] });
  progress(`resting for ${SETTLE_MS / 1_000} s, then measuring for ${MEASURED_MS / 1_000} s`);
  await delay(SETTLE_MS);
  const costs = await measure(cluster.hosts.length);
  const all = costs["all"]!;
  return {
    report: { host_at_rest: costs },
    figures: { "% of a core": all.percent, "private MB": all.privateMb, "resident MB": all.residentMb },
    lines: Object.entries(costs).map(([name, cost]) => ({
      name: name === "all" ? "host-at-rest: all daemons of one host" : `  ${name}`,
      value: `${cost.percent} % of a core, ${cost.privateMb} MB private, ${cost.residentMb} MB resident`,
    })),
    conditions: [
      "host-at-rest: the mean of three secured hosts from `mesarch setup` and `join --master`, with default timing, and one routed instance each",
      "host-at-rest: private memory is not backed by a file; resident memory counts the code of Node once for each process",
    ],
  };
};

/** Returns the costs on one host, for `all` daemons and for each. */
async function measure(hosts: number): Promise<Record<string, Cost>> {
  const pids = descendants(process.pid).filter((pid) => daemonOf(pid) !== undefined);
  const before = new Map(pids.map((pid) => [pid, processorSecondsOfAll(pid)]));
  await delay(MEASURED_MS);
  const percent = (pid: number): number => ((processorSecondsOfAll(pid) - before.get(pid)!) / MEASURED_MS) * 100_000;
  const costOf = (group: readonly number[]): Cost => {
    const mean = (of: (pid: number) => number): number => round(group.reduce((sum, pid) => sum + of(pid), 0) / hosts);
    return { percent: mean(percent), privateMb: mean(privateMb), residentMb: mean(residentMb) };
  };
  const byDaemon = [...NODE_DAEMONS, ...PROGRAMS].map((name) => [name, costOf(pids.filter((pid) => daemonOf(pid) === name))] as const);
  return { all: costOf(pids), ...Object.fromEntries(byDaemon) };
}

function daemonOf(pid: number): string | undefined {
  const args = commandLine(pid).map((arg) => basename(arg));
  if (args[0] === "node") return NODE_DAEMONS.find((name) => args.includes(name));
  // The first argument of an unpacked program is its dynamic loader.
  return PROGRAMS.find((name) => (args[0]?.startsWith("ld-") ? args.includes(name) : args[0] === name));
}
