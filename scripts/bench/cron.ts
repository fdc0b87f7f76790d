/** The cron framework with 10,000 jobs: what it costs while nothing is due, when all are due in the same second, and in a takeover. */
import { setTimeout as delay } from "node:timers/promises";
import type { Benchmark, Line } from "./kit/benchmark.ts";
import { BenchCluster } from "./kit/cluster.ts";
import { FrameworkInstance } from "./kit/framework-instance.ts";
import { peakResidentMb, processorSeconds } from "./kit/processes.ts";
import { round } from "./kit/samples.ts";
import { Simulated } from "./kit/simulated.ts";

const JOBS = Number(process.env["MESARCH_BENCH_JOBS"] ?? 10_000);
const SIMULATED_AGENTS = Math.ceil(JOBS / 50);
const CONCURRENT_REQUESTS = 16;
const IDLE_SECONDS = 10;
const GOALS = { idleGrowthMs: 2, memoryMb: 300, turnMs: 20, takeoverMs: 1_000 };

export const cron: Benchmark = async (context) => {
  const { progress, masterArgs } = context;
  await using cluster = await BenchCluster.start(context);
  const startInstance = async (): Promise<FrameworkInstance> => {
    const instance = await FrameworkInstance.start(cluster, ["cron", "serve"], masterArgs);
    await instance.request("GET", "/scheduler/leader");
    return instance;
  };
  const active = await startInstance();
  const { pid } = active.child;
  const idleMs = async (): Promise<number> => {
    const before = processorSeconds(pid);
    await delay(IDLE_SECONDS * 1_000);
    return round(((processorSeconds(pid) - before) * 1_000) / IDLE_SECONDS);
  };
  const idleWithout = await idleMs();
  progress("defining jobs");
  const definedAt = performance.now();
  await defineJobs(active, "0 3 29 2 *");
  const definingMs = performance.now() - definedAt;
  await delay(IDLE_SECONDS * 1_000);
  const idleWith = await idleMs();

  const agents = await Simulated.start(cluster, SIMULATED_AGENTS, {});
  await agents.confirmed(progress);
  const due = new Date(Math.ceil((Date.now() + 1.5 * definingMs + 2_000) / 1_000) * 1_000);
  progress(`making all jobs due at ${due.toISOString()}`);
  await defineJobs(active, `${due.getUTCSeconds()} ${due.getUTCMinutes()} ${due.getUTCHours()} * * *`);
  if (Date.now() >= due.getTime()) throw new Error("the jobs were due before all were defined; run this on an idle machine");
  await active.longestTurn();
  await agents.until(
    ({ launches }) => launches >= JOBS,
    progress,
    () => (Date.now() < due.getTime() ? `due in ${Math.ceil((due.getTime() - Date.now()) / 1_000)} s` : `${agents.counts.launches} launches`),
  );
  const [launchSeconds, turnMs] = [round((Date.now() - due.getTime()) / 1_000), round(await active.longestTurn())];

  progress("killing the active instance");
  const standby = await startInstance();
  const [activeMemoryMb, killedAt] = [peakResidentMb(pid), performance.now()];
  await active.child.end("SIGKILL");
  await standby.request("PUT", "/mesarch/v1/jobs/job-0/pause");
  const takeoverMs = Math.round(performance.now() - killedAt);
  const memoryMb = Math.round(Math.max(activeMemoryMb, peakResidentMb(standby.child.pid)));
  if (agents.counts.launches !== JOBS) throw new Error(`${agents.counts.launches} launches for ${JOBS} jobs`);

  const atMost = (name: string, value: number, goal: number, unit: string): Line => ({
    name,
    value: `${value} ${unit}`,
    goal: `≤ ${goal} ${unit}`,
    met: value <= goal,
  });
  return {
    report: { cron: { jobs: JOBS, idleWithout, idleWith, launchSeconds, turnMs, memoryMb, takeoverMs } },
    lines: [
      atMost(`cron: what ${JOBS} jobs add to an idle second`, round(idleWith - idleWithout), GOALS.idleGrowthMs, "ms"),
      { name: "  all are due in one second, and launched after", value: `${launchSeconds} s` },
      atMost("  its longest turn of the event loop", turnMs, GOALS.turnMs, "ms"),
      atMost("  its peak memory", memoryMb, GOALS.memoryMb, "MB"),
      atMost("  a standby takes over with all of them running", takeoverMs, GOALS.takeoverMs, "ms"),
    ],
    conditions: [`cron: ${SIMULATED_AGENTS} simulated agents; the default limit of 200 launches a second; idle seconds and turns are in CPU time`],
  };
};

async function defineJobs(framework: FrameworkInstance, schedule: string): Promise<void> {
  const numbers = Array.from({ length: JOBS }, (_, number) => number).values();
  const define = async (): Promise<void> => {
    for (const number of numbers) {
      await framework.request("POST", "/scheduler/iso8601", { name: `job-${number}`, schedule, command: `report ${number}`, cpus: 0.01, mem: 32 });
    }
  };
  await Promise.all(Array.from({ length: CONCURRENT_REQUESTS }, define));
}
