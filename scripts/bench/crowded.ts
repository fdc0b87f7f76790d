/**
 * Whole lives of short tasks while frameworks launch all they can, first alone and then beside a busy loop on each core:
 * what ends must not wait for what begins, however short of time the leader is (3.17, 3.18).
 */
import { availableParallelism } from "node:os";
import { setTimeout as delay } from "node:timers/promises";
import type { Benchmark } from "./kit/benchmark.ts";
import { BenchCluster } from "./kit/cluster.ts";
import { LoadFramework } from "./kit/load-framework.ts";
import { Simulated } from "./kit/simulated.ts";

const AGENTS = 200;
const FRAMEWORKS = 4;
const WARM_UP_MS = 5_000;
const SECONDS = 10;
/** Of the lives alone. */
const GOAL = 1 / 3;

export const crowded: Benchmark = async (context) => {
  const { progress } = context;
  await using cluster = await BenchCluster.start(context);
  const agents = await Simulated.start(cluster, AGENTS, { startMs: 5, resources: "cpus:100000;mem:100000000" });
  await agents.confirmed(progress);
  await using frameworks = new AsyncDisposableStack();
  const loads: LoadFramework[] = [];
  for (let i = 0; i < FRAMEWORKS; i += 1) loads.push(frameworks.use(await LoadFramework.start(cluster.addresses, `crowd-${i + 1}`)));
  for (const load of loads) load.follow({ command: "sleep 0.1", perOffer: 50, oncePerAgent: false, maxLive: Infinity });

  const lives = async (what: string): Promise<number[]> => {
    await delay(WARM_UP_MS);
    const series: number[] = [];
    for (let last = agents.counts; series.length < SECONDS; ) {
      await delay(1_000);
      const now = agents.counts;
      const launched = now.launches - last.launches;
      series.push(now.forgotten - last.forgotten);
      progress(`${what} ${series.at(-1)} lives, ${launched} launches`);
      last = now;
    }
    return series;
  };
  const alone = await lives("alone");
  const loops = await Promise.all(Array.from({ length: availableParallelism() }, () => cluster.spawn("busy-process", [])));
  const beside = await lives("beside busy loops");
  await Promise.all(loops.map((loop) => loop.exit()));

  const sum = (series: readonly number[]): number => series.reduce((total, each) => total + each, 0);
  const share = sum(beside) / sum(alone);
  const idle = beside.filter((ended) => ended === 0).length;
  // Who lost its stream is confirmed, or subscribes, once more.
  const closed = agents.counts.confirms - AGENTS + loads.reduce((total, { disconnects }) => total + disconnects, 0);
  return {
    report: { crowded_share: Math.round(share * 100) / 100, crowded_idle_seconds: idle, crowded_streams_closed: closed, crowded_lives_per_s: { alone, beside } },
    lines: [
      { name: "crowded: lives beside busy loops, of those alone", value: share.toFixed(2), goal: `≥ ${GOAL.toFixed(2)}`, met: share >= GOAL },
      { name: "  seconds in which nothing ended", value: String(idle), goal: "0", met: idle === 0 },
      { name: "  streams closed", value: String(closed), goal: "0", met: closed === 0 },
      { name: "  each second, alone", value: alone.join(" ") },
      { name: "  each second, beside them", value: beside.join(" ") },
    ],
    conditions: [`crowded: ${SECONDS} s each in one run, ${FRAMEWORKS} frameworks launch all they can on ${AGENTS} simulated agents, ${loops.length} busy loops`],
  };
};
