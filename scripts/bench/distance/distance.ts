/** Measures tasks and failovers on three hosts that are far apart, with the timeouts that docs/start/production.md gives. */
import { dirname } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { ThreeHosts } from "../../../test/support/clusters/three-hosts/cluster.ts";
import { type IsolatedHost, Isolation } from "../../../test/support/hosts/isolated-hosts.ts";
import type { Benchmark, BenchmarkContext } from "../kit/benchmark.ts";
import { percentile } from "../kit/samples.ts";
import { delayLinks, missingForDelay } from "./delayed-links.ts";

const ROUND_TRIPS_MS = [2, 30, 80, 150];
/** An idle master polls etcd every 3 s, and the shortest of five round trips counts (3.23). */
const SETTLING_MS = 16_000;

interface Measured {
  /** `mesarch run -- true`, while the leader is on the host of etcd's leader, and while it is not. */
  readonly nearTaskMs: number;
  readonly farTaskMs: number;
  readonly failoverMs: number;
  readonly stalls: number;
}

export const distance: Benchmark = async (context) => {
  const missing = Isolation.missing ?? missingForDelay;
  if (missing) return { report: {}, lines: [{ name: "distance", value: `skipped: needs ${missing}` }], conditions: [] };
  const results = new Map<number, Measured>();
  for (const roundTripMs of context.parts?.map(Number) ?? ROUND_TRIPS_MS) results.set(roundTripMs, await measure(roundTripMs, context));
  return {
    report: { distance: Object.fromEntries(results) },
    figures: Object.fromEntries(
      [...results].flatMap(([ms, { farTaskMs, failoverMs }]) => [
        [`${ms} ms: a task, ms`, farTaskMs],
        [`${ms} ms: a crash drill, ms`, failoverMs],
      ]),
    ),
    lines: [...results].map(([ms, { nearTaskMs, farTaskMs, failoverMs, stalls }]) => ({
      name: `distance: ${ms} ms between hosts`,
      value: `a task ${nearTaskMs} ms beside etcd's leader, else ${farTaskMs} ms; a crash drill ${failoverMs} ms; ${stalls} stalls`,
    })),
    conditions: [
      "distance: three secured hosts from `mesarch setup` and `join --master`, with a constant delay and no loss; all times are medians",
      "distance: a task is `mesarch run -- true` on the host of etcd's leader, with the start of that command; the drill runs there too",
    ],
  };
};

async function measure(roundTripMs: number, { progress, measuredBuild, rounds = 3 }: BenchmarkContext): Promise<Measured> {
  progress(`setting up three hosts that are ${roundTripMs} ms apart`);
  await using cluster = await ThreeHosts.start(configsFor(roundTripMs), { hostOptions: { checkout: measuredBuild && dirname(measuredBuild) } });
  const [first, second] = cluster.hosts as [IsolatedHost, IsolatedHost];
  await cluster.moveEtcdLeader(first);
  await cluster.moveLeader(first);
  await using _links = await delayLinks(cluster.hosts, roundTripMs);
  await delay(SETTLING_MS);

  progress("running tasks");
  const nearTaskMs = await timeTasks(first, rounds);
  await cluster.moveLeader(second);
  await cluster.untilComplete();
  const farTaskMs = await timeTasks(first, rounds);
  const { items } = await first.json("leader history --limit 1");
  const stalls = (items[0].stalls?.listed.length ?? 0) + (items[0].stalls?.omitted ?? 0);

  progress("crashing the leader");
  const report = await first.json(`drill run --kind crash --rounds ${rounds} --objective 1m`);
  return { nearTaskMs, farTaskMs, failoverMs: Math.round(report.failover_ms.p50), stalls };
}

function configsFor(roundTripMs: number): Record<string, string> {
  const electionMs = Math.max(500, 10 * roundTripMs);
  return {
    master: `allow-drills: true\npeer-silence: ${Math.max(400, 10 * roundTripMs)}ms\nlease-ttl: ${Math.max(5, Math.ceil(electionMs / 200))}s\n`,
    etcd: `heartbeat-interval: ${Math.max(100, roundTripMs)}\nelection-timeout: ${electionMs}\n`,
  };
}

async function timeTasks(host: IsolatedHost, count: number): Promise<number> {
  const times: number[] = [];
  while (times.length < count) {
    const startedAt = performance.now();
    await host.sh("mesarch run -- true");
    times.push(performance.now() - startedAt);
  }
  return Math.round(percentile(times, 0.5));
}
