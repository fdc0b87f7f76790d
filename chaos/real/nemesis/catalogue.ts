/** The faults of `--nemesis all`, and those that must be named. */
import type { Ability } from "../host/abilities.ts";
import { killUserFramework } from "../user-framework/fault.ts";
import type { FaultKind } from "./fault.ts";
import { diskFaults } from "./faults/disks.ts";
import { executorFaults } from "./faults/executors.ts";
import { failedDiskFaults } from "./faults/failed-disks.ts";
import { imageFaults } from "./faults/images.ts";
import { limitFaults } from "./faults/limits.ts";
import { linkFaults } from "./faults/links.ts";
import { monitorFaults } from "./faults/monitors.ts";
import { processFaults } from "./faults/processes.ts";
import { storeFaults } from "./faults/store.ts";

export function allFaults(agentPingTimeoutMs: number): readonly FaultKind[] {
  return [
    ...processFaults,
    ...executorFaults,
    ...imageFaults,
    ...monitorFaults,
    ...linkFaults(agentPingTimeoutMs),
    ...diskFaults,
    ...failedDiskFaults,
    ...storeFaults,
    ...limitFaults,
  ];
}

/** Includes the faults that `--nemesis all` leaves out. */
export function namedFaults(agentPingTimeoutMs: number): readonly FaultKind[] {
  return [...allFaults(agentPingTimeoutMs), killUserFramework];
}

/** Why this fault cannot be done with these abilities; undefined if it can. */
export function obstacle({ needs }: FaultKind, abilities: readonly Ability[]): string | undefined {
  for (const name of needs) {
    const ability = abilities.find((each) => each.name === name);
    if (ability === undefined) return `${name} was not tried`;
    if (ability.problem !== undefined) return `${ability.what}: ${ability.problem}`;
  }
  return undefined;
}
