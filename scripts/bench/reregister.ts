/** After a SIGKILL of the leader: from the next one's election until every agent's books are confirmed. */
import type { Benchmark, BenchmarkContext } from "./kit/benchmark.ts";
import { BenchCluster } from "./kit/cluster.ts";
import { LoadFramework } from "./kit/load-framework.ts";
import { processorSeconds } from "./kit/processes.ts";
import { percentile } from "./kit/samples.ts";
import { AGENTS_PER_CONNECTION, Simulated } from "./kit/simulated.ts";

const GOAL_S = 2.5;
const ROUNDS = 3;
const CONFIRMED_TIMEOUT_MS = 120_000;
/** As in the benchmarks of Mesos: agents, frameworks, tasks of each framework on each agent. */
const SIZES = [
  { agents: 2_000, frameworks: 5, tasks: 10 },
  { agents: 20_000, frameworks: 1, tasks: 5 },
] as const;

interface Size {
  readonly agents: number;
  readonly frameworks: number;
  readonly tasks: number;
}

interface Rounds {
  readonly seconds: number[];
  /** The successor's processor time for each agent, in microseconds. */
  readonly costs: number[];
}

export const reregister: Benchmark = async (context) => {
  const results: (Rounds & { name: string })[] = [];
  for (const size of context.agents?.map((agents) => ({ ...SIZES[1], agents })) ?? SIZES) {
    results.push({ name: `${size.agents}x${size.frameworks}x${size.tasks}`, ...(await measure(context, size)) });
  }
  const worst = (seconds: readonly number[]): number => Math.round(Math.max(...seconds) * 100) / 100;
  return {
    report: {
      reregister_s: Object.fromEntries(results.map(({ name, seconds }) => [name, worst(seconds)])),
      reregister_rounds: Object.fromEntries(results.map(({ name, seconds }) => [name, seconds])),
    },
    figures: Object.fromEntries(
      results.flatMap(({ name, seconds, costs }) => [
        [`${name} confirmed, median ms`, percentile(seconds, 0.5) * 1_000],
        [`${name} successor's processor time for an agent, µs`, percentile(costs, 0.5)],
      ]),
    ),
    lines: results.map(({ name, seconds, costs }) => ({
      name: `reregister ${name}: election until all confirmed`,
      value: `worst ${worst(seconds)} s of ${seconds.map((each) => each.toFixed(2)).join(", ")}; successor ${percentile(costs, 0.5)} µs an agent`,
      samples: seconds.length,
      goal: `≤ ${GOAL_S} s`,
      met: worst(seconds) <= GOAL_S,
    })),
    conditions: [
      `reregister: simulated agents, ${AGENTS_PER_CONNECTION} on one connection to each master, 10,000 to a process; ` +
        `each holds its tasks, all running and acknowledged`,
    ],
  };
};

async function measure(context: BenchmarkContext, size: Size): Promise<Rounds> {
  const { rounds = ROUNDS, progress } = context;
  await using cluster = await BenchCluster.start(context);
  const agents = await Simulated.start(cluster, size.agents, { resources: "cpus:64;mem:65536", light: true });
  await agents.confirmed(progress);
  await using frameworks = new AsyncDisposableStack();
  const perFramework = size.agents * size.tasks;
  for (let i = 0; i < size.frameworks; i += 1) {
    const load = frameworks.use(await LoadFramework.start(cluster.addresses, `load-${i + 1}`));
    load.follow({ command: "run", perOffer: size.tasks, oncePerAgent: true, maxLive: Infinity });
    await agents.until(
      () => load.running === perFramework,
      progress,
      () => `${load.running} of ${perFramework} tasks running`,
      () => load.state,
    );
  }
  const { seconds, costs }: Rounds = { seconds: [], costs: [] };
  while (seconds.length < rounds) {
    await cluster.whole(size.agents);
    await cluster.rested();
    const leader = await cluster.leader();
    const { epoch } = await cluster.operator.nextLeader();
    const usedBefore = new Map(cluster.masters.map(({ name, child }) => [name, processorSeconds(child.pid)]));
    leader.child.kill("SIGKILL");
    await cluster.operator.nextLeader(epoch, { timeoutMs: 60_000 });
    const { master, phases } = await cluster.leaderRecord(epoch, "agentsConfirmedMs", CONFIRMED_TIMEOUT_MS);
    if (phases?.agentsConfirmedMs === undefined || phases.electedMs === undefined) {
      const { agentsConfirmed } = await cluster.operator.status();
      throw new Error(`${master} recorded no time for its agents: ${JSON.stringify(phases)}; ${agentsConfirmed} of ${size.agents} are confirmed`);
    }
    seconds.push((phases.agentsConfirmedMs - phases.electedMs) / 1_000);
    const successor = cluster.masters.find(({ name }) => name === master)!;
    costs.push(Math.round(((processorSeconds(successor.child.pid) - usedBefore.get(master)!) / size.agents) * 1e6));
    progress(`${seconds.length} of ${rounds}  ${seconds.at(-1)!.toFixed(2)} s, ${costs.at(-1)} µs an agent`);
    if (seconds.length < rounds) await cluster.restart(leader);
  }
  return { seconds, costs };
}
