/** The first message of a session. The shell's session queue decides when a session opens (5.3). */
import * as hostChecks from "../hosts/checks.ts";
import { tell } from "../outbound/to-agent.ts";
import type { AgentStream, MasterState } from "../state/state.ts";
import type { Tx } from "../step/tx.ts";

export function lead(state: MasterState, tx: Tx, stream: AgentStream): void {
  state.agents.lead(stream);
  hostChecks.led(state, stream.agentId, tx.now);
  tell(tx, stream, { $case: "lead", value: { pingTimeoutMs: state.settings.agentPingTimeoutMs } });
}
