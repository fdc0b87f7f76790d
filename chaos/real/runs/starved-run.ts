/** Masters, agents and etcd have a twentieth of a core each from their start. With default settings, they must form a cluster and run tasks. */
import { Chance } from "../../sim/world/chance.ts";
import { AS_IN_PRODUCTION, pacesOf } from "../expectations.ts";
import { obstacle } from "../nemesis/catalogue.ts";
import { starveAll } from "../nemesis/faults/limits.ts";
import type { StarvedOrder } from "../orders.ts";
import { perform, type Performance, PLAIN_HOSTS, USUAL_RESOURCES } from "../performance.ts";

/** More than one launch for each of the jobs shows that tasks start and end, and that their resources are offered again. */
const JOBS = 2;

/** Resolves with the exit code. */
export async function starvedRun(order: StarvedOrder, performance: Performance): Promise<number> {
  const { stage, signal, tell } = performance;
  const problem = obstacle(starveAll, stage.abilities);
  if (problem !== undefined) throw new Error(`${starveAll.name} cannot be done here: ${problem}`);
  return perform(performance, {
    order,
    kinds: [starveAll],
    settings: AS_IN_PRODUCTION,
    paces: pacesOf(order.forMs),
    workload: "services",
    demanded: [starveAll.name],
    agentFlags: [USUAL_RESOURCES],
    ...PLAIN_HOSTS,
    startsStarved: true,
    play: {
      seed: order.seed,
      wants: { services: 6, jobs: JOBS, jobBeats: [2, 10], killEveryMs: undefined, reconcileEveryMs: 5_000, forgetsAck: 0 },
      guests: false,
      failoverTimeoutSeconds: 3_600,
    },
    async chaos(nemesis, _answersAgain, observed) {
      const launched = (): number => observed.cluster.frameworks[0]!.state?.launched ?? 0;
      const before = launched();
      const fault = { kind: starveAll, afterMs: 0, forMs: order.forMs, chance: new Chance(order.seed, starveAll.name) };
      await nemesis.play({ number: 1, faults: [fault], pauseMs: 0 });
      const launches = launched() - before;
      tell(`${launches} launches during the starvation`);
      if (launches <= JOBS && !signal.aborted) observed.complain("the cluster", `it made only ${launches} launches while it was starved`);
    },
  });
}
