/** An agent's stream ends, or does not count any more. That withdraws its offers and nothing else (5.5). */
import type { Refusal, Refusal_Kind } from "../../../wire/gen/mesarch/v1/agents.ts";
import * as allocation from "../offers/allocation.ts";
import * as notices from "../outbound/operator-events.ts";
import * as offers from "../offers/offers.ts";
import type { AgentStream, MasterState } from "../state/state.ts";
import { tell } from "../outbound/to-agent.ts";
import type { Tx } from "../step/tx.ts";
import * as hostChecks from "../hosts/checks.ts";

export function depart(state: MasterState, tx: Tx, stream: AgentStream): void {
  state.deadlines.clear(`probe/${stream.session}`);
  if (state.agents.remove(stream, state.tables.agents.has(stream.agentId))) withdraw(state, tx, stream.agentId);
}

/** The confirmed stream of an agent is none any more: nothing of it can be offered. */
function withdraw(state: MasterState, tx: Tx, agentId: string): void {
  offers.rescindAgent(state, tx, agentId);
  allocation.agentAway(state, agentId);
  hostChecks.disconnected(state, tx, agentId);
  notices.agent(state, tx, agentId);
}

/**
 * Tells an agent that it is not taken, and why. The stream stays: the agent leaves by itself, or reports again, after
 * `retryMs` if that is given.
 */
export function refuse(
  state: MasterState,
  tx: Tx,
  stream: AgentStream,
  kind: Refusal_Kind,
  reason: string,
  retryMs = 0,
  details: Pick<Refusal, "isFinal" | "recordedStarts"> = {},
): void {
  state.deadlines.clear(`probe/${stream.session}`);
  const wasConfirmed = state.agents.refuse(stream);
  tell(tx, stream, { $case: "refusal", value: { kind, reason, retryMs, ...details } });
  if (wasConfirmed) withdraw(state, tx, stream.agentId);
}

/** The same by our doing. */
export function drop(state: MasterState, tx: Tx, stream: AgentStream, reason: string): void {
  depart(state, tx, stream);
  tx.send({ kind: "closeAgent", session: stream.session, reason });
}
