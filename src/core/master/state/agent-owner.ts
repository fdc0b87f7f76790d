/** Which principal may act as an agent (8.13). */
import { denial } from "../../authorization/policy.ts";
import type { AgentStream, MasterState } from "./state.ts";

/** Returns why the stream's caller may not register as this agent. */
export function registrationDenial(
  state: Pick<MasterState, "tables" | "policy">,
  stream: Pick<AgentStream, "caller">,
  agentId: string,
): string | undefined {
  return denial(state.policy, stream.caller, "registerAgent", { owner: ownerOf(state, stream, agentId) });
}

/** An agent that registered without authentication belongs to the first principal that knows its nonce. */
export function ownerOf({ tables }: Pick<MasterState, "tables">, { caller }: Pick<AgentStream, "caller">, agentId: string): string {
  return tables.agents.get(agentId)?.principal || caller.principal;
}
