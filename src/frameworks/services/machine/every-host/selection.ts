/** Gives each service that has `everyHost` a slot for every agent that meets its constraints. */
import type { SchedulerEvent } from "../../../../sdk/index.ts";
import { firstObstacle } from "../../../common/placement/rule.ts";
import { agentRules } from "../../../common/placement/rules.ts";
import { currentVersion, isRemoving, runsOnEveryHost, type Service, type State } from "../state.ts";
import type { Coverage, ListedAgent } from "./roster.ts";
import { addSlot, launchedOn, removeSlot } from "./slots.ts";
import { fallbackOf, isPaused } from "./versions.ts";

/** Estimated microseconds: for one step, and for one agent without the cost of the constraints. */
export const SELECTION_BUDGET = 3_000;
const AGENT_COST = 3;

export function receiveAgents(state: State, { agents, beginsList, endsList }: Extract<SchedulerEvent, { type: "agents" }>): void {
  const { roster } = state;
  if (beginsList) roster.beginList();
  for (const report of agents) roster.update(report);
  if (endsList) roster.endList();
  for (const service of roster.coverages.keys()) state.dirty.add(service);
}

/** Applies a changed definition. Returns the coverage, unless the service is an ordinary one, suspended or being removed. */
export function reviewCoverage(state: State, service: Service): Coverage | undefined {
  const { roster } = state;
  if (!runsOnEveryHost(service) || isRemoving(service) || currentVersion(service).app.instances === 0) {
    const old = roster.coverages.get(service);
    if (old !== undefined) for (const slot of old.slots.values()) removeSlot(state, old, slot);
    roster.coverages.delete(service);
    return undefined;
  }
  const coverage = roster.coverageOf(service);
  const runVersion = (isPaused(service) ? fallbackOf(service) : undefined) ?? currentVersion(service).runVersion;
  const { app } = service.versions.get(runVersion)!;
  if (coverage.selector !== app || (coverage.limit?.retryAt ?? Infinity) <= state.now) roster.rewind(coverage);
  coverage.selector = app;
  if (coverage.unseen > 0) state.deadlines.setEarlier("selection:", state.now);
  if (coverage.limit !== undefined) state.deadlines.setEarlier(`service:${app.id}`, coverage.limit.retryAt);
  return coverage;
}

/** The deadline `selection`. The services take turns, so that expensive constraints delay only their own service. */
export function selectHosts(state: State): void {
  const { roster } = state;
  let budget = SELECTION_BUDGET;
  for (const coverage of [...roster.coverages.values()].filter(({ unseen, selector }) => unseen > 0 && selector !== undefined)) {
    while (coverage.unseen > 0 && budget > 0) budget -= examineAgent(state, coverage, roster.nextUnseen(coverage));
    state.dirty.add(coverage.service);
    roster.coverages.delete(coverage.service);
    roster.coverages.set(coverage.service, coverage);
    // A deadline that is already due would run again in the same step.
    if (budget <= 0) return state.deadlines.set("selection:", state.now + 1);
  }
}

/** Adds or removes the agent's slot. Returns the estimated cost. */
export function examineAgent(state: State, coverage: Coverage, agent: ListedAgent): number {
  let cost = AGENT_COST;
  const rules = agentRules(state.placement, coverage.selector!);
  const matches = firstObstacle(rules, agent, (microseconds) => void (cost += microseconds)) === undefined;
  const slot = coverage.slots.get(agent.agentId);
  if (slot !== undefined && !matches) removeSlot(state, coverage, slot);
  if (slot === undefined && matches && (agent.state === "active" || launchedOn(state, coverage, agent.agentId) !== undefined)) {
    addSlot(state, coverage, agent.agentId);
  }
  return cost;
}
