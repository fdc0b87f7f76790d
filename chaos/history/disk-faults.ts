/** The names of the faults of disks, which plans draw and checkers read. */

/** These strike one host. `stallDisks` strikes all of them, as shared storage does. */
export const hostDiskFaultNames = ["hangDisk", "failDisk", "readOnlyDisk"] as const;
export const diskFaultNames = [...hostDiskFaultNames, "stallDisks"] as const;
/** These strike the second disk of a host. Only `ARCHIVE` has volumes there. */
export const secondDiskFaultNames = ["hangSecondDisk", "readOnlySecondDisk"] as const;
export type DiskFaultName = (typeof diskFaultNames)[number] | (typeof secondDiskFaultNames)[number];

export const ARCHIVE = "/archive";

/** The faults of runs with real processes. The other names here belong to the simulation. */
export const REAL_DISK_FAULT: RegExp = /^(hang|fail|read-only)-(agent|etcd|etcd-leader)-disk$/;

/** Whether it strikes the disk of a work directory. */
export function isDiskFault({ name }: { readonly name: string }): boolean {
  return diskFaultNames.some((each) => each === name);
}

export function isSecondDiskFault({ name }: { readonly name: string }): boolean {
  return secondDiskFaultNames.some((each) => each === name);
}
