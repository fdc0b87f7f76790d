/** Adds, stores and removes the slots of a service that runs on every host. */
import { limits } from "../../definitions/limits.ts";
import type { Instance } from "../instances/instance-state.ts";
import { type HostRecord, keys } from "../records.ts";
import { backoffKey, type State } from "../state.ts";
import { Usage } from "../usage.ts";
import type { Coverage, Slot } from "./roster.ts";

const LIMIT_RETRY_MS = 60_000;

/** The slot takes the index of an instance that is already on the agent, or else the lowest free one. */
export function addSlot(state: State, coverage: Coverage, agentId: string): void {
  const message = exceededLimit(state, coverage);
  if (message !== undefined) {
    coverage.limit ??= { message, retryAt: state.now + LIMIT_RETRY_MS };
    return;
  }
  const { usedIndexes } = coverage;
  while (usedIndexes.has(coverage.firstFreeIndex)) coverage.firstFreeIndex += 1;
  const existing = launchedOn(state, coverage, agentId)?.record.index;
  const index = existing === undefined || usedIndexes.has(existing) ? coverage.firstFreeIndex : existing;
  rememberSlot(state, coverage, { agentId, index, runVersion: undefined });
}

export function rememberSlot(state: State, { service, slots, usedIndexes }: Coverage, slot: Slot): void {
  slots.set(slot.agentId, slot);
  usedIndexes.add(slot.index);
  state.usage.add(service.record.owner.principal, { instances: 1 });
}

export function removeSlot(state: State, coverage: Coverage, slot: Slot): void {
  const { service, slots, usedIndexes } = coverage;
  setSlotVersion(state, coverage, slot, undefined);
  slots.delete(slot.agentId);
  usedIndexes.delete(slot.index);
  coverage.firstFreeIndex = Math.min(coverage.firstFreeIndex, slot.index);
  // The next host with this index must not inherit these.
  service.healthRestarts.delete(slot.index);
  if (slot.newest !== undefined) service.backoffs.delete(backoffKey(slot.index, slot.newest.record.runVersion));
  state.usage.add(service.record.owner.principal, { instances: -1 });
}

export function setSlotVersion(state: State, { service }: Coverage, slot: Slot, runVersion: string | undefined): void {
  if (slot.runVersion === runVersion) return;
  slot.runVersion = runVersion;
  const { id: serviceId, owner } = service.record;
  const { agentId, index } = slot;
  const key = keys.host(serviceId, agentId);
  if (runVersion === undefined) state.delete(key);
  else state.put(owner.principal, key, { serviceId, agentId, index, runVersion } satisfies HostRecord);
}

export function launchedOn(state: State, { service }: Coverage, agentId: string): Instance | undefined {
  return state.instances.byAgent
    .get(agentId)
    .values()
    .find((instance) => instance.service === service);
}

function exceededLimit({ usage, settings }: State, { service, slots }: Coverage): string | undefined {
  if (slots.size >= limits.hosts) return `one service may run on at most ${limits.hosts} hosts`;
  const growth = new Usage();
  growth.add(service.record.owner.principal, { instances: 1 });
  return usage.exceededBy(growth, settings);
}
