/**
 * Adds the services and cron frameworks to a drawn plan: their users' commands, and faults of their instances.
 *
 * Such a plan has two instances of each framework, three agents, one or two masters, and 90 seconds of faults. The frameworks' HTTP APIs,
 * DNS and permissions are not simulated, and their wall clocks do not jump.
 *
 * - Services: Five services, two with volumes, are updated, scaled, rolled back, cancelled, removed and restored. Some releases never
 *   become ready, and are scaled meanwhile. Volumes are grown, wiped, set aside, switched back and purged.
 * - Cron: Four scheduled jobs with different policies, and a job with a parent. Runs are requested and killed.
 * - Faults: Half of the kinds of fault that the seed would otherwise have, with additional restores, safe drains and partitions of agents.
 *   Instances of the frameworks are stopped, frozen, cut off and killed, some directly before or after a launch. etcd is nearly full, or
 *   the frameworks' stores are full.
 * - Checks: The frameworks' sessions are recorded, so the core's invariants are checked, together with I37, I38, I43 to I48 and I65. After
 *   a restore or the loss of an instance, I44 is not checked until the service is complete again. Cron's history is not checked if its
 *   store was full.
 * - Healing: Everything is healed. A simulated user replaces broken and cancelled releases, and accepts the replacements of lost volumes.
 *   After a restore, the user gives up lost volumes and instances, with `snapshot accept` where needed. Everything else must converge
 *   within five minutes, and only a restore may leave a volume without a service.
 *
 * Some of these plans have further workloads:
 *
 * - A quarter of them, or all with `--releases`, run services with release steps instead of the services above (releases-workload.ts).
 * - A third of them also run a service on every host (I62), unless they have release steps.
 * - From seed 1,000 on, half of those without release steps also run services with host paths (../host-paths).
 */
import { Chance } from "../world/chance.ts";
import { type CopyCommand, withCopies } from "../copies/plan.ts";
import { type CanariesPlan, withCanaries } from "../canaries/plan.ts";
import { type HostPathsPlan, withHostPaths } from "../host-paths/plan.ts";
import { withHostEpisodes } from "../hosts/plan.ts";
import { type AlertsPlan, type AutoscalePlan, withHostAlerts, withMonitoring } from "../monitoring/plan.ts";
import type { Order } from "../orders.ts";
import { withClones } from "../clones/plan.ts";
import { withCrowd } from "../crowd-plans.ts";
import { drawPlan, type Fault, healAt, type Plan, QUIET_MS, tasksOnly } from "../plan.ts";
import { withBatchLoad, withClaimants } from "../priority-plans.ts";
import { restorePlan } from "../restores/matrix.ts";
import { withStableAddresses, type WorkCommand } from "../stable/plan.ts";
import { BACKUP_EVERY_MS } from "../world/store.ts";
import { byTime, drawTimes } from "../timing.ts";

export const builtInFaultNames = [
  "killInstance",
  "killAllInstances",
  "killBeforeLaunch",
  "killAfterLaunch",
  "stopInstance",
  "freezeInstance",
  "cutInstance",
  "storeNearlyFull",
  "frameworkStoreFull",
] as const;
export type BuiltInFaultName = (typeof builtInFaultNames)[number] | "loseInstanceHost" | "pauseIngress";

const serviceCommandNames = [
  "update",
  "updateBroken",
  "scale",
  "scaleBroken",
  "rollback",
  "cancel",
  "halt",
  "kill",
  "grow",
  "remove",
  "restore",
  "purge",
  "wipe",
] as const;
const cronCommandNames = ["runJob", "killJob"] as const;
export type ServiceCommandName = (typeof serviceCommandNames)[number];
export type CronCommandName = (typeof cronCommandNames)[number];

export interface UserCommand {
  readonly at: number;
  readonly name: ServiceCommandName | CronCommandName;
  /** Selects the service or job, and the command's arguments. */
  readonly target: number;
}

const releaseCommandNames = ["release", "releaseDatabase", "releaseBroken", "applyAgain", "repeatRequest", "resize", "forceCancel"] as const;

export interface ReleaseCommand extends Omit<UserCommand, "name"> {
  readonly name: (typeof releaseCommandNames)[number];
}

