/** Sends pending operations to their agent, in order, until it reports them finished (15.3). */
import type { OperationRecord } from "../../../wire/gen/mesarch/v1/operations.ts";
import { OperationState } from "../../../wire/gen/mesos/v1/mesos.ts";
import { tell } from "../outbound/to-agent.ts";
import { confirmedStream, type MasterState } from "../state/state.ts";
import type { Input } from "../step/input.ts";
import type { Tx } from "../step/tx.ts";
import { end } from "./feedback.ts";
import { count } from "../../registry/count.ts";

export function deliver(state: MasterState, tx: Tx, record: OperationRecord): void {
  const stream = confirmedStream(state, record.agentId);
  if (stream === undefined || record.generation !== state.epoch.generation) return;
  tell(tx, stream, { $case: "operation", value: record });
  state.deadlines.setEarlier(`operations/${record.agentId}`, tx.now + state.settings.launchResendMs);
}

/** Called when an agent is confirmed, before its launches are sent, and at the deadline `operations/<agent id>`. */
export function deliverPending(state: MasterState, tx: Tx, agentId: string): void {
  const { records } = state.tables.operations.pendingOn(agentId);
  if (records.size === 0) return;
  for (const record of [...records.values()].sort((a, b) => a.version - b.version)) deliver(state, tx, record);
}

/** The version that the agent must have reached before it accepts a launch. Undefined if it has finished all operations. */
export function versionForLaunch({ tables }: MasterState, agentId: string): number | undefined {
  return tables.operations.pendingOn(agentId).records.size === 0 ? undefined : tables.agents.get(agentId)?.reservations?.version;
}

/** While the registry is read-only the report is dropped: the operation is sent again, and the agent repeats it. */
export function finished(state: MasterState, tx: Tx, { session, uuid, warning }: Extract<Input, { kind: "agentOperationFinished" }>): void {
  const stream = state.agents.open.get(session);
  count(state.tallies.received, "operation_status_update", 1);
  if (stream?.phase !== "confirmed" || state.readOnly !== "") return;
  const { records } = state.tables.operations.pendingOn(stream.agentId);
  const record = records.get(uuid);
  if (record === undefined) return;
  if (records.size === 1) state.deadlines.clear(`operations/${stream.agentId}`);
  end(state, tx, record, OperationState.OPERATION_FINISHED, warning);
}
