/** The faults of plans in which disks hang, fail or turn read-only while their agents keep answering. */
import type { Plan } from "../plan.ts";

/** These strike one host. `stallDisks` strikes all of them, as shared storage does. */
export const hostDiskFaultNames = ["hangDisk", "failDisk", "readOnlyDisk"] as const;
export const diskFaultNames = [...hostDiskFaultNames, "stallDisks"] as const;
export type DiskFaultName = (typeof diskFaultNames)[number];

/** The lower seeds are those of CI and of the planted bugs. */
const FIRST_SEED = 1_000;

export function drawsDiskFaults({ seed }: Pick<Plan, "seed">): boolean {
  return seed >= FIRST_SEED && seed % 3 === 0;
}

export function isDiskFault({ name }: { readonly name: string }): boolean {
  return diskFaultNames.some((each) => each === name);
}