export interface BuiltInPlan {
  /** If this is set, services with release steps take the place of the others. */
  readonly releases?: readonly ReleaseCommand[];
  /** If this is set, services with standby copies take the place of the others. */
  readonly copies?: readonly CopyCommand[];
  /** Further services share the volumes of two of those. */
  readonly hasGuests?: boolean;
  /** If this is set, the services framework has notification channels. */
  readonly alerts?: AlertsPlan;
  /** If this is set, an autoscaled service takes the place of the others, and of cron. */
  readonly autoscale?: AutoscalePlan;
  /** If this is set, services with stable addresses take the place of the others. */
  readonly hasStableAddresses?: boolean;
  /** If this is set, a service with `restartPolicy` takes the place of cron. */
  readonly work?: readonly WorkCommand[];
  /** If this is set, services that write to host paths run beside the others. */
  readonly hostPaths?: HostPathsPlan;
  /** If this is set, a service with canary releases runs beside the others. */
  readonly canaries?: CanariesPlan;
  readonly volumeRetentionMs: number;
  readonly commands: readonly UserCommand[];
}

/** `mixed` leaves it to the seed whether services and cron run, and whether hosts are checked. */
export type PlanKind =
  | "mixed"
  | "tasksOnly"
  | "builtIn"
  | "hosts"
  | "releases"
  | "priorities"
  | "copies"
  | "monitoring"
  | "stable"
  | "clones"
  | "crowds"
  | "restores";

/** The tests pin lower seeds for what they do without these frameworks. */
const FIRST_MIXED_SEED = 256;
/** These plans have more tasks, so they get a smaller cluster, fewer heartbeats and less time. */
const SIZE = { agents: 3, maxMasters: 2, heartbeatMs: 1_000, durationShare: 0.6 } as const;

export function planOfSeed(seed: number, kind: PlanKind = "mixed", durationMs?: number): Plan {
  if (kind === "restores") return restorePlan(seed);
  const plan = drawPlan(seed, durationMs);
  if (kind === "tasksOnly") return tasksOnly(plan);
  const isMixed = kind === "mixed" && seed >= FIRST_MIXED_SEED;
  if (isMixed && seed % 8 === 1) return withClaimants(plan);
  if (kind === "priorities") return seed % 3 === 0 ? withBatchLoad(withBuiltIn(plan)) : withClaimants(plan);
  if (kind === "hosts" || (isMixed && seed % 8 === 5)) return withHostAlerts(withHostEpisodes(plan));
  // These have few tasks, and their delays need the whole time.
  if (kind === "monitoring" || (isMixed && seed % 16 === 14))
    return withMonitoring(withBuiltIn({ ...plan, durationMs: plan.durationMs / SIZE.durationShare }));
  if (kind === "releases" || (isMixed && seed % 16 === 11)) return withCanaries(withReleases(withBuiltIn(plan)));
  if (kind === "copies" || (isMixed && seed % 32 === 7)) return withCopies(withBuiltIn(plan));
  if (kind === "stable" || (isMixed && seed % 16 === 12)) return withStableAddresses(withBuiltIn(plan));
  if (kind === "clones" || (isMixed && seed % 32 === 10)) return withClones(plan);
  if (kind === "crowds" || (isMixed && seed % 32 === 26)) return withCrowd(plan);
  if (kind === "builtIn" || (isMixed && seed % 4 === 3)) return withHostPaths(withBuiltIn(plan));
  return isMixed && seed % 2 === 0 ? { ...plan, hostChecks: true } : plan;
}

/** One small framework stays, to compete for offers. Everything is healed, because an instance waits for the agent of its volume. */
function withBuiltIn({ broken: _broken, ...drawn }: Plan): Plan {
  const plan = { ...drawn, durationMs: drawn.durationMs * SIZE.durationShare };
  const { volumes: _volumes, checked: _checked, ...other } = plan.frameworks[0]!;
  const chance = new Chance(plan.seed, "builtIn");
  const isDuringFaults = ({ at }: { readonly at: number }): boolean => at < healAt(plan);
  // Under all of the cluster's faults and their own, the frameworks would rarely finish a rollout.
  const clusterFaults = plan.faults.filter(({ name }) => new Chance(plan.seed, `builtIn/keeps/${name}`).happens(0.5));
  return {
    ...plan,
    hostChecks: true,
    agents: SIZE.agents,
    masters: Math.min(plan.masters, SIZE.maxMasters),
    heartbeatMs: SIZE.heartbeatMs,
    frameworks: [{ ...other, services: 1, jobs: Math.min(other.jobs, 3) }],
    actions: plan.actions.filter(isDuringFaults).filter(({ framework }) => framework === 0),
    faults: byTime([
      ...clusterFaults.filter(isDuringFaults),
      ...drawFaults(plan),
      ...drawRestore(plan),
      ...drawPartitions(plan),
      ...drawIngressPauses(plan),
    ]),
    orders: byTime([...plan.orders.filter(isDuringFaults).map(withEndOfWindow), ...drawDrains(plan)]),
    builtIn: { volumeRetentionMs: chance.pick([30_000, 86_400_000]), commands: byTime(drawCommands(plan)) },
  };
}

