/** Turns a plan with services and cron into one with stable addresses, and a service with `restartPolicy` in place of cron. */
import { Chance } from "../world/chance.ts";
import type { Plan } from "../plan.ts";
import { byTime, drawTimes } from "../timing.ts";

const workCommandNames = ["update", "restart", "scale"] as const;

export interface WorkCommand {
  readonly at: number;
  readonly name: (typeof workCommandNames)[number];
  /** Selects the number of instances. */
  readonly target: number;
}

export function withStableAddresses(plan: Plan): Plan {
  const work = workCommandNames.flatMap((name) => {
    const chance = new Chance(plan.seed, `work/${name}`);
    return drawTimes(plan, chance, 0.6, [30_000, 70_000]).map((at) => ({ at, name, target: chance.integer(0, 999) }));
  });
  const commands = plan.builtIn!.commands.filter(({ name }) => name !== "runJob" && name !== "killJob");
  return { ...plan, builtIn: { ...plan.builtIn!, commands, hasStableAddresses: true, work: byTime(work) } };
}
