/** The names of the simulated faults of disks, which plans draw and checkers read. */

/** These strike one host. `stallDisks` strikes all of them, as shared storage does. */
export const hostDiskFaultNames = ["hangDisk", "failDisk", "readOnlyDisk"] as const;
export const diskFaultNames = [...hostDiskFaultNames, "stallDisks"] as const;
export type DiskFaultName = (typeof diskFaultNames)[number];

export function isDiskFault({ name }: { readonly name: string }): boolean {
  return diskFaultNames.some((each) => each === name);
}
