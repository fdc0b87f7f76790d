/** Acts on what agents report about their hosts (5.9). Like a silence, a fault is reversible, and nothing is written. */
import type { HostFault } from "../../../wire/gen/mesarch/v1/agents.ts";
import type { AgentStream, MasterState } from "../state/state.ts";
import type { Tx } from "../step/tx.ts";
import { clearSuspicion, endSilence, isRegistered, setDiskFailed, setFault } from "./verdicts.ts";

/** Called for each pong, and when the agent confirms. */
export function applyFault(state: MasterState, tx: Tx, stream: AgentStream): void {
  const { agentId, fault } = stream;
  if (stream.phase !== "confirmed") return applyBeforeConfirmation(state, tx, agentId, fault);
  clearSuspicion(state, agentId, tx.now);
  setFault(state, tx, agentId, fault);
  if (fault?.isDiskFailed === true) setDiskFailed(state, tx, agentId, fault.cause);
  else endSilence(state, tx, agentId, "the agent responds again");
}

/** An agent that cannot store a new leader's epoch never confirms, but it answers that leader's pings. */
function applyBeforeConfirmation(state: MasterState, tx: Tx, agentId: string, fault: HostFault | undefined): void {
  if (fault?.isDiskFailed !== true || !isRegistered(state, agentId) || state.agents.confirmed.has(agentId)) return;
  setFault(state, tx, agentId, fault);
  setDiskFailed(state, tx, agentId, fault.cause);
}
