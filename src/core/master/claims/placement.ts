/** The agents on which a claim's tasks may run. */
import { memoized } from "../../../util/base/memoized.ts";
import type { AgentRecord } from "../../../wire/gen/mesarch/v1/registry.ts";
import { Value_Type } from "../../../wire/gen/mesos/v1/mesos.ts";
import { attributesFromMesos, attributeValueText } from "../../model/attributes.ts";
import { exactMillisecondsOf, millisecondsOf } from "../../model/duration.ts";
import { type AgentFacts, factsOf } from "../../model/offers/offer-constraints.ts";
import { offeredAttributes } from "../../views/mesos/offer.ts";
import type { Claim } from "../state/claims.ts";
import { type MasterState, wallClock } from "../state/state.ts";
import { FAILING_RUNTIME } from "../../model/containers/runtime-failures.ts";

/** An offer constraint lets every attribute pass that is not text. For a claim, that would preempt on rack 2 for a task that needs rack 1. */
const textualFacts = memoized((agent: AgentRecord): AgentFacts => {
  const read = attributesFromMesos(offeredAttributes(agent));
  const attributes = (read.ok ? read.value : []).map((each) => ({
    name: each.name,
    type: Value_Type.TEXT,
    text: { value: attributeValueText(each) },
  }));
  return { ...factsOf(agent.info), attributes };
});

export function admitsAgent(state: MasterState, now: number, { message, constraints }: Claim, agentId: string): boolean {
  const agent = state.tables.agents.get(agentId);
  if (agent === undefined || (message.agentId?.value ?? agentId) !== agentId) return false;
  return !isNearMaintenance(state, now, agent, message.maintenanceLeadSeconds) && (constraints?.admits(currentFacts(state, agentId, agent)) ?? true);
}

function currentFacts({ hosts }: MasterState, agentId: string, agent: AgentRecord): AgentFacts {
  const facts = textualFacts(agent);
  return hosts.runtimeFailures.has(agentId) ? { ...facts, attributes: [...facts.attributes, FAILING_RUNTIME] } : facts;
}

function isNearMaintenance(state: MasterState, now: number, agent: AgentRecord, leadSeconds: number | undefined): boolean {
  const window = state.tables.maintenance.schedule.ofAgent(agent)?.unavailability;
  if (window === undefined || leadSeconds === undefined) return false;
  const sinceStart = wallClock(state, now) - exactMillisecondsOf(window.start);
  return sinceStart >= -1_000 * leadSeconds && sinceStart < (millisecondsOf(window.duration) ?? Infinity);
}

export function hostOf({ tables }: MasterState, agentId: string): string {
  return tables.agents.get(agentId)?.info?.hostname ?? "";
}

/** Whether `one_per_host` excludes the agent, because the claim has a hold on another agent of its host. */
export function isHostTaken(state: MasterState, { frameworkId, message }: Claim, agentId: string): boolean {
  if (message.onePerHost !== true) return false;
  return message.ids.some((id) => {
    const hold = state.claims.holdFor(frameworkId, id);
    return hold !== undefined && hold.agentId !== agentId && hostOf(state, hold.agentId) === hostOf(state, agentId);
  });
}

/** The cost of examining the agent for the claim, in units of about five microseconds. */
export function costOf({ tables }: MasterState, { constraints, message, need }: Claim, agentId: string): number {
  // Decoding a packed task takes two units.
  const perTask = 3 + (message.resources.length + need.ports) / 8;
  return (2 + tables.agentIndex(agentId).launches.size) * perTask + (constraints?.size ?? 0) / 10;
}
