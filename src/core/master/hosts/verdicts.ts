/** Begins and ends the silence of a host (5.8). That changes offers and informs clients, but writes nothing. */
import type { HostFault } from "../../../wire/gen/mesarch/v1/agents.ts";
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

export function isUnreachable({ tables }: MasterState, agentId: string): boolean {
  return tables.agents.get(agentId)?.standing?.$case === "unreachableAt";
}

export function logVerdict({ tables }: MasterState, tx: Tx, agentId: string, verdict: AgentVerdict, reason: string): void {
  tx.send({ kind: "agentVerdict", agentId, hostname: tables.agents.get(agentId)?.info?.hostname ?? "", verdict, reason, decidedAt: tx.now });
}

/** The first verdict stays until the silence ends. Only a host with a failed disk can still fall silent, as when it is switched off. */
export function beginSilence(state: MasterState, tx: Tx, agentId: string, kind: Silence["kind"], reason: string): void {
  const { hosts } = state;
  const earlier = hosts.silences.get(agentId);
  if (earlier !== undefined && earlier.kind !== "diskFailed") return;
  if (!hosts.suspects.has(agentId)) hosts.suspects.set(agentId, tx.now);
  setSilence(state, tx, agentId, kind, reason);
}

export function setDiskFailed(state: MasterState, tx: Tx, agentId: string, cause: string): void {
  if (state.hosts.silences.get(agentId)?.kind !== "diskFailed") setSilence(state, tx, agentId, "diskFailed", cause);
}

function setSilence(state: MasterState, tx: Tx, agentId: string, kind: Silence["kind"], reason: string): void {
  const { silences } = state.hosts;
  const { since = tx.now, lostAt = state.listening.at(tx.now) } = silences.get(agentId) ?? {};
  silences.set(agentId, { kind, since, lostAt, decidedAt: tx.now });
  offers.rescindAgent(state, tx, agentId);
  announce(state, tx, agentId, kind, reason);
}

/** Any fault withholds the agent from offers. */
export function setFault(state: MasterState, tx: Tx, agentId: string, fault: HostFault | undefined): void {
  const { faults } = state.hosts;
  if (faults.get(agentId)?.cause === fault?.cause) return;
  if (faults.get(agentId)?.isDiskFailed === true || fault?.isDiskFailed === true) noteChange(state, agentId, tx.now);
  if (fault === undefined) faults.delete(agentId);
  else faults.set(agentId, fault);
  if (fault !== undefined) offers.rescindAgent(state, tx, agentId);
  reviewOffering(state, tx, agentId);
}

/** A launch would not arrive at an agent that only a standby reaches, so that agent is withheld from offers. */
export function setCutOff(state: MasterState, tx: Tx, agentId: string, isCutOff: boolean): void {
  const { cutOff } = state.hosts;
  if (cutOff.has(agentId) === isCutOff) return;
  if (isCutOff) cutOff.add(agentId);
  else cutOff.delete(agentId);
  if (isCutOff) offers.rescindAgent(state, tx, agentId);
  reviewOffering(state, tx, agentId);
}

export function endSilence(state: MasterState, tx: Tx, agentId: string, reason: string): void {
  if (state.hosts.silences.delete(agentId)) announce(state, tx, agentId, "responding", reason);
}

export function clearSuspicion(state: MasterState, agentId: string, now: number): void {
  const { hosts } = state;
  hosts.pinged.delete(agentId);
  if (!hosts.suspects.delete(agentId)) return;
  hosts.nextProbes.clear(agentId);
  hosts.cutOff.delete(agentId);
  hosts.longCutOff.delete(agentId);
  if (hosts.unconfirmed.delete(agentId)) noteChange(state, agentId, now);
}

/** Called once the frameworks know that the agent is unreachable or gone. It may have returned in the meantime. */
export function forgetHost(state: MasterState, tx: Tx, agentId: string): void {
  if (isRegistered(state, agentId)) return;
  const { hosts } = state;
  const stillAnswers = isUnreachable(state, agentId) && hosts.silences.get(agentId)?.kind === "diskFailed";
  if (!stillAnswers) forgetFaults(state, agentId, tx.now);
  if (hosts.silences.delete(agentId) || isUnreachable(state, agentId)) noteChange(state, agentId, tx.now);
  clearSuspicion(state, agentId, tx.now);
  hosts.filtered.delete(agentId);
  hosts.nextTrials.clear(agentId);
}

export function forgetFaults(state: MasterState, agentId: string, now: number): void {
  const { hosts } = state;
  if (hosts.diskReports.delete(agentId) || hosts.workDiskFailureOf(agentId) !== undefined) noteChange(state, agentId, now);
  hosts.faults.delete(agentId);
  hosts.runtimeFailures.delete(agentId);
}

function announce(state: MasterState, tx: Tx, agentId: string, verdict: AgentVerdict, reason: string): void {
  logVerdict(state, tx, agentId, verdict, reason);
  reviewOffering(state, tx, agentId);
  noteChange(state, agentId, tx.now);
}

function reviewOffering(state: MasterState, tx: Tx, agentId: string): void {
  allocation.agentActive(state, agentId, isOfferable(state.tables, state.tables.agents.get(agentId)!), tx.now);
  notices.agent(state, tx, agentId);
}
