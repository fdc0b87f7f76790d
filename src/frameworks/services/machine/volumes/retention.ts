/** Ends the retention of volumes that were set aside: they are destroyed only if their host is in contact and their disk works at that time. */
import { diskConditionOf } from "../instances/failed-disks.ts";
import type { State } from "../state.ts";
import { mayDestroy } from "./destruction.ts";
import { expiryOf, purgeRemoval, saveRemoval } from "./removals.ts";
import type { Removal } from "./volume-state.ts";
import { beginRelease, endRelease } from "./volumes.ts";

/** How long after the end of a retention the masters may confirm that the host is in contact. */
export const CONFIRMATION_MS = 60_000;

/** Call it with the masters' answer about an agent. */
export function endRetentions(state: State, agentId: string, isRegistered: boolean): void {
  const isHostInContact = isRegistered && state.instances.silentHosts.get(agentId) === undefined;
  for (const { serviceId, disks } of [...state.volumes.byAgent.get(agentId)]) {
    const removal = state.volumes.removals.get(serviceId);
    const expiry = removal?.record.setAside && expiryOf(state, removal.record);
    if (expiry === undefined || expiry > state.now) continue;
    const doesDiskWork = diskConditionOf(state, { agentId, disks }) === undefined;
    const destruction = { reason: "setAsideExpired", isHostInContact, doesDiskWork } as const;
    if (mayDestroy(destruction) && state.now < expiry + CONFIRMATION_MS) purgeRemoval(state, removal!, destruction);
    else awaitHostAgain(state, removal!);
  }
}

export function awaitHostAgain(state: State, { key, record, volumes }: Removal): void {
  state.deadlines.clear(`removal:${key}`);
  saveRemoval(state, { ...record, setAside: { ...record.setAside!, awaitsHost: true }, keptUntil: undefined });
  // A release keeps the offers of the host coming.
  for (const volume of volumes.values()) {
    endRelease(state, volume.token);
    beginRelease(state, volume);
  }
}
