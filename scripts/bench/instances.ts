/** Measures what instances of services cost a secured master: their heap, their load from etcd, their first use, and a full garbage collection. */
import { mkdtempDisposable } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { EtcdCluster } from "../../src/cli/dev/etcd-cluster.ts";
import type { Benchmark, BenchmarkContext } from "./kit/benchmark.ts";
import { ownProgram } from "./kit/build.ts";
import { Child } from "./kit/child.ts";
import { AUTHORITY_KEY } from "./kit/identities.ts";
import { ETCD_QUOTA_BYTES, preload } from "./kit/preload.ts";
import { percentile, round } from "./kit/samples.ts";
import { instanceConditions } from "./kit/service-instances.ts";
import type { LoadCost } from "./processes/load-process.ts";
import { TASKS_PER_AGENT } from "./processes/preloaded.ts";

const AGENTS = 10_000;

export const instances: Benchmark = async (context) => {
  const { progress, rounds = 1 } = context;
  const agents = context.agents?.at(-1) ?? AGENTS;
  const count = agents * TASKS_PER_AGENT;
  await using etcd = await EtcdCluster.start({ members: 1, quotaBackendBytes: ETCD_QUOTA_BYTES });
  progress(`writing ${count} instances to etcd`);
  await preload(etcd.endpoints, agents, { isSecured: true });
  const costs: LoadCost[] = [];
  while (costs.length < rounds) {
    progress(`loading them, ${costs.length + 1} of ${rounds}`);
    const cost = await load(context, etcd.endpoints);
    if (cost.tasks !== count) throw new Error(`only ${cost.tasks} of ${count} instances were loaded and decrypted`);
    costs.push(cost);
  }
  const median = (of: (cost: LoadCost) => number | number[]): number => round(percentile(costs.flatMap(of), 0.5));
  const figures = {
    "heap for an instance, bytes": median(({ bytes }) => Math.round(bytes / count)),
    [`loading ${count}, ms`]: median((cost) => cost.load.ms),
    [`loading ${count}, processor ms`]: median((cost) => cost.load.processorMs),
    "then reading each once, processor ms": median((cost) => cost.firstUse.processorMs),
    "heap for an instance after that, bytes": median(({ bytesAfterUse }) => Math.round(bytesAfterUse / count)),
    "a full collection, ms": median(({ collections }) => collections.map(({ ms }) => ms)),
    "a full collection, processor ms": median(({ collections }) => collections.map(({ processorMs }) => processorMs)),
  };
  return {
    report: { instances: figures },
    figures,
    lines: Object.entries(figures).map(([name, value]) => ({ name: `instances: ${name}`, value: String(value) })),
    conditions: [
      `instances: ${instanceConditions}; encrypted in one etcd member; every figure includes the row of an agent for ${TASKS_PER_AGENT} instances`,
    ],
  };
};

async function load(context: BenchmarkContext, endpoints: readonly string[]): Promise<LoadCost> {
  await using directory = await mkdtempDisposable(join(tmpdir(), "mesarch-bench-load-"));
  const args = [endpoints.join(","), AUTHORITY_KEY];
  await using child = await Child.start<LoadCost>({ ...ownProgram(context, "load-process"), args, logFile: join(directory.path, "log") });
  const { promise, resolve } = Promise.withResolvers<LoadCost>();
  child.onMessage(resolve);
  child.send({});
  const cost = await Promise.race([promise, child.exited.then(() => undefined)]);
  if (cost === undefined) throw new Error(`the load failed:\n${child.logTail()}`);
  await child.exit();
  return cost;
}
