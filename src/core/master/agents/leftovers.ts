/** Tasks that an agent has found on its host, and that an earlier agent had started (8.20). They end when that one is marked as gone. */
import * as allocation from "../offers/allocation.ts";
import { tell } from "../outbound/to-agent.ts";
import { confirmedStream, type MasterState } from "../state/state.ts";
import type { Input } from "../step/input.ts";
import type { Tx } from "../step/tx.ts";

/** The agent repeats its list after each ping, so the leader needs no record of what it has answered. */
export function leftoversReported(state: MasterState, tx: Tx, { session, groups }: Extract<Input, { kind: "agentLeftovers" }>): void {
  const stream = state.agents.open.get(session);
  if (stream === undefined) return;
  const isChanged = JSON.stringify(groups) !== JSON.stringify(stream.leftovers ?? []);
  stream.leftovers = groups;
  if (confirmedStream(state, stream.agentId) !== stream) return;
  if (isChanged) allocation.leftoversChanged(state, stream.agentId, tx.now);
  const agentIds = groups.map(({ agentId }) => agentId).filter((id) => state.tables.agents.get(id)?.standing?.$case === "goneAt");
  if (agentIds.length > 0) tell(tx, stream, { $case: "endLeftovers", value: { agentIds } });
}
