/** An agent is in and its books agree with the registry: it is told what to do, and its resources may be offered (9.4). */
import type { AgentRecord } from "../../../wire/gen/mesarch/v1/registry.ts";
import * as allocation from "../offers/allocation.ts";
import * as delivery from "../tasks/delivery.ts";
import * as liveness from "./liveness.ts";
import * as notices from "../outbound/operator-events.ts";
import * as operations from "../operations/delivery.ts";
import * as reconcile from "../tasks/reconcile.ts";
import type { Orders } from "./settlement/settle.ts";
import type { AgentStream, MasterState } from "../state/state.ts";
import { tell } from "../outbound/to-agent.ts";
import type { Tx } from "../step/tx.ts";
import * as hostChecks from "../hosts/checks.ts";
import { logVerdict } from "../hosts/verdicts.ts";
import * as network from "../network/rounds.ts";

/**
 * @param before the agent's row so far; absent for a new agent.
 * @param row the same object when nothing has to be written.
 * @param orders of the settlement; absent when the digests agreed.
 */
export function confirm(
  state: MasterState,
  tx: Tx,
  stream: AgentStream,
  before: AgentRecord | undefined,
  row: AgentRecord,
  orders: Orders | undefined,
): void {
  const { agentId } = stream;
  if (row !== before) tx.put({ table: "agents", id: agentId, record: row });
  const returns = before?.standing?.$case === "unreachableAt" || stream.adopting;
  state.agents.confirm(stream, tx.now);
  liveness.watch(state, tx, agentId);
  tell(tx, stream, { $case: "confirm", value: { agentId, term: row.term } });
  if (orders !== undefined) carryOut(state, tx, stream, orders);
  operations.deliverPending(state, tx, agentId);
  delivery.deliverAll(state, tx, stream, orders?.missing ?? []);
  if (returns) reconcile.tellReturn(state, tx, agentId);
  allocation.agentConfirmed(state, tx, agentId);
  hostChecks.confirmed(state, tx, stream);
  network.requestVisit(state, agentId, tx.now);
  if (before?.standing?.$case === "unreachableAt") logVerdict(state, tx, agentId, "responding", "the unreachable agent has registered again");
  if (row !== before) notices.agent(state, tx, agentId);
  liveness.noteConfirmed(state, tx);
}

function carryOut(state: MasterState, tx: Tx, stream: AgentStream, { start, cancel, forget, kill }: Orders): void {
  if (start.length + cancel.length + forget.length > 0) {
    tell(tx, stream, { $case: "settle", value: { start, cancel, forget } });
  }
  for (const launchId of kill) {
    tell(tx, stream, { $case: "kill", value: { launchId, graceMs: state.settings.killGraceMs, ownGrace: true } });
  }
}