/** All faults of framework instances strike the services framework. */
function withReleases(plan: Plan): Plan {
  const releases = releaseCommandNames.flatMap((name) => {
    const chance = new Chance(plan.seed, `releases/${name}`);
    const times = name === "release" ? drawTimes(plan, chance, 1, [8_000, 20_000]) : drawTimes(plan, chance, 0.7, [12_000, 40_000]);
    return times.map((at) => ({ at, name, target: chance.integer(0, 999) }));
  });
  // Each backup then has a step that waits for the database, and that runs after the backup.
  const restoredAt = plan.faults.find(({ name }) => name === "restoreBackup")?.at ?? 0;
  for (let at = BACKUP_EVERY_MS; at < restoredAt; at += BACKUP_EVERY_MS) releases.push({ at: at - 1_000, name: "releaseDatabase", target: 1 });
  const faults = plan.faults.map((fault) => (builtInFaultNames.some((name) => name === fault.name) ? { ...fault, target: 0 } : fault));
  return { ...plan, faults, builtIn: { ...plan.builtIn!, commands: [], releases: byTime(releases) } };
}

/** Both frameworks avoid a host during its window, which the operator ends only by taking the machine down and up: for targets below 50. */
function withEndOfWindow(order: Order): Order {
  return order.name === "maintain" ? { ...order, target: order.target % 50 } : order;
}

function drawCommands(plan: Plan): UserCommand[] {
  return [...serviceCommandNames, ...cronCommandNames].flatMap((name) => {
    const chance = new Chance(plan.seed, `builtIn/${name}`);
    const share = name === "scaleBroken" ? 0.3 : 0.7;
    const times = name === "update" ? drawTimes(plan, chance, 1, [12_000]) : drawTimes(plan, chance, share, [20_000, 50_000]);
    return times.map((at) => ({ at, name, target: chance.integer(0, 999) }));
  });
}

function drawFaults(plan: Plan): Fault[] {
  return builtInFaultNames.flatMap((name) => {
    const chance = new Chance(plan.seed, `builtIn/${name}`);
    const times = drawTimes(plan, chance, name === "frameworkStoreFull" ? 0.1 : 0.4, [25_000, 70_000]);
    return times.map((at) => ({ at, name, target: chance.integer(0, 9), forMs: Math.round(chance.tailed(chance.pick([2_000, 8_000, 15_000]))) }));
  });
}

/** These last long enough for early replacements, which then meet rollouts, drains and restores. */
function drawPartitions(plan: Plan): Fault[] {
  const chance = new Chance(plan.seed, "builtIn/partition");
  const times = drawTimes(plan, chance, 0.3, [50_000]);
  return times.map((at) => ({ at, name: "cutAgentFromAll", target: chance.integer(0, 9), forMs: chance.integer(12_000, 30_000) }));
}

/** Most begin with a fault of the services framework, so that the ingress is late for the next term. Some outlast the limit of a drain. */
function drawIngressPauses(plan: Plan): Fault[] {
  if (plan.seed < FIRST_MIXED_SEED) return [];
  const chance = new Chance(plan.seed, "builtIn/pauseIngress");
  const takeovers = drawFaults(plan).filter(({ name, target }) => name.includes("Instance") && target % 2 === 0 && chance.happens(0.5));
  const times = [...takeovers.map(({ at }) => at), ...drawTimes(plan, chance, 0.3, [70_000])];
  return times.map((at) => ({ at, name: "pauseIngress", target: 0, forMs: chance.integer(5_000, 40_000) }));
}

function drawRestore(plan: Plan): Fault[] {
  const chance = new Chance(plan.seed, "builtIn/restoreBackup");
  if (!chance.happens(0.25) || plan.faults.some(({ name }) => name === "mistakeBackup")) return [];
  return [{ at: chance.integer(3 * QUIET_MS, healAt(plan) - 1), name: "restoreBackup", target: chance.integer(0, 3), forMs: 2_000 }];
}

function drawDrains(plan: Plan): Order[] {
  const chance = new Chance(plan.seed, "builtIn/drain");
  return drawTimes(plan, chance, 0.3, [70_000]).map((at) => ({ at, name: "drain", target: chance.integer(0, 99), forMs: 20_000, safe: true }));
}
