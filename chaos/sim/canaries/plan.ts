/**
 * Adds a service with canary releases to a plan with release steps.
 *
 * Such plans have that service from seed 1,000 on. Some of its releases are faulty, and its database and the ingress's reports fail at
 * times (I93).
 */
import { drawWindows, type Window } from "../monitoring/plan.ts";
import type { Plan } from "../plan.ts";
import { byTime, drawTimes } from "../timing.ts";
import { Chance } from "../world/chance.ts";

const COMMAND_NAMES = ["release", "releaseFaulty", "promote", "scale", "kill", "cancel", "halt"] as const;

export interface CanaryCommand {
  readonly at: number;
  readonly name: (typeof COMMAND_NAMES)[number];
  /** Selects the command's arguments. */
  readonly target: number;
}

export interface CanariesPlan {
  readonly instances: number;
  readonly commands: readonly CanaryCommand[];
  /** All versions answer with errors meanwhile. */
  readonly databaseOutages: readonly Window[];
  readonly reportLosses: readonly Window[];
}

/** The lower seeds are those of CI and of the other planted bugs. */
const FIRST_SEED = 1_000;

export function withCanaries(plan: Plan): Plan {
  if (plan.seed < FIRST_SEED) return plan;
  const commands = COMMAND_NAMES.flatMap((name) => {
    const chance = new Chance(plan.seed, `canaries/${name}`);
    const times = name.startsWith("release") ? drawTimes(plan, chance, 1, [30_000, 60_000]) : drawTimes(plan, chance, 0.6, [40_000, 80_000]);
    return times.map((at) => ({ at, name, target: chance.integer(0, 999) }));
  });
  const canaries = {
    instances: new Chance(plan.seed, "canaries").pick([1, 3, 4]),
    commands: byTime(commands),
    databaseOutages: drawWindows(plan, "database"),
    reportLosses: drawWindows(plan, "counts"),
  };
  return { ...plan, builtIn: { ...plan.builtIn!, canaries } };
}
