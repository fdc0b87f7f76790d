import type { MasterMessage } from "../../../wire/gen/mesarch/v1/agents.ts";
import type { AgentStream, MasterState } from "../state/state.ts";
import type { Tx } from "../step/tx.ts";

/** Says something to an agent on this stream; the shell adds cluster, epoch and session (12.1). */
export function tell(tx: Tx, stream: AgentStream, body: NonNullable<MasterMessage["body"]>): void {
  tx.send({ kind: "agent", session: stream.session, message: { body } });
}

/** The leader has work for this agent. If the agent's stream still waits for its session, that opens now (5.3). */
export function wantAgent({ agents, tables }: MasterState, tx: Tx, agentId: string): void {
  if (!agents.confirmed.has(agentId) && tables.agents.has(agentId)) tx.send({ kind: "wantAgent", agentId });
}
