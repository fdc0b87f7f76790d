/**
 * Plans in which a batch framework keeps the cluster full, so that every other task needs a preemption.
 *
 * Two other frameworks, or services and cron, compete for that room (I59, I60, I61).
 */
import { Chance } from "./world/chance.ts";
import type { FrameworkPlan } from "./actors/frameworks.ts";
import { type Fault, healAt, LEADER, type Plan, QUIET_MS } from "./plan.ts";

/** Only the SDK keeps calls in order, which the withdrawal of a claim relies on. */
const COMMON = { failoverTimeoutS: 3_600, partitionAware: true, sdk: true, forgetsAck: 0, jobMs: 4_000 } as const;
/** More than any of these clusters has room for. */
const BATCH_TASKS = 40;

function batchFramework({ frameworks: [drawn] }: Plan): FrameworkPlan {
  const { inExecutors, grouped } = drawn!;
  return {
    ...COMMON,
    name: "f1",
    priority: "batch",
    services: BATCH_TASKS,
    jobs: 0,
    ...(inExecutors && { inExecutors }),
    ...(grouped && { grouped }),
  };
}

/** For a plan with services and cron, whose task trackers make the claims. */
export function withBatchLoad(plan: Plan): Plan {
  return { ...plan, frameworks: [batchFramework(plan)] };
}

/** No agent is drained or stays broken, so every claim above `batch` can be met. Extra failovers strike between preemptions and launches. */
export function withClaimants({ broken: _broken, ...drawn }: Plan): Plan {
  const claimant = { ...COMMON, services: 2, lateServices: 1, jobs: 25 };
  const frameworks: FrameworkPlan[] = [
    batchFramework(drawn),
    { ...claimant, name: "f2", priority: "normal" },
    { ...claimant, name: "f3", priority: "critical" },
  ];
  const chance = new Chance(drawn.seed, "priorities");
  const failovers = Array.from({ length: 12 }, (): Fault => {
    return { at: chance.integer(QUIET_MS, healAt(drawn) - 1), name: chance.pick(["stepDown", "killAtCommit"] as const), target: LEADER, forMs: 300 };
  });
  // Later kills would make room for the late services, and hide a master that no longer preempts.
  const actions = drawn.actions.filter(({ at }) => at < healAt(drawn));
  return { ...drawn, agents: 3, frameworks, actions, orders: [], faults: [...drawn.faults, ...failovers].sort((a, b) => a.at - b.at) };
}
