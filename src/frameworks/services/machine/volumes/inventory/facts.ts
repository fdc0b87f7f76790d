/** Collects the facts from which decision.ts decides. It changes nothing. */
import { labelledOwnerOf } from "../volume-resources.ts";
import { diskConditionOf } from "../../instances/failed-disks.ts";
import { currentLineage } from "../../instances/task-ids.ts";
import type { VolumeRecord } from "../../records.ts";
import type { State } from "../../state.ts";
import type { Writer } from "../copies/set-records.ts";
import { isAgentAway, isVerified, setNameOf } from "../copies/sets.ts";
import { type AgentFacts, type Facts, highestGeneration, MAX_SILENT } from "./decision.ts";
import type { FoundSet } from "./inventory-state.ts";
import { isLookingUp } from "./unrecorded-writers.ts";

export function factsOf(state: State, recorded: Writer): Facts {
  const { token, serviceId, set } = recorded;
  const storeLineage = currentLineage(state);
  const sets = listedSetsOf(state, recorded);
  const agents = agentsOf(state, recorded, sets);
  const acceptedData = set.acceptance?.givenIn === storeLineage ? set.acceptance.data : undefined;
  const hasLostSet = lacksItsSet(state, recorded, sets);
  return {
    record: { token, generation: set.generation, agent: agents[0]!, isChosen: set.chosenIn === storeLineage, acceptedData, hasLostSet },
    sets,
    otherLineage: otherLineageOf(state, recorded),
    agents,
    isServing: state.servingSince !== undefined,
    areAgentsKnown: state.roster.isListed,
    isLookingUp: isLookingUp(state, serviceId),
  };
}

/** An agent may be unable to see the sets on a failed disk. */
function lacksItsSet(state: State, recorded: Writer, sets: readonly FoundSet[]): boolean {
  const { token, agentId, set } = recorded;
  const { plainVolumes, gone } = state.copies.inventory;
  if (set.reached === undefined || !plainVolumes.has(token) || gone.has(agentId)) return false;
  return diskConditionOf(state, recorded) === undefined && sets.every((each) => each.token !== token);
}

export function listedSetsOf(state: State, writer: Writer): FoundSet[] {
  return state.copies.inventory.setsOf(writer.set.lineage).filter(({ role, owner }) => role === writer.role && owner === labelledOwnerOf(writer));
}

/** The set with the highest generation of each other lineage that this index has had, the latest first. */
export function latestOfOthers(state: State, volume: VolumeRecord): FoundSet[] {
  const named = [false, true].flatMap((isHeld) => state.copies.inventory.setsNamed(setNameOf(volume, isHeld)));
  const others = named.filter(
    (set) => set.role === volume.role && set.owner === labelledOwnerOf(volume) && set.state.lineage !== volume.set?.lineage,
  );
  others.sort((a, b) => b.state.generation - a.state.generation || Number(b.state.role === "writer") - Number(a.state.role === "writer"));
  return Array.from(Map.groupBy(others, (set) => set.state.lineage).values(), ([latest]) => latest!);
}

function otherLineageOf(state: State, recorded: Writer): Facts["otherLineage"] {
  const [found] = latestOfOthers(state, recorded);
  if (found === undefined) return undefined;
  const relatives = state.copies.byLineage.get(found.state.lineage).values();
  return relatives.some((each) => isVerified(state, each) || state.services.has(each.serviceId)) ? undefined : found.state;
}

/** The recorded agent comes first. */
function agentsOf(state: State, recorded: Writer, sets: readonly FoundSet[]): AgentFacts[] {
  const { inventory } = state.copies;
  const { copies, awaitedAgents = [] } = recorded.set;
  const generation = highestGeneration(recorded.set, sets);
  const peers = sets.filter((set) => set.state.generation === generation).flatMap(({ peer }) => peer ?? []);
  const named = new Set([...[recorded, ...copies].map(({ agentId }) => agentId), ...awaitedAgents, ...peers]);
  const asked = inventory.questions.keys().take(MAX_SILENT + 1 + inventory.creating.size);
  return Array.from(new Set([...named, ...asked]), (agentId) => ({
    agentId,
    isNamed: named.has(agentId),
    hasListed: inventory.hasListed(agentId, recorded.serviceId),
    isAboutToAnswer: isAboutToAnswer(state, agentId, recorded.serviceId),
    isAway: isAgentAway(state, agentId),
    isGone: inventory.gone.has(agentId),
  }));
}

export function isAboutToAnswer(state: State, agentId: string, serviceId: string): boolean {
  return state.copies.inventory.awaits(agentId, serviceId) && state.roster.get(agentId) !== undefined && !isAgentAway(state, agentId);
}
