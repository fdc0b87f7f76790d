/** Applies the masters' reports of silent hosts to the instances on them. listing.ts, replacements.ts and surplus.ts act on the result. */
import type { Offer, SchedulerEvent } from "../../../../sdk/index.ts";
import { reviewInstance } from "./instances.ts";
import { keys, type SilenceRecord } from "../records.ts";
import type { State } from "../state.ts";

/** Keeps one step short when a zone is lost. The other hosts follow in the next steps. */
const INSTANCES_PER_STEP = 1_000;
const REFUSE_SECONDS = 1;

export function followHosts(state: State, event: SchedulerEvent): void {
  for (const agentId of state.hosts.handle(event, state.now)) state.changedHosts.add(agentId);
}

export function reviewHosts(state: State): void {
  for (const agentId of state.hosts.expire(state.now)) state.changedHosts.add(agentId);
  let budget = INSTANCES_PER_STEP;
  for (const agentId of state.changedHosts) {
    if (budget <= 0) return;
    state.changedHosts.delete(agentId);
    storeSilence(state, agentId);
    const instances = state.instancesByAgent.get(agentId);
    budget -= 1 + instances.size;
    for (const instance of instances) reviewInstance(state, instance);
  }
}

/** An offer can arrive before its host's return has been applied. Constraints would then overlook the instances on that host. */
export function declineIfSilent(state: State, { id, agentId }: Offer): boolean {
  const agent = agentId?.value ?? "";
  if (state.hosts.get(agent) === undefined && !state.changedHosts.has(agent)) return false;
  state.calls.push({ type: "decline", offerId: id?.value ?? "", refuseSeconds: REFUSE_SECONDS });
  return true;
}

/** Without the record, the next term would list the host's instances until the masters have reported it again. */
function storeSilence(state: State, agentId: string): void {
  const silence = state.hosts.get(agentId);
  if (silence === undefined) {
    if (state.storedHosts.delete(agentId)) state.delete(keys.silence(agentId));
  } else if (!state.storedHosts.has(agentId) && !state.isStoreFull && state.instancesByAgent.get(agentId).size > 0) {
    state.storedHosts.add(agentId);
    state.put("", keys.silence(agentId), { agentId, state: silence.state } satisfies SilenceRecord);
  }
}
