/** Runs the workloads of `idle`, `crash` and `processes` on HashiCorp Nomad, for comparison. */
import { spawnSync } from "node:child_process";
import { setTimeout as delay } from "node:timers/promises";
import type { Benchmark, BenchmarkContext, Findings } from "../kit/benchmark.ts";
import { MEASURED_MS, PAUSE_MS } from "../idle.ts";
import { costs, REAL_PROCESSES } from "../kit/launch-rate.ts";
import { UNTIL_WE_END } from "../kit/prober.ts";
import { descendants, processorSecondsOfAll, residentMb, totalProcessorSeconds } from "../kit/processes.ts";
import { round, spread, summarize } from "../kit/samples.ts";
import { AGENTS, TASKS } from "../kit/takeovers.ts";
import { type Job, reached, submit } from "./api.ts";
import { type Agent, NomadCluster } from "./cluster.ts";

const ROUNDS = 8;
/** The pause before a measurement, in which servers and clients finish earlier work. */
const SETTLE_MS = 2_000;
const SHORT_TASKS = 300;

const NOT_COMPARABLE = [
  "a server also stores the state and chooses the placement: compare three servers with three masters, three etcd members and the framework",
  "Nomad detects a dead leader by Raft's timeout, 1 s by default, and mesarch by the closed socket: for a silent leader, compare with `hang`",
  "a client reports task states every 200 ms, which is part of each latency",
  "each client is a process, and starts an executor and a log collector for each task; mesarch's agents share one process here",
  "clients run unprivileged with raw_exec, without cgroups or mounts",
  "short tasks are timed as a fixed number from a cold start, and the servers do not remove them meanwhile; `processes` times a steady state, with removal",
];

export const nomad: Benchmark = async (context) => {
  const { stdout, error } = spawnSync("nomad", ["version"], { encoding: "utf8", env: { PATH: process.env["PATH"] } });
  if (error !== undefined) {
    const value = "skipped: no `nomad` on the PATH. Run `micromamba create -p DIR -c conda-forge nomad`, and add DIR/bin to the PATH";
    return { report: {}, lines: [{ name: "nomad", value }], conditions: [] };
  }
  const version = stdout.split("\n")[0];
  const parts = [...(await withRunningTasks(context)), await processes(context)];
  return {
    report: Object.assign({ nomad_version: version }, ...parts.map(({ report }) => report)) as Findings["report"],
    lines: parts.flatMap(({ lines }) => lines),
    conditions: [
      `nomad: ${version}, three servers with default timing and the spread scheduler; batch jobs, watched by blocking queries to the leader`,
      ...parts.flatMap(({ conditions }) => conditions),
      ...NOT_COMPARABLE.map((text) => `nomad, not comparable: ${text}`),
    ],
  };
};

async function withRunningTasks(context: BenchmarkContext): Promise<Findings[]> {
  context.progress(`starting three servers and ${AGENTS} clients`);
  await using cluster = await NomadCluster.start(AGENTS);
  const { http } = (await cluster.leader()).ports;
  const perJob = TASKS / AGENTS;
  for (let started = 0; started < TASKS; started += perJob) {
    await run(http, { id: `load-${started}`, count: perJob, command: UNTIL_WE_END }, "running");
    context.progress(`${started + perJob} of ${TASKS} tasks run`);
  }
  return [await idle(cluster, context), await crash(cluster, context)];
}

async function idle(cluster: NomadCluster, { progress, rounds = ROUNDS }: BenchmarkContext): Promise<Findings> {
  await delay(SETTLE_MS);
  const servers = pids(cluster.servers);
  const before = { servers: totalProcessorSeconds(servers), clients: clientSeconds(cluster) };
  progress(`measuring at rest for ${MEASURED_MS / 1_000} s`);
  await delay(MEASURED_MS);
  const percent = (seconds: number): number => round((seconds / MEASURED_MS) * 100_000);
  const cpu = { servers: percent(totalProcessorSeconds(servers) - before.servers), clients: percent(clientSeconds(cluster) - before.clients) };
  const mb = Math.round(servers.reduce((sum, pid) => sum + residentMb(pid), 0));
  progress(`launching ${rounds} tasks, one at a time`);
  const { http } = (await cluster.leader()).ports;
  const times: number[] = [];
  while (times.length < rounds) {
    const job = { id: `launch-${times.length}`, count: 1, command: "exec sleep 0.1" };
    await delay(PAUSE_MS);
    const startedAt = performance.now();
    await run(http, job, "running");
    times.push(performance.now() - startedAt);
    await reached(http, job, "complete");
  }
  const latency = summarize(times);
  return {
    report: { nomad_idle_cpu_percent: cpu, nomad_idle_rss_mb: mb, nomad_launch_at_rest_ms: latency },
    lines: [
      { name: "nomad idle: processor time, % of a core", value: `three servers ${cpu.servers}; clients and their child processes ${cpu.clients}` },
      { name: "  resident memory, MB", value: `three servers ${mb}` },
      { name: "  a launch until running", value: spread(latency), samples: rounds },
    ],
    conditions: [
      `nomad idle: ${MEASURED_MS / 1_000} s with ${AGENTS} clients and ${TASKS} running tasks; then launches, each ${PAUSE_MS} ms after the last task ended`,
    ],
  };
}

