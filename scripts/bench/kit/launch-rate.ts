/** Measures how many tasks a second a cluster takes from its frameworks, and what one task costs each process. */
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import type { BenchmarkContext } from "./benchmark.ts";
import { AGENTS, BenchCluster, type ClusterOptions } from "./cluster.ts";
import { LoadFramework, type Plan } from "./load-framework.ts";
import { busySeconds, processorSecondsOfAll, totalProcessorSeconds } from "./processes.ts";
import { Simulated } from "./simulated.ts";

const WARM_UP_MS = 3_000;
const MEASURED_MS = 12_000;
const NEVER_MS = 3_600_000;

export interface Rate {
  readonly perSecond: number;
  readonly series: readonly number[];
  /** Processor time of each role for one task, in microseconds. */
  readonly cost: Readonly<Record<string, number>>;
  /** etcd's transactions for one task, barriers included. */
  readonly transactions: number;
}

export interface Kind extends Omit<Plan, "oncePerAgent"> {
  readonly name: string;
  readonly agents: number;
  readonly frameworks: number;
  /** The time that simulated agents take to start a task. Undefined means real agents and processes. */
  readonly startMs: number | undefined;
  /** The counter of the simulated agents. With real agents, the frameworks count the tasks that have ended. */
  readonly counted: "launches" | "forgotten";
}

/** Accepted, committed and received by an agent. */
export const LAUNCH_ONLY: Kind = {
  name: "launch only",
  agents: 200,
  frameworks: 4,
  perOffer: 50,
  startMs: NEVER_MS,
  command: "true",
  maxLive: Infinity,
  counted: "launches",
};

/** Run, ended, acknowledged and forgotten. */
export const WHOLE_LIFE: Kind = { ...LAUNCH_ONLY, name: "full life", startMs: 5, command: "sleep 0.1", maxLive: 1_000, counted: "forgotten" };
/** About 140 lives a second, which leaves most transactions nearly empty. */
export const EVERYDAY: Kind = { ...WHOLE_LIFE, name: "everyday", agents: 20, frameworks: 1, perOffer: 1, maxLive: 20 };
export const REAL_PROCESSES: Kind = { ...EVERYDAY, name: "processes", agents: 5, perOffer: 10, maxLive: 100, startMs: undefined, command: "true" };

export function conditionsOf({ agents, frameworks, perOffer, startMs, command }: Kind): string {
  const hosts = `${agents} ${startMs === undefined ? "real" : "simulated"} agents in one process`;
  return `${MEASURED_MS / 1_000} s after ${WARM_UP_MS / 1_000} s, frameworks: ${frameworks}, ${hosts}, up to ${perOffer} of "${command}" an offer`;
}

export const rateConditions: string = conditionsOf(LAUNCH_ONLY);

interface Progress {
  /** Wall clock, in milliseconds. */
  readonly at: number;
  readonly tasks: number;
}

interface Agents {
  readonly processorSeconds: () => number;
  readonly progress: (loads: readonly LoadFramework[]) => Progress;
}

export async function measureRate(
  context: BenchmarkContext & Pick<ClusterOptions, "identities">,
  kind: Kind,
  masterEnv: Readonly<Record<string, string>> = {},
): Promise<Rate> {
  await using cluster = await BenchCluster.start({ ...context, masterEnv });
  const agents = await startAgents(cluster, kind, context.progress);
  await cluster.rested();
  const leader = await cluster.leader();
  await using frameworks = new AsyncDisposableStack();
  const loads: LoadFramework[] = [];
  for (let i = 1; i <= kind.frameworks; i += 1) {
    loads.push(frameworks.use(await LoadFramework.start(cluster.addresses, `load-${i}`, cluster.identity("framework"))));
  }
  for (const load of loads) load.follow({ ...kind, oncePerAgent: false });
  await delay(WARM_UP_MS);
  const used = (): Record<string, number> => {
    const roles = {
      leader: totalProcessorSeconds([leader.child.pid]),
      standbys: totalProcessorSeconds(cluster.masters.filter((master) => master !== leader).map(({ child }) => child.pid)),
      etcd: totalProcessorSeconds(cluster.etcd.members.map(({ pid }) => pid ?? 0)),
      agents: agents.processorSeconds(),
      frameworks: totalProcessorSeconds([process.pid]),
    };
    if (kind.startMs !== undefined) return roles;
    // A log copier outlives its parent, so its time is not added to the agent's. It is part of what the machine spends on the rest.
    return { ...roles, rest: Object.values(roles).reduce((rest, seconds) => rest - seconds, busySeconds()) };
  };
  const transactionsBefore = await countTransactions(cluster);
  const [usedBefore, first] = [used(), agents.progress(loads)];
  let last = first;
  const series: number[] = [];
  while (series.length < MEASURED_MS / 1_000) {
    await delay(1_000);
    const now = agents.progress(loads);
    series.push(perSecond(last, now));
    last = now;
    context.progress(`${kind.name} ${series.at(-1)}/s`);
  }
  const usedAfter = used();
  const transactions = (await countTransactions(cluster)) - transactionsBefore;
  for (const load of loads) load.follow(undefined);
  const tasks = last.tasks - first.tasks;
  const states = loads.map(({ state }) => state).join("; ");
  if (loads.some(({ failedCalls, refused }) => failedCalls + refused > 0)) throw new Error(`calls failed or launches were refused; ${states}`);
  if (tasks === 0) throw new Error(`nothing was launched in ${MEASURED_MS / 1_000} s; ${states}`);
  const cost = Object.entries(usedAfter).map(([role, seconds]) => [role, Math.round(((seconds - usedBefore[role]!) / tasks) * 1e6)] as const);
  return { perSecond: perSecond(first, last), series, cost: Object.fromEntries(cost), transactions: transactions / tasks };
}

async function countTransactions({ etcd }: BenchCluster): Promise<number> {
  const metrics = await (await fetch(`${etcd.endpoints[0]}/metrics`)).text();
  return Number(/^etcd_server_proposals_committed_total (\S+)$/m.exec(metrics)?.[1]);
}

/** A process that gets no processor time may report nothing new for a second. */
function perSecond(from: Progress, to: Progress): number {
  return to.at === from.at ? 0 : Math.round(((to.tasks - from.tasks) / (to.at - from.at)) * 1_000);
}

async function startAgents(cluster: BenchCluster, { agents: count, startMs, counted }: Kind, progress: (text: string) => void): Promise<Agents> {
  if (startMs === undefined) {
    const { pid } = await cluster.spawn("agents-process", [join(cluster.directory, AGENTS), cluster.addresses.join(","), String(count)]);
    await cluster.whole(count);
    return {
      processorSeconds: () => processorSecondsOfAll(pid),
      progress: (loads) => ({ at: Date.now(), tasks: loads.reduce((sum, { ended }) => sum + ended, 0) }),
    };
  }
  const simulated = await Simulated.start(cluster, count, { startMs, resources: "cpus:100000;mem:100000000" });
  await simulated.confirmed(progress);
  return {
    processorSeconds: () => totalProcessorSeconds(simulated.pids),
    progress: () => ({ at: simulated.counts.at, tasks: simulated.counts[counted] }),
  };
}

export function costs({ cost }: Pick<Rate, "cost">): string {
  return Object.entries(cost)
    .map(([role, microseconds]) => `${role} ${microseconds}`)
    .join("  ");
}
