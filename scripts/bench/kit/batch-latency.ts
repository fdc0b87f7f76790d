/** Measures how much busy tasks on the same host slow down the requests of a service. */
import { availableParallelism } from "node:os";
import { setTimeout as delay } from "node:timers/promises";
import { freePorts } from "../../../src/cli/dev/free-ports.ts";
import { eventually } from "../../../test/support/time/eventually.ts";
import { ProcessCluster } from "../../../test/support/clusters/process-cluster.ts";
import type { Benchmark } from "./benchmark.ts";
import { percentile, spread, summarize } from "./samples.ts";

const ROUNDS = 3;
const REQUESTS = 600;
const PAUSE_MS = 5;
const GOAL_RATIO = 1.3;
const BUSY_TASKS = 2 * availableParallelism();
/** Each request costs the same computation, of about a millisecond. */
const SERVER = `require("http").createServer((_, response) => response.end(require("crypto").pbkdf2Sync("a", "b", 4000, 32, "sha256")))
  .listen(process.env.PORT, "127.0.0.1")`;
/** The client is a task too. As a process outside the cluster, it would measure its own wait for a processor. */
const CLIENT = `(async () => {
  const times = [];
  for (let count = -200; count < ${REQUESTS}; count += 1) {
    const start = performance.now();
    await new Promise((resolve) => require("http").get(process.argv[1], (response) => response.resume().on("end", resolve)));
    if (count >= 0) times.push(performance.now() - start);
    await require("timers/promises").setTimeout(${PAUSE_MS});
  }
  console.log(JSON.stringify(times));
})()`;
const NODE_TASK = ["--cpus=1", "--mem=256", "--", process.execPath, "-e"];

export const batchLatency: Benchmark = async ({ progress }) => {
  const [port] = await freePorts(1);
  const resources = `cpus:${BUSY_TASKS + 2};mem:${BUSY_TASKS * 32 + 512};ports:[${port}-${port}]`;
  await using cluster = await ProcessCluster.start({ masters: 1, agents: 1, etcd: { members: 1 }, resources });
  const url = `http://127.0.0.1:${port}/`;
  await mesarch(cluster, "run", "-d", "--port=auto", ...NODE_TASK, SERVER);
  await eventually("the server listens", async () => (await fetch(url)).ok);
  const samples: Record<"none" | "batch" | "normal", number[]> = { none: [], batch: [], normal: [] };
  for (let round = 1; round <= ROUNDS; round += 1) {
    for (const [load, times] of Object.entries(samples)) {
      progress(`round ${round} of ${ROUNDS}, load: ${load}`);
      const frameworkId = load === "none" ? undefined : await startLoad(cluster, load);
      times.push(...(JSON.parse(await mesarch(cluster, "run", ...NODE_TASK, CLIENT, url)) as number[]));
      if (frameworkId !== undefined) await mesarch(cluster, "framework", "teardown", frameworkId, "--yes");
      await delay(1_000);
    }
  }
  const ratioOf = (times: readonly number[]): number => percentile(times, 0.99) / percentile(samples.none, 0.99);
  const [batch, normal] = [ratioOf(samples.batch), ratioOf(samples.normal)];
  return {
    report: { latency_alone_ms: summarize(samples.none), latency_beside_batch_ratio: batch, latency_beside_normal_ratio: normal },
    lines: [
      {
        name: "priorities: p99 latency beside batch tasks",
        value: `${batch.toFixed(2)} x alone`,
        samples: samples.batch.length,
        goal: `≤ ${GOAL_RATIO} x`,
        met: batch <= GOAL_RATIO,
      },
      { name: "  beside normal tasks", value: `${normal.toFixed(2)} x alone` },
      { name: "  alone", value: spread(summarize(samples.none)) },
    ],
    conditions: [`priorities, latency: one request at a time beside ${BUSY_TASKS} busy tasks on one real agent; the loads alternate`],
  };
};

/** Returns the id of the tasks' framework. */
async function startLoad(cluster: ProcessCluster, priority: string): Promise<string> {
  const output = await mesarch(cluster, "run", "-d", `--priority=${priority}`, `--instances=${BUSY_TASKS}`, "--cpus=1", "while :; do :; done");
  return /^framework (\S+)/.exec(output)![1]!;
}

async function mesarch(cluster: ProcessCluster, ...args: readonly string[]): Promise<string> {
  const { code, out, err } = await cluster.command(...args);
  if (code !== 0) throw new Error(`mesarch ${args[0]} exited with ${code}: ${err}`);
  return out;
}
