/** Decides which agents a service with `everyHost` runs on. A maintenance window does not matter, because its instances stop last. */
import type { AgentTraits, Placement, Spend } from "../../../../sdk/index.ts";
import { networkRefusal } from "../../../common/cluster-network.ts";
import { regionRefusal } from "../../../common/regions.ts";
import type { App } from "../../definitions/app.ts";
import type { Instance } from "../instances/instance-state.ts";
import { otherRefusal } from "../placement/placement.ts";
import type { State } from "../state.ts";

export function selectsAgent(state: State, { constraints, networks }: App, agent: AgentTraits, spend: Spend): boolean {
  const refusal = regionRefusal(agent, state.placement.region, constraints) ?? networkRefusal(agent, networks);
  return refusal === undefined && state.placement.constraints.violated(constraints, agent, spend) === undefined;
}

/** The constraints are checked again, because the agent may have been selected for another version. */
export function pinnedPlacementOf(state: State, { app, service }: Instance): Placement {
  return (offer, _planned, spend) => otherRefusal(state, service.record.owner.principal, app, offer) ?? selectsAgent(state, app, offer, spend);
}
