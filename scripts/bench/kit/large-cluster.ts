/** A large cluster under load, for the benchmarks that read it. */
import type { BenchmarkContext } from "./benchmark.ts";
import type { BenchCluster, MasterProcess } from "./cluster.ts";
import { LoadFramework, type Plan } from "./load-framework.ts";
import { Simulated } from "./simulated.ts";
import type { LongestSteps } from "../processes/step-times.ts";

export const AGENTS = 10_000;
export const TASKS = 100_000;
const MAX_SHORT = 500;
export const SHORT_TASKS: Plan = { command: "sleep 0.1", perOffer: 1, oncePerAgent: false, maxLive: MAX_SHORT };

/** Starts the simulated agents, their running tasks, and a framework that launches short tasks for as long as the result is not disposed. */
export async function loadLargeCluster(
  cluster: BenchCluster,
  progress: BenchmarkContext["progress"],
): Promise<AsyncDisposable & { readonly short: LoadFramework }> {
  const agents = await Simulated.start(cluster, AGENTS, { startMs: 5, resources: "cpus:64;mem:65536" });
  await agents.confirmed(progress);
  await using frameworks = new AsyncDisposableStack();
  const load = frameworks.use(await LoadFramework.start(cluster.addresses, "long"));
  load.follow({ command: "run", perOffer: TASKS / AGENTS, oncePerAgent: true, maxLive: Infinity });
  await agents.until(
    () => load.running === TASKS,
    progress,
    () => `${load.running} of ${TASKS} tasks running`,
    () => load.state,
  );
  const short = frameworks.use(await LoadFramework.start(cluster.addresses, "short"));
  short.follow(SHORT_TASKS);
  await agents.until(
    () => short.ended > MAX_SHORT,
    progress,
    () => `${short.ended} short tasks ended`,
    () => short.state,
  );
  const running = frameworks.move();
  return { short, [Symbol.asyncDispose]: () => running.disposeAsync() };
}

/** Returns the leader's longest step since the previous call, and the kind of its input. */
export async function longestStep({ child }: MasterProcess): Promise<{ readonly ms: number; readonly of: string }> {
  const { promise, resolve } = Promise.withResolvers<LongestSteps>();
  child.onMessage(resolve);
  child.send({});
  const [[of, ms] = ["none", 0]] = Object.entries(await promise).sort(([, a], [, b]) => b - a);
  return { ms, of };
}
