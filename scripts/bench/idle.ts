/** Measures the cost of a cluster at rest, and the latency of a single launch. */
import { setTimeout as delay } from "node:timers/promises";
import { commandTask, connectScheduler, fits, isTerminal, type Offer, TaskState } from "../../src/sdk/index.ts";
import type { Benchmark } from "./kit/benchmark.ts";
import { residentMb, totalProcessorSeconds } from "./kit/processes.ts";
import { round, spread, summarize } from "./kit/samples.ts";
import { AGENTS, openScene, TASKS } from "./kit/takeovers.ts";

export const MEASURED_MS = 20_000;
/** V8 is still compiling and collecting for so long after the launches. */
const SETTLE_MS = 45_000;
const LAUNCHES = 30;
export const PAUSE_MS = 200;

export const idle: Benchmark = async (context) => {
  const { progress, rounds = LAUNCHES } = context;
  await using scene = await openScene(context);
  const { cluster, prober } = scene;
  await prober.releaseOffers();
  progress(`waiting ${SETTLE_MS / 1_000} s for the masters to settle`);
  await delay(SETTLE_MS);
  const roles = { masters: cluster.masters.map(({ child }) => child.pid), etcd: cluster.etcd.members.map(({ pid }) => pid ?? 0) };
  const before = { masters: totalProcessorSeconds(roles.masters), etcd: totalProcessorSeconds(roles.etcd) };
  progress(`measuring for ${MEASURED_MS / 1_000} s`);
  await delay(MEASURED_MS);
  const percent = (role: keyof typeof roles): number => round(((totalProcessorSeconds(roles[role]) - before[role]) / MEASURED_MS) * 100_000);
  const memory = (role: keyof typeof roles): number => Math.round(roles[role].reduce((sum, pid) => sum + residentMb(pid), 0));
  const [cpu, mb] = [percent, memory].map((of) => ({ masters: of("masters"), etcd: of("etcd") })) as [typeof before, typeof before];
  progress(`launching ${rounds} tasks, one at a time`);
  const latency = summarize(await launchTimes(cluster.addresses, rounds));
  return {
    report: { idle_cpu_percent: cpu, idle_rss_mb: mb, launch_at_rest_ms: latency },
    figures: {
      "masters and etcd, % of a core": cpu.masters + cpu.etcd,
      "masters and etcd, MB": mb.masters + mb.etcd,
      "launch until running, median ms": latency.p50,
    },
    lines: [
      { name: "idle: processor time, % of a core", value: `three masters ${cpu.masters}, three etcd members ${cpu.etcd}` },
      { name: "  resident memory, MB", value: `three masters ${mb.masters}, three etcd members ${mb.etcd}` },
      { name: "  a launch until TASK_RUNNING", value: spread(latency), samples: rounds },
    ],
    conditions: [
      `idle: ${MEASURED_MS / 1_000} s with ${AGENTS} agents and ${TASKS} running tasks, after ${SETTLE_MS / 1_000} s of rest; then launches, each ${PAUSE_MS} ms after the last task ended`,
    ],
  };
};

/** Returns the milliseconds from each ACCEPT of an offer that is already held until the framework receives TASK_RUNNING. */
async function launchTimes(masters: readonly string[], count: number): Promise<number[]> {
  const session = await connectScheduler({ masters, framework: { name: "latency" }, autoAcknowledge: true });
  const offers: Offer[] = [];
  const times: number[] = [];
  let launchedAt: number | undefined;
  for await (const event of session.events) {
    if (event.type === "offers") offers.push(...event.offers);
    if (event.type === "update" && event.status.state === TaskState.TASK_RUNNING) times.push(performance.now() - launchedAt!);
    if (event.type === "update" && isTerminal(event.status.state)) launchedAt = undefined;
    if (launchedAt !== undefined) continue;
    if (times.length >= count) break;
    const task = commandTask({ command: "exec sleep 0.1", cpus: 0.1, mem: 32 });
    const index = offers.findIndex((offer) => fits(offer, task) >= 1);
    if (index === -1) continue;
    await delay(PAUSE_MS);
    launchedAt = performance.now();
    await session.launch(offers.splice(index, 1)[0]!, [task], { refuseSeconds: 0 });
  }
  await session.teardown();
  return times;
}
