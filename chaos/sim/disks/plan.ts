/**
 * The plans in which disks hang, fail or turn read-only while their agents keep answering.
 *
 * From seed 1,000 on, every third seed that loses hosts has such disks, on a host, a zone or all hosts at the same time. So do the seeds
 * with copies. In half of them each host has a second disk, which fails too. I83, I84 and I89 check them.
 */
import { ARCHIVE, isSecondDiskFault, secondDiskFaultNames } from "../../history/disk-faults.ts";
import type { SimService } from "../built-in/service-definitions.ts";
import { AUTOMATIC } from "../copies/services.ts";
import { type Fault, healAt, type Plan } from "../plan.ts";
import { Chance } from "../world/chance.ts";

/** The lower seeds are those of CI and of the planted bugs. */
const FIRST_SEED = 1_000;
/** The services are deployed by then. */
const FIRST_FAULT_MS = 15_000;

export function drawsDiskFaults({ seed }: Pick<Plan, "seed">): boolean {
  return seed >= FIRST_SEED && seed % 3 === 0;
}

/** Half of the plans with failing disks get these, independently of their other faults. */
export function drawSecondDiskFaults(plan: Plan): Fault[] {
  const chance = new Chance(plan.seed, "second-disks");
  if (!drawsDiskFaults(plan) || chance.happens(0.5) || healAt(plan) <= FIRST_FAULT_MS) return [];
  return secondDiskFaultNames.map((name) => ({
    at: chance.integer(FIRST_FAULT_MS, healAt(plan) - 1),
    name,
    target: chance.integer(0, 99),
    forMs: chance.pick([10_000, 30_000, 60_000]),
  }));
}

export function hasSecondDisks({ faults }: Plan): boolean {
  return faults.some(isSecondDiskFault);
}

export function secondDiskServices(plan: Plan): SimService[] {
  const fields = plan.builtIn?.copies === undefined ? {} : { durability: AUTOMATIC };
  const fieldsOf: SimService["fieldsOf"] = (_release, size) => ({
    container: { volumes: [{ containerPath: "data", persistent: { type: "path", size } }] },
  });
  return hasSecondDisks(plan) ? [{ id: ARCHIVE, instances: 1, fields, fieldsOf, hasVolume: true }] : [];
}
