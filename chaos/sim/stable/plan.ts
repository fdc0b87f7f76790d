/**
 * Turns a plan with services and cron into one with stable addresses, and a service with `restartPolicy` in place of cron.
 *
 * The agents' own feed polls the framework's own endpoint. An in-memory table for each host stands for `HostGroupTables`, iptables and
 * Unbound.
 *
 * - Services: Three services share a group, and the addresses of two collide. They get the same commands as in other seeds with services.
 *   The instances of a fourth succeed or fail after up to 30 s. It has no volumes, and is updated, restarted and scaled.
 * - Faults: The faults of other seeds with services. In addition, an agent learns of a takeover up to 40 s late, a poll takes up to 25 s,
 *   and an update of a host's containers takes up to 35 s.
 * - Checks: I78 compares the kills with the table that is in effect on each host. A container gets the address of another service whenever
 *   its agent allows that, and I81 compares this with the tables. I79 compares the launches with the exits that were reported to the
 *   framework.
 */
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
