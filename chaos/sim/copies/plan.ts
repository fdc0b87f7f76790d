/** Plans in which services have standby copies: their users' commands, and the faults that concern copies. */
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
