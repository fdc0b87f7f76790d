/** Applies the masters' reports of silent hosts to the instances on them. listing.ts, replacements.ts and surplus.ts act on the result. */
import type { Offer, SchedulerEvent } from "../../../../sdk/index.ts";
import { wakeSetsOn } from "../volumes/copies/sets.ts";
import { reviewDestination } from "../placement/rebalance.ts";
import { keys, type SilenceRecord } from "../records.ts";
import type { State } from "../state.ts";
import { reviewInstance } from "../instances/instances.ts";

/** Keeps one step short when a zone is lost. The other hosts follow in the next steps. */
const INSTANCES_PER_STEP = 1_000;
const REFUSE_SECONDS = 1;

export function followHosts(state: State, event: SchedulerEvent): void {
  for (const agentId of state.instances.silentHosts.handle(event, state.now)) state.instances.changedHosts.add(agentId);
}

export function reviewHosts(state: State): void {
  for (const agentId of state.instances.silentHosts.expire(state.now)) state.instances.changedHosts.add(agentId);
  let budget = INSTANCES_PER_STEP;
  for (const agentId of state.instances.changedHosts) {
    if (budget <= 0) return;
    state.instances.changedHosts.delete(agentId);
    storeSilence(state, agentId);
    wakeSetsOn(state, agentId);
    reviewDestination(state, agentId);
    const instances = state.instances.byAgent.get(agentId);
    budget -= 1 + instances.size;
    for (const instance of instances) reviewInstance(state, instance);
  }
}

/** An offer can arrive before its host's return has been applied. Constraints would then overlook the instances on that host. */
export function declineIfSilent(state: State, { id, agentId }: Offer): boolean {
  const agent = agentId?.value ?? "";
  const { silentHosts, changedHosts } = state.instances;
  const isLost = silentHosts.get(agent) !== undefined || silentHosts.diskFailureOf(agent)?.includesWorkDirectory === true;
  if (!isLost && !changedHosts.has(agent)) return false;
  state.calls.push({ type: "decline", offerId: id?.value ?? "", refuseSeconds: REFUSE_SECONDS });
  return true;
}

/** Without the record, the next term would list the host's instances until the masters have reported it again. */
function storeSilence(state: State, agentId: string): void {
  const { silentHosts, storedHosts } = state.instances;
  const [silence, failure] = [silentHosts.get(agentId), silentHosts.diskFailureOf(agentId)];
  const record: SilenceRecord = {
    agentId,
    state: silence?.state,
    diskFailure: failure && { ...failure, failingTaskIds: [], killedTaskIds: undefined },
  };
  if (silence === undefined && failure === undefined) {
    if (storedHosts.delete(agentId)) state.delete(keys.silence(agentId));
  } else if (storedHosts.get(agentId) !== JSON.stringify(record) && !state.isStoreFull && isInUse(state, agentId)) {
    storedHosts.set(agentId, JSON.stringify(record));
    state.put("", keys.silence(agentId), record);
  }
}

function isInUse({ instances, copies }: State, agentId: string): boolean {
  return instances.byAgent.get(agentId).size + copies.byAgent.get(agentId).size > 0;
}
