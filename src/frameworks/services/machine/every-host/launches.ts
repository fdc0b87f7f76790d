/** Creates the instance of an empty slot. It is pinned to its agent, so it is served before the tasks that could run anywhere. */
import type { Offer } from "../../../../sdk/index.ts";
import { launchInstance } from "../tasks/launches.ts";
import { backoffKey, type State } from "../state.ts";
import type { Coverage, Slot } from "./roster.ts";
import { examineAgent, reviewCoverage, SELECTION_BUDGET } from "./selection.ts";
import { launchedOn, setSlotVersion } from "./slots.ts";
import { versionFor } from "./versions.ts";

/** Returns whether it created an instance. An instance that is stopping or unreachable still occupies its slot. */
export function fillSlot(state: State, coverage: Coverage, slot: Slot): boolean {
  const { service } = coverage;
  const isOccupied = slot.newest?.phase === "waiting" || launchedOn(state, coverage, slot.agentId) !== undefined;
  const runVersion = versionFor(service, slot);
  if (isOccupied || runVersion === undefined) return false;
  if (slot.runVersion !== undefined) setSlotVersion(state, coverage, slot, runVersion);
  const until = service.backoffs.get(backoffKey(slot.index, runVersion))?.until ?? 0;
  if (until > state.now) {
    state.deadlines.setEarlier(`service:${service.record.id}`, until);
    return false;
  }
  slot.newest = launchInstance(state, service, slot.index, runVersion, false, slot.agentId);
  return true;
}

/**
 * Call this before the tracker sees the offer. The offer of a new agent, or of the resources that an old instance has just released,
 * can arrive before the service is converged. Other services that are waiting would then take all of it.
 */
export function fillOfferedHost(state: State, { agentId: id, hostname, attributes, domain }: Offer): void {
  const { roster } = state;
  const agentId = id?.value ?? "";
  if (roster.coverages.size === 0) return;
  if (roster.get(agentId)?.state !== "active") roster.update({ agentId, state: "active", hostname, attributes, domain });
  const agent = roster.get(agentId)!;
  let budget = SELECTION_BUDGET;
  for (const service of roster.coverages.keys()) {
    const coverage = reviewCoverage(state, service);
    if (coverage === undefined) continue;
    if (agent.serial > coverage.seenSerial && budget > 0) budget -= examineAgent(state, coverage, agent);
    const slot = coverage.slots.get(agentId);
    if (slot !== undefined && fillSlot(state, coverage, slot)) state.dirty.add(service);
  }
}
