/** The rows of the benchmark `scale` that describe a phase: the leader's costs, the clients' latencies, and the counts of tasks. */
import type { MasterProcess } from "./cluster.ts";
import { runtimeOf, stepOf } from "./master-queries.ts";
import type { PartialFindings } from "./partial-findings.ts";
import { peakResidentMb, processorSeconds, residentMb } from "./processes.ts";
import { round, spread, summarize } from "./samples.ts";
import type { PageReader, ShortTasks } from "./scale-load.ts";
import type { ScaleScene } from "./scale-scene.ts";

export interface Run {
  readonly scene: ScaleScene;
  readonly findings: PartialFindings;
  /** The figures that `--against` compares. */
  readonly figures: Record<string, number>;
}

export interface Clients {
  readonly short: ShortTasks;
  readonly reader: PageReader;
}

/** Returns the latencies of the launches meanwhile. */
export async function measureSteadyState(run: Run, clients: Clients, phase: "before" | "after", durationMs: number): Promise<number[]> {
  const { scene, findings } = run;
  const leader = await scene.cluster.leader();
  const [startedAt, used] = [performance.now(), processorSeconds(leader.child.pid)];
  await scene.until(
    () => performance.now() - startedAt >= durationMs,
    () => `measuring ${phase} the failover, ${clients.short.finished} short tasks finished`,
  );
  const percent = round(((processorSeconds(leader.child.pid) - used) / (performance.now() - startedAt)) * 100_000);
  findings.add({ name: `scale: the leader ${phase} the failover`, value: `${percent} % of a core` }, { [`${phase}_leader_percent`]: percent });
  addLatencies(run, clients, phase, startedAt);
  await addPauses(run, phase, leader);
  const standbys = scene.cluster.masters.filter((master) => master !== leader && master.child.running);
  const mb = {
    leader: Math.round(residentMb(leader.child.pid)),
    leader_peak: Math.round(peakResidentMb(leader.child.pid)),
    standby: Math.round(Math.max(...standbys.map(({ child }) => residentMb(child.pid)))),
    etcd_member: Math.round(Math.max(...scene.etcdPids.map(residentMb))),
    etcd_data: Math.round((await scene.cluster.operator.status()).storeUsedBytes / 2 ** 20),
    simulated_agents: Math.round(scene.agents.pids.reduce((sum, pid) => sum + residentMb(pid), 0)),
  };
  const value = Object.entries(mb).map(([name, size]) => `${name.replace("_", " ")} ${size}`);
  findings.add({ name: "  memory, MB", value: value.join(", ") }, { [`${phase}_mb`]: mb });
  run.figures[`the leader's memory ${phase} the failover, MB`] = mb.leader;
  return clients.short.launches.filter((launch) => launch.startedAt >= startedAt).map(({ ms }) => ms);
}

export function addLatencies({ findings }: Run, { short, reader }: Clients, phase: string, since: number): void {
  for (const [key, name, timings] of [
    ["launch", "a launch until TASK_RUNNING", short.launches],
    ["read", "a page", reader.reads],
  ] as const) {
    const summary = summarize(timings.filter(({ startedAt }) => startedAt >= since).map(({ ms }) => ms));
    findings.add({ name: `  ${name}`, value: spread(summary) }, { [`${phase}_${key}_ms`]: summary });
  }
}

/** Adds the leader's longest pauses since the previous call. */
export async function addPauses({ findings }: Run, phase: string, leader: MasterProcess): Promise<void> {
  const runtime = await runtimeOf(leader);
  const step = phase === "build" ? undefined : await stepOf(leader);
  const pauses = [
    ...(step === undefined ? [] : [`step ${round(step.ms)} ms (${step.of})`]),
    ...(runtime === undefined
      ? []
      : [
          `stall ${runtime.longestStallMs} ms`,
          // The masters of `--against` do not report these.
          ...(runtime.longestBusyMs === undefined ? [] : [`${runtime.stallProcessorMs} ms of it computing`, `computing ${runtime.longestBusyMs} ms`]),
          `collection ${runtime.longestCollectionMs} ms; heap ${runtime.heapMb} of ${runtime.heapLimitMb} MB`,
        ]),
  ];
  findings.add({ name: "  the leader's longest", value: pauses.join(", ") || "no answer" }, { [`${phase}_leader`]: { ...runtime, step } });
}

/** Compares the long tasks as the frameworks, the agents and the leader count them. A few short tasks are running too. */
export async function addTaskCounts({ scene, findings }: Run, { short, reader }: Clients): Promise<void> {
  const now = Date.now();
  await scene.until(
    () => scene.agents.hasCountedSince(now),
    () => "waiting for the agents' counts",
  );
  const { running, lost } = scene.long;
  const onLeader = (await scene.cluster.operator.status()).tasks["TASK_RUNNING"] ?? 0;
  const onAgents = scene.agents.counts.running;
  const isComplete = lost === 0 && Math.min(onLeader, onAgents) >= running;
  findings.add(
    {
      name: "scale: long tasks lost",
      value: `${lost}; with short ones, ${onLeader} run for the leader and ${onAgents} on agents`,
      goal: "0",
      met: isComplete,
    },
    { long_tasks_lost: lost, running_for_leader: onLeader, running_on_agents: onAgents },
  );
  const { failedCalls, failedTasks } = short.framework;
  findings.add(
    { name: "  short tasks", value: `${short.finished} finished, ${failedTasks} dropped; ${failedCalls} calls and ${reader.failures} reads failed` },
    { short_finished: short.finished, short_dropped: failedTasks, failed_calls: failedCalls, failed_reads: reader.failures },
  );
  if (!isComplete) throw new Error("tasks were lost");
}
