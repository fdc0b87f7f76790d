/** A framework lists the rules that decide where a task may run. Offers, claims and trial placements all use that list. */
import type { Offer, Placement, Spend, TaskClaim } from "../../../sdk/index.ts";
import type { Demand, Obstacle } from "../waiting/demand.ts";

export interface PlacementRule<Agent = Offer> {
  /** Returns undefined if the agent is acceptable. The `subject` is the reason in words, or the constraint that is not met. */
  obstacle(agent: Agent, spend: Spend): Obstacle | undefined;
  /** The same rule as the terms of a claim. Returns undefined if the task must not make a claim, because it might reject the room. */
  claim(): TaskClaim | undefined;
}

export function firstObstacle<Agent>(rules: readonly PlacementRule<Agent>[], agent: Agent, spend: Spend = () => {}): Obstacle | undefined {
  for (const rule of rules) {
    const obstacle = rule.obstacle(agent, spend);
    if (obstacle !== undefined) return obstacle;
  }
  return undefined;
}

export function forOffers(rules: readonly PlacementRule[]): Placement {
  return (offer, _planned, spend) => {
    const obstacle = firstObstacle(rules, offer, spend);
    if (obstacle === undefined) return true;
    return obstacle.code === "constraint" ? `it does not meet the constraint ${obstacle.subject}` : obstacle.subject!;
  };
}

export function forTrial(rules: readonly PlacementRule[]): Pick<Demand, "rules" | "makesClaim"> {
  return { rules: (offer) => firstObstacle(rules, offer), makesClaim: rules.every((rule) => rule.claim() !== undefined) };
}

/** `principal` owns the task. It is empty on a cluster without authentication. */
export function forClaim(rules: readonly PlacementRule[], principal: string): TaskClaim | undefined {
  const claims = rules.map((rule) => rule.claim());
  if (!claims.every((claim) => claim !== undefined)) return undefined;
  // An agent must meet one alternative of each rule.
  const alternatives = claims.map(({ conditions = [[]] }) => conditions);
  return {
    conditions: alternatives.reduce((all, next) => all.flatMap((first) => next.map((second) => [...first, ...second])), [[]]),
    onePerHost: claims.some(({ onePerHost }) => onePerHost),
    oneAtATime: claims.some(({ oneAtATime }) => oneAtATime),
    maintenanceLeadMs: claims.find(({ maintenanceLeadMs }) => maintenanceLeadMs !== undefined)?.maintenanceLeadMs,
    onBehalfOf: principal || undefined,
  };
}
