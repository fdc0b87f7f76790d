/**
 * Adds services that write to host paths to a plan with services and cron, and the commands that fill their hosts.
 *
 * One of the two services waits for its host, and the other must leave it (I92). No tunnel is blocked in these plans.
 */
import { healAt, type Plan } from "../plan.ts";
import { byTime, drawTimes } from "../timing.ts";
import { Chance } from "../world/chance.ts";

export interface HostPathCommand {
  readonly at: number;
  /** `crowd` sends a service that cannot give way to the host on which the target last started. */
  readonly name: "suspend" | "crowd" | "resume" | "update" | "kill";
  /** Selects the service. */
  readonly target: number;
}

export interface HostPathsPlan {
  /** The further fields of the service that may leave its host. */
  readonly writerFields: object;
  /** The policy of the service that waits for its host. Default: `wait`. */
  readonly filesPolicy?: "auto" | "wait";
  readonly commands: readonly HostPathCommand[];
}

/** The lower seeds are those of CI and of the other planted bugs. */
const FIRST_SEED = 1_000;
const WRITER_FIELDS: readonly object[] = [{}, { hostPathPolicy: "replace" }, { upgradeStrategy: { maxSurge: 0, maxUnavailable: 1 } }];
/** The services are deployed by then. */
const FIRST_COMMAND_MS = 8_000;
const CROWD_AFTER_MS = 2_000;

export function withHostPaths(plan: Plan): Plan {
  const chance = new Chance(plan.seed, "hostPaths");
  if (plan.seed < FIRST_SEED || healAt(plan) <= FIRST_COMMAND_MS || chance.happens(0.5)) return plan;
  const episodes = Array.from({ length: chance.integer(1, 3) }, (): HostPathCommand[] => {
    const [at, target] = [chance.integer(FIRST_COMMAND_MS, healAt(plan)), chance.integer(0, 999)];
    return [
      { at, name: "suspend", target },
      { at: at + CROWD_AFTER_MS, name: "crowd", target },
      { at: at + chance.integer(3_000, 15_000), name: "resume", target },
    ];
  });
  const others = (["update", "kill"] as const).flatMap((name) =>
    drawTimes(plan, chance, 0.7, [20_000, 50_000]).map((at) => ({ at, name, target: chance.integer(0, 999) })),
  );
  const commands = byTime([...episodes.flat(), ...others].filter(({ at }) => at < healAt(plan)));
  const hostPaths = { writerFields: chance.pick(WRITER_FIELDS), filesPolicy: chance.pick(["auto", "wait"] as const), commands };
  return { ...plan, builtIn: { ...plan.builtIn!, hostPaths } };
}
