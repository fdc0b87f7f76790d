/**
 * Plans in which services have standby copies: their users' commands, and the faults that concern copies.
 *
 * These services replace the other services and cron. The agents run their real code for copies, over an in-memory snapshot store,
 * transport and lease watchdog.
 *
 * - Services: There are three services. The first is recovered by hand, and the second automatically. The releases of the third add and
 *   remove its copy. Each instance writes four times a second. In half of the seeds, two further services share the volumes of the second
 *   and the third (I75).
 * - Commands: The same commands as in other seeds with services, and also moves, recoveries, returns to an earlier snapshot, and `data
 *   restore copy --as`. The user states that a host is off only if it is.
 * - Faults: Half of the faults of other seeds with services. In addition, the host of an instance that writes loses power, or is cut off
 *   from the masters, the agents or both. A *set* (the volumes of one instance) becomes full, or a host cannot keep snapshots. The masters
 *   or etcd fail for longer than a lease. Some restores lose all of etcd's data.
 * - Checks: I67 to I74 compare what each instance found with what its predecessors wrote, and with every change of a set. They take the
 *   place of I41's check of the data. I80 compares each move with the pulls of the guests' image, which take two seconds.
 * - Healing: The user also recovers an instance whose host is gone, accepts an index if the status advises that after a restore, and
 *   restarts an instance without snapshots. Wall clocks are corrected. Each instance must then get a current copy.
 */
import { diskFaultNames } from "../../history/disk-faults.ts";
import { Chance } from "../world/chance.ts";
import { drawSecondDiskFaults, drawsDiskFaults } from "../disks/plan.ts";
import { type Fault, type FaultName, healAt, type Plan, QUIET_MS } from "../plan.ts";
import { byTime, drawTimes } from "../timing.ts";

export const copyFaultNames = ["loseWriterHost", "isolateWriter", "cutWriterFromMasters", "cutAgentsApart", "fullSnapshots", "noSnapshots"] as const;
export type CopyFaultName = (typeof copyFaultNames)[number];

const copyCommandNames = ["move", "moveTo", "recover", "goBack", "recoverAs", "purgeReplaced"] as const;

export interface CopyCommand {
  readonly at: number;
  readonly name: (typeof copyCommandNames)[number];
  /** Selects the instance, and the command's arguments. */
  readonly target: number;
}

/** The last ones outlast a lease and the recovery that follows it. */
const DURATIONS_MS = [2_000, 9_000, 16_000, 30_000, 45_000];
/** A restore with this target returns to the first backup, which has no services. */
const ALL_BACKUPS = 99;

/** Takes a plan with services and cron, and leaves cron out. Half of its kinds of faults and commands stay, so that moves and recoveries also finish. */
export function withCopies(plan: Plan): Plan {
  const isKept = ({ name }: { readonly name: string }): boolean => new Chance(plan.seed, `copies/keeps/${name}`).happens(0.5);
  const builtIn = plan.builtIn!;
  const kept = plan.faults.filter(isKept);
  const outages = [...copyFaultNames, "killAllMasters", "storeWithoutQuorum", ...(drawsDiskFaults(plan) ? diskFaultNames : [])] as const;
  const faults = [...kept, ...outages.flatMap((name) => drawFaults(plan, name)), ...drawRestore(plan, kept), ...drawSecondDiskFaults(plan)];
  const commands = builtIn.commands.filter((command) => command.name === "update" || (isKept(command) && !command.name.endsWith("Job")));
  const frameworks = plan.frameworks.map((framework) => ({ ...framework, jobs: 0 }));
  // Every second seed has guests, both of consecutive seeds and of every 32nd.
  const hasGuests = (plan.seed + (plan.seed >> 5)) % 2 === 1;
  return { ...plan, frameworks, faults: byTime(faults), builtIn: { ...builtIn, commands, hasGuests, copies: byTime(drawCommands(plan)) } };
}

function drawFaults(plan: Plan, name: FaultName): Fault[] {
  const chance = new Chance(plan.seed, `copies/${name}`);
  const times = drawTimes(plan, chance, name === "loseWriterHost" ? 0.6 : 0.25, [45_000, 80_000]);
  return times.map((at) => ({ at, name, target: chance.integer(0, 99), forMs: Math.round(chance.pick(DURATIONS_MS) * chance.between(0.8, 1.2)) }));
}

/** It comes late, so that the backup lacks moves and recoveries. */
function drawRestore(plan: Plan, others: readonly Fault[]): Fault[] {
  const chance = new Chance(plan.seed, "copies/restoreBackup");
  if (!chance.happens(0.25) || others.some(({ name }) => name === "mistakeBackup" || name === "restoreBackup")) return [];
  const target = chance.pick([0, 1, 1, 2, 2, ALL_BACKUPS]);
  return [{ at: chance.integer(5 * QUIET_MS, healAt(plan) - 1), name: "restoreBackup", target, forMs: 2_000 }];
}

function drawCommands(plan: Plan): CopyCommand[] {
  return copyCommandNames.flatMap((name) => {
    const chance = new Chance(plan.seed, `copies/${name}`);
    const times = name === "recover" ? drawTimes(plan, chance, 0.8, [3_000, 8_000]) : drawTimes(plan, chance, 0.6, [15_000, 40_000]);
    return times.map((at) => ({ at, name, target: chance.integer(0, 999) }));
  });
}
