/**
 * Lets several tests share one leader failure followed by one agent failure, because the restarts dominate their running time.
 * Each test is a generator that yields the event it waits for. A failing test does not stop the others.
 */
import type { ExecutionContext } from "ava";
import type { ProcessCluster } from "../../support/clusters/process-cluster.ts";
import { shared } from "./cluster.ts";

type Event = "the leader is dead" | "the agent is dead" | "the agent is back";
type FailureScenario = (cluster: ProcessCluster) => AsyncGenerator<Event, void>;

const scenarios: FailureScenario[] = [];
let failures: Promise<ReadonlyMap<FailureScenario, unknown>> | undefined;

/** Registers a scenario and returns its AVA test function. The first of these functions to be called runs all scenarios. */
export function throughDeaths(scenario: FailureScenario): (t: ExecutionContext) => Promise<void> {
  scenarios.push(scenario);
  return async (t) => {
    failures ??= runScenarios(shared());
    const failed = await failures;
    if (failed.has(scenario)) throw failed.get(scenario);
    t.pass();
  };
}

async function runScenarios(cluster: ProcessCluster): Promise<ReadonlyMap<FailureScenario, unknown>> {
  const failed = new Map<FailureScenario, unknown>();
  const waiting = new Map<FailureScenario, Event | "the end">();
  const running = scenarios.map((scenario) => [scenario, scenario(cluster)] as const);
  const resume = async (event?: Event): Promise<void> => {
    for (const [scenario, steps] of running) {
      if (waiting.get(scenario) !== event) continue;
      const next = await steps.next().catch((error: unknown) => void failed.set(scenario, error));
      waiting.set(scenario, next?.value ?? "the end");
    }
  };
  const [agent] = cluster.agents;
  await resume();
  await cluster.kill(await cluster.leader());
  await resume("the leader is dead");
  await cluster.kill(agent!);
  await resume("the agent is dead");
  agent!.start();
  await cluster.whole();
  await resume("the agent is back");
  return failed;
}
