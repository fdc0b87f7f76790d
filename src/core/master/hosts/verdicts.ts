/** Begins and ends the silence of a host (5.8). That changes offers and informs clients, but writes nothing. */
import { isOfferable } from "../../registry/agent-maintenance.ts";
import type { Silence } from "../../views/live-facts.ts";
import * as allocation from "../offers/allocation.ts";
import * as offers from "../offers/offers.ts";
import * as notices from "../outbound/operator-events.ts";
import type { MasterState } from "../state/state.ts";
import type { AgentVerdict } from "../step/output.ts";
import type { Tx } from "../step/tx.ts";
import { noteChange } from "./watchers.ts";

export function isRegistered({ tables }: MasterState, agentId: string): boolean {
  return tables.agents.get(agentId)?.standing?.$case === "in";
}

export function logVerdict({ tables }: MasterState, tx: Tx, agentId: string, verdict: AgentVerdict, reason: string): void {
  tx.send({ kind: "agentVerdict", agentId, hostname: tables.agents.get(agentId)?.info?.hostname ?? "", verdict, reason, decidedAt: tx.now });
}

/** The first verdict stays until the silence ends. */
export function beginSilence(state: MasterState, tx: Tx, agentId: string, kind: Silence["kind"], reason: string): void {
  const { hosts } = state;
  if (hosts.silences.has(agentId)) return;
  if (!hosts.suspects.has(agentId)) hosts.suspects.set(agentId, tx.now);
  hosts.silences.set(agentId, { kind, since: tx.now });
  offers.rescindAgent(state, tx, agentId);
  announce(state, tx, agentId, kind, reason);
}

export function endSilence(state: MasterState, tx: Tx, agentId: string, reason: string): void {
  if (state.hosts.silences.delete(agentId)) announce(state, tx, agentId, "responding", reason);
}

/** Called when the agent confirms, and for each pong on its confirmed stream. */
export function clearSuspicion(state: MasterState, tx: Tx, agentId: string): void {
  const { hosts } = state;
  hosts.pinged.delete(agentId);
  if (!hosts.suspects.delete(agentId)) return;
  hosts.nextProbes.clear(agentId);
  hosts.cutOff.delete(agentId);
  hosts.longCutOff.delete(agentId);
  if (hosts.unconfirmed.delete(agentId)) noteChange(state, agentId, tx.now);
  endSilence(state, tx, agentId, "the agent responds again");
}

/** Called once the frameworks know that the agent is unreachable or gone. It may have returned in the meantime. */
export function forgetHost(state: MasterState, tx: Tx, agentId: string): void {
  if (isRegistered(state, agentId)) return;
  const { hosts } = state;
  if (hosts.silences.delete(agentId)) noteChange(state, agentId, tx.now);
  clearSuspicion(state, tx, agentId);
  hosts.filtered.delete(agentId);
  hosts.nextTrials.clear(agentId);
}

function announce(state: MasterState, tx: Tx, agentId: string, verdict: AgentVerdict, reason: string): void {
  allocation.agentActive(state, agentId, isOfferable(state.tables, state.tables.agents.get(agentId)!), tx.now);
  logVerdict(state, tx, agentId, verdict, reason);
  notices.agent(state, tx, agentId);
  noteChange(state, agentId, tx.now);
}
