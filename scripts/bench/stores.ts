/** The stores of frameworks: how fast a standby instance takes over, and how fast a store is written and loaded. */
import { campaign, WritePipeline } from "../../src/sdk/index.ts";
import type { Benchmark, Line } from "./kit/benchmark.ts";
import { BenchCluster } from "./kit/cluster.ts";
import type { InstanceReport } from "./processes/instance-process.ts";
import { round, spread, summarize, type Summary } from "./kit/samples.ts";

const ROUNDS = 10;
const TAKEOVER_GOAL_MS = 1_000;
const KEYS = 100_000;
const VALUE_BYTES = 256;

export const stores: Benchmark = async (context) => {
  const { progress, rounds = ROUNDS } = context;
  progress("starting etcd and masters");
  await using cluster = await BenchCluster.start(context);
  progress("killing the active instance");
  const takeover = await takeovers(cluster, rounds);
  progress(`writing and loading ${KEYS} keys`);
  const { writeMs, loadMs } = await throughput(cluster);
  const lines: Line[] = [
    {
      name: "standby instance takes over after SIGKILL",
      value: spread(takeover),
      samples: rounds,
      goal: `max ${TAKEOVER_GOAL_MS} ms`,
      met: takeover.max <= TAKEOVER_GOAL_MS,
    },
    { name: `  writing ${KEYS} keys to its store`, value: `${Math.round(KEYS / (writeMs / 1_000))} keys/s` },
    { name: "  loading them", value: `${loadMs} ms` },
  ];
  const conditions = [`a takeover of an instance ends when the new one's first write is durable; stored values have ${VALUE_BYTES} bytes`];
  return { report: { stores: { takeover, writeMs, loadMs } }, lines, conditions };
};

async function takeovers(cluster: BenchCluster, rounds: number): Promise<Summary> {
  // A process counts as started with its first report.
  const start = (): ReturnType<typeof cluster.spawn<InstanceReport>> => cluster.spawn("instance-process", [cluster.addresses.join(",")]);
  const samples: number[] = [];
  let active = await start();
  while (samples.length < rounds) {
    const standby = await start();
    const tookOver = new Promise<void>((resolve) => standby.onMessage((report) => report === "active" && resolve()));
    const killedAt = performance.now();
    active.kill("SIGKILL");
    await tookOver;
    samples.push(performance.now() - killedAt);
    active = standby;
  }
  return summarize(samples);
}

async function throughput(cluster: BenchCluster): Promise<{ readonly writeMs: number; readonly loadMs: number }> {
  for await (const { store } of campaign({ masters: cluster.addresses, framework: { name: "throughput" } })) {
    const value = new Uint8Array(VALUE_BYTES);
    const changes = Array.from({ length: KEYS }, (_, i) => ({ key: `key/${i}`, value }));
    const beganAt = performance.now();
    await new WritePipeline(store).write(changes);
    const writtenAt = performance.now();
    const { length } = await Array.fromAsync(store.entries());
    if (length !== KEYS) throw new Error(`${length} of ${KEYS} keys were loaded`);
    return { writeMs: round(writtenAt - beganAt), loadMs: round(performance.now() - writtenAt) };
  }
  throw new Error("the instance was never active");
}
