/**
 * Finds the agents whose hosts must be probed (5.8).
 *
 * Example: a host loses power at 0 s. Its next ping is sent by 1 s, and 0.25 s later its agent is a suspect. The leader then
 * tries to connect to the agent's port. After another 1.25 s without an answer, the host is silent. If only the agent's process
 * had stopped or hung, the kernel would have refused or accepted the connection.
 */
import { hasConfirmationBacklog } from "../state/confirmation-backlog.ts";
import { afterwards, inSteps } from "../state/in-steps.ts";
import type { AgentStream, MasterState } from "../state/state.ts";
import type { Tx } from "../step/tx.ts";
import { applyFault } from "./faults.ts";
import { startProbes } from "./probes.ts";
import { checksHosts, pongTimeoutMs } from "./timing.ts";
import { isRegistered } from "./verdicts.ts";

/** Probes are started in groups, at least this often. */
const TURN_MS = 250;
/** Earlier than any time, so that a new suspect is probed before the known ones. */
const FIRST = -Infinity;

export function begin(state: MasterState, now: number): void {
  if (checksHosts(state.settings)) state.deadlines.setEarlier("hosts", now + TURN_MS);
}

/** Deadline `hosts`. */
export function due(state: MasterState, tx: Tx): void {
  const isSearchDue = state.hosts.search === "due";
  // The search would suspect every agent whose session has not been opened yet.
  if (isSearchDue && !hasConfirmationBacklog(state, tx.now)) return findUnconfirmed(state, tx);
  if (isSearchDue || checksHosts(state.settings)) state.deadlines.set("hosts", tx.now + TURN_MS);
  if (!checksHosts(state.settings)) return;
  findLatePongs(state, tx);
  startProbes(state, tx);
}

export function pinged({ hosts, settings }: MasterState, agentId: string, now: number): void {
  if (checksHosts(settings) && !hosts.pinged.has(agentId)) hosts.pinged.set(agentId, now);
}

/** Until the search for unconfirmed agents has run, `lead` counts as a ping. So a dead host is probed once its turn has come (5.3). */
export function led(state: MasterState, agentId: string, now: number): void {
  if (state.hosts.search === "due" && !state.agents.confirmed.has(agentId)) pinged(state, agentId, now);
}

export function confirmed(state: MasterState, tx: Tx, stream: AgentStream): void {
  applyFault(state, tx, stream, { isResponse: true });
  state.hosts.nextTrials.set(stream.agentId, tx.now);
}

export function disconnected(state: MasterState, tx: Tx, agentId: string): void {
  state.hosts.cutOff.delete(agentId);
  state.hosts.disabled.delete(agentId);
  suspect(state, agentId, tx.now);
}

function suspect(state: MasterState, agentId: string, now: number): void {
  const { hosts } = state;
  if (hosts.suspects.has(agentId) || !isRegistered(state, agentId)) return;
  hosts.suspects.set(agentId, now);
  hosts.nextProbes.set(agentId, FIRST);
}

function findLatePongs(state: MasterState, tx: Tx): void {
  const timeoutMs = pongTimeoutMs(state.settings);
  for (const [agentId, pingedAt] of state.hosts.pinged) {
    if (pingedAt + timeoutMs > tx.now) return state.deadlines.setEarlier("hosts", pingedAt + timeoutMs);
    state.hosts.pinged.delete(agentId);
    suspect(state, agentId, tx.now);
  }
}

/** Finds the hosts that may have died together with the previous leader. */
function findUnconfirmed(state: MasterState, tx: Tx): void {
  const { hosts, agents, tables } = state;
  hosts.search = "running";
  inSteps(state, tx, tables.agents.keys(), (next, agentId) => {
    const hasDisconnected = hosts.suspects.has(agentId) && agents.isLost(agentId);
    if (agents.confirmed.has(agentId) || hasDisconnected || !isRegistered(state, agentId)) return;
    hosts.unconfirmed.add(agentId);
    suspect(state, agentId, next.now);
  });
  afterwards(state, tx, (last) => {
    hosts.search = "done";
    state.deadlines.set("hosts", last.now);
    state.deadlines.set("hostEvents", last.now);
  });
}
