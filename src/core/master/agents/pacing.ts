/**
 * Who is told `lead` when (5.3): agents with orders to deliver first, and never more at a time than we can take
 * reports from, so that a herd of thousands neither floods the mailbox nor delays the first launches. Principals take turns:
 * one that opens streams without end delays itself.
 */
import { limits } from "../../model/bounds/limits.ts";
import type { AgentStream, MasterState } from "../state/state.ts";
import { tell } from "../outbound/to-agent.ts";
import type { Tx } from "../step/tx.ts";

/** An agent that takes longer to report keeps its stream, but no longer keeps others waiting. */
const REPORT_PATIENCE_MS = 5_000;

export function enqueue(state: MasterState, tx: Tx, stream: AgentStream): void {
  const { tables, pacing } = state;
  const hasOrders = tables.agents.has(stream.agentId) && tables.agentIndex(stream.agentId).orders > 0;
  const { withOrders, others } = pacing;
  (hasOrders ? withOrders : others).add(stream.caller.principal, stream.session);
  admit(state, tx);
}

/** Tells an agent to lead without regard to the queue. */
export function lead(state: MasterState, tx: Tx, stream: AgentStream): void {
  const { pacing, settings, deadlines } = state;
  pacing.withOrders.delete(stream.caller.principal, stream.session);
  pacing.others.delete(stream.caller.principal, stream.session);
  pacing.led.add(stream.session);
  state.agents.lead(stream);
  deadlines.set(`report/${stream.session}`, tx.now + REPORT_PATIENCE_MS);
  tell(tx, stream, { $case: "lead", value: { pingTimeoutMs: settings.agentPingTimeoutMs } });
}

/** The verdict on an agent is out, its stream ended or it is slow: the next one's turn. */
export function leave(state: MasterState, tx: Tx, stream: AgentStream): void {
  const { pacing, deadlines } = state;
  pacing.withOrders.delete(stream.caller.principal, stream.session);
  pacing.others.delete(stream.caller.principal, stream.session);
  deadlines.clear(`report/${stream.session}`);
  if (pacing.led.delete(stream.session)) admit(state, tx);
}

/** Deadline `report/<session>`. */
export function reportOverdue(state: MasterState, tx: Tx, session: string): void {
  const stream = state.agents.open.get(Number(session));
  if (stream !== undefined) leave(state, tx, stream);
}

function admit(state: MasterState, tx: Tx): void {
  const { pacing, agents } = state;
  while (pacing.led.size < limits.unconfirmedAgents) {
    const session = pacing.withOrders.take() ?? pacing.others.take();
    if (session === undefined) return;
    const stream = agents.open.get(session);
    if (stream !== undefined) lead(state, tx, stream);
  }
}
