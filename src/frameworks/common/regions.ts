/** Keeps tasks in the masters' region unless their definition asks for more. A framework with REGION_AWARE is offered every region. */
import type { AgentCondition, AgentTraits } from "../../sdk/index.ts";
import { type Constraint, fieldOf } from "./constraints.ts";

/**
 * Returns why a task may not use this offer, or undefined. As in Marathon, any constraint on `@region` or `@zone` lifts the rule, and
 * the constraints alone decide. As in the allocator, an agent is local if it or the master has no region.
 *
 * @param localRegion the `region` of the latest `subscribed` event.
 */
export function regionRefusal(offer: AgentTraits, localRegion: string | undefined, constraints: readonly Constraint[]): string | undefined {
  const region = fieldOf(offer, "@region");
  if (region === undefined || localRegion === undefined || region === localRegion) return undefined;
  if (constraints.some(isAboutDomain)) return undefined;
  return `it is in the remote region ${region}, which needs a constraint on @region or @zone`;
}

/** The same rule as alternatives, for a claim. */
export function regionConditions(localRegion: string | undefined, constraints: readonly Constraint[]): AgentCondition[][] {
  if (localRegion === undefined || constraints.some(isAboutDomain)) return [[]];
  return [[{ of: "region", equals: localRegion }], [{ of: "region", exists: false }]];
}

function isAboutDomain({ field }: Constraint): boolean {
  return field === "@region" || field === "@zone";
}