async function crash(cluster: NomadCluster, { progress, rounds = ROUNDS }: BenchmarkContext): Promise<Findings> {
  const times: Record<"elected" | "accepted" | "running", number[]> = { elected: [], accepted: [], running: [] };
  for (let n = 1; n <= rounds; n += 1) {
    await delay(SETTLE_MS);
    const leader = await cluster.leader();
    const job = { id: `probe-${n}`, count: 1, command: "exec sleep 1" };
    const startedAt = performance.now();
    await leader.process.end("SIGKILL");
    const { http } = (await cluster.leader()).ports;
    times.elected.push(performance.now() - startedAt);
    await submit(http, job);
    times.accepted.push(performance.now() - startedAt);
    await reached(http, job, "running");
    times.running.push(performance.now() - startedAt);
    progress(`crash ${n} of ${rounds}  ${Math.round(times.running.at(-1)!)} ms`);
    if (n < rounds) await cluster.restart(leader);
  }
  const summary = summarize(times.running);
  const steps = Object.entries(times).map(([step, samples]) => `${step} ${summarize(samples).p50}/${summarize(samples).max}`);
  return {
    report: { nomad_crash_failover_ms: summary },
    lines: [
      { name: "nomad crash: SIGKILL until a new task runs", value: spread(summary), samples: rounds },
      { name: "  seen by the submitter, p50/max ms", value: steps.join("  ") },
    ],
    conditions: [
      `nomad crash: ${rounds} rounds, ${AGENTS} clients, ${TASKS} running tasks; the job is submitted as soon as a server reports that it leads`,
    ],
  };
}

async function processes({ progress }: BenchmarkContext): Promise<Findings> {
  const { agents, perOffer: perJob, maxLive, command } = REAL_PROCESSES;
  progress(`starting three servers and ${agents} clients`);
  await using cluster = await NomadCluster.start(agents);
  await delay(SETTLE_MS);
  const leader = await cluster.leader();
  const used = (): Record<string, number> => ({
    leader: totalProcessorSeconds(pids([leader])),
    followers: totalProcessorSeconds(pids(cluster.servers.filter((server) => server !== leader))),
    clients: clientSeconds(cluster),
  });
  const [before, startedAt] = [used(), performance.now()];
  let [submitted, complete] = [0, 0];
  const submitter = async (): Promise<void> => {
    while (submitted < SHORT_TASKS) {
      submitted += perJob;
      await run(leader.ports.http, { id: `short-${submitted}`, count: perJob, command }, "complete");
      complete += perJob;
      if (complete % maxLive === 0) progress(`${complete} of ${SHORT_TASKS} short tasks are complete`);
    }
  };
  await Promise.all(Array.from({ length: maxLive / perJob }, submitter));
  const perSecond = round((complete / (performance.now() - startedAt)) * 1_000);
  const cost = Object.fromEntries(Object.entries(used()).map(([role, seconds]) => [role, Math.round(((seconds - before[role]!) / complete) * 1e6)]));
  return {
    report: { nomad_process_lives_per_s: perSecond, nomad_process_cost_us: cost },
    lines: [
      { name: "nomad processes: run, end, reported", value: `${perSecond}/s` },
      { name: "  processor time for one task, µs", value: costs({ cost }) },
    ],
    conditions: [
      `nomad processes: ${complete} of "${command}" in jobs of ${perJob}, up to ${maxLive} at a time, ${agents} clients, whose time includes their child processes`,
    ],
  };
}

async function run(port: number, job: Job, until: "running" | "complete"): Promise<void> {
  await submit(port, job);
  await reached(port, job, until);
}

/** Returns the processor time of the clients and of their child processes, running or exited. */
function clientSeconds({ clients }: NomadCluster): number {
  const processes = pids(clients).flatMap((pid) => [pid, ...descendants(pid)]);
  return processes.reduce((sum, pid) => sum + processorSecondsOfAll(pid), 0);
}

function pids(agents: readonly Agent[]): number[] {
  return agents.map(({ name, process: { pid } }) => {
    if (pid === undefined) throw new Error(`Nomad's ${name} has exited`);
    return pid;
  });
}
