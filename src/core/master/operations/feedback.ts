/** Operation feedback: statuses, their acknowledgement and resending (15.6). */
import type { OperationRecord } from "../../../wire/gen/mesarch/v1/operations.ts";
import { type OperationStatus, OperationState } from "../../../wire/gen/mesos/v1/mesos.ts";
import { type Call_AcknowledgeOperationStatus, Event_Type as EventType } from "../../../wire/gen/mesos/v1/scheduler/scheduler.ts";
import { limits } from "../../model/bounds/limits.ts";
import type { Change } from "../../registry/change.ts";
import { isPending } from "../../registry/tables/operations.ts";
import { operationStatus, uuidBytes } from "../../model/operation-messages.ts";
import { effectiveState } from "../../views/operations.ts";
import * as events from "../outbound/operator-events.ts";
import { say as sendEvent } from "../outbound/to-framework.ts";
import { forEachOperation } from "./in-steps.ts";
import { clusterClock, type MasterState, type Subscription } from "../state/state.ts";
import type { Tx } from "../step/tx.ts";
import { countOperation } from "../state/tallies.ts";
import { count } from "../../registry/count.ts";
import { sameBytes } from "../../../util/base/same-content.ts";

/** An unacknowledged status is sent again after its own age, within these bounds, which doubles the pause each time. */
const MIN_RESEND_MS = 10_000;
const MAX_RESEND_MS = 600_000;

/** Commits the terminal state of a pending operation, and then sends it to its framework. */
export function end(state: MasterState, tx: Tx, pending: OperationRecord, outcome: OperationState, message: string): void {
  const acknowledged = pending.acknowledged || isOwnerRemoved(state, pending);
  const record: OperationRecord = { ...pending, state: outcome, message, acknowledged, endedAt: clusterClock(state, tx.now) };
  write(state, tx, record);
  countOperation(state.tallies, record.info?.type, outcome);
  const subscription = state.subscriptions.byFramework.get(record.frameworkId);
  if (acknowledged || subscription === undefined) return;
  sendStatus(state, tx, subscription, record);
  state.deadlines.setEarlier(`feedback/${record.frameworkId}`, tx.now + MIN_RESEND_MS);
}

/** OPERATION_ERROR: nothing was applied, so there is no row. Without an operation id the framework is not notified (Mesos 6.4). */
export function reject(tx: Tx, subscription: Subscription, id: string | undefined, message: string): void {
  if (id === undefined) return;
  const text = message.slice(0, limits.statusMessageLength);
  send(tx, subscription, { operationId: { value: id }, state: OperationState.OPERATION_ERROR, message: text, convertedResources: [] });
}

/** The status has a uuid if it needs an acknowledgement. */
export function sendStatus(state: MasterState, tx: Tx, subscription: Subscription, record: OperationRecord): void {
  const status = statusFor(state, subscription, record);
  send(tx, subscription, isPending(record) || record.acknowledged ? status : { ...status, uuid: { value: uuidBytes(record) } });
}

/** While the registry is read-only the acknowledgement is dropped, which costs one more resend. */
export function acknowledge(state: MasterState, tx: Tx, subscription: Subscription, call: Call_AcknowledgeOperationStatus): void {
  const record = find(state, subscription, call.operationId?.value);
  const isValid = record !== undefined && !isPending(record) && record.agentId === call.agentId?.value && sameBytes(call.uuid, uuidBytes(record));
  count(state.tallies.messages, `${isValid ? "valid" : "invalid"}_operation_status_update_acknowledgements`, 1);
  if (isValid && !record.acknowledged && state.readOnly === "") write(state, tx, { ...record, acknowledged: true });
}

/** Called at each subscription, since the previous stream may have lost any status. */
export function subscribed(state: MasterState, tx: Tx, frameworkId: string): void {
  resend(state, tx, frameworkId, (record) => effectiveState(state.tables, record) !== OperationState.OPERATION_PENDING);
}

/** The deadline `feedback/<framework id>`. */
export function resendDue(state: MasterState, tx: Tx, frameworkId: string): void {
  resend(state, tx, frameworkId, (record) => !isPending(record));
}

/** Called when the agent was marked unreachable or gone. An unreachable agent still gets its operations when it returns. */
export function agentLost(state: MasterState, tx: Tx, agentId: string): void {
  const { tables } = state;
  const notify = (next: Tx, { uuid }: OperationRecord): void => {
    const record = tables.operations.pendingOn(agentId).records.get(uuid);
    if (record === undefined) return;
    if (tables.agents.get(agentId)?.standing?.$case === "goneAt") return endWithAgent(state, next, record);
    const subscription = state.subscriptions.byFramework.get(record.frameworkId);
    if (subscription !== undefined && !record.acknowledged) sendStatus(state, next, subscription, record);
    events.operation(state, next, record);
  };
  forEachOperation(state, tx, tables.operations.pendingOn(agentId).records.values(), notify);
}

/** Ends a pending operation whose agent is gone, or is about to be deleted from the registry. */
export function endWithAgent(state: MasterState, tx: Tx, record: OperationRecord): void {
  const isGone = state.tables.agents.get(record.agentId)?.standing?.$case === "goneAt";
  if (isGone) end(state, tx, record, OperationState.OPERATION_GONE_BY_OPERATOR, "An operator declared the agent gone");
  else end(state, tx, record, OperationState.OPERATION_UNKNOWN, "The agent was unreachable for too long, and may have applied the operation");
}

export function find({ tables }: MasterState, { frameworkId }: Subscription, id: string | undefined): OperationRecord | undefined {
  return id === undefined ? undefined : tables.operations.withId({ frameworkId, principal: "" }, id);
}

/** False for a framework without a row: a restore may have lost that, and the framework may subscribe again. */
export function isOwnerRemoved({ tables }: MasterState, { frameworkId }: OperationRecord): boolean {
  return tables.frameworks.get(frameworkId)?.standing?.$case === "removedAt";
}

function resend(state: MasterState, tx: Tx, frameworkId: string, isDue: (record: OperationRecord) => boolean): void {
  const records = openWithFeedback(state, frameworkId).filter(isDue);
  if (records.length === 0 || !state.subscriptions.byFramework.has(frameworkId)) return;
  const newest = records.reduce((latest, { endedAt }) => Math.max(latest, endedAt), 0);
  const ageMs = 1000 * (clusterClock(state, tx.now) - newest);
  state.deadlines.set(`feedback/${frameworkId}`, tx.now + Math.min(Math.max(ageMs, MIN_RESEND_MS), MAX_RESEND_MS));
  if (state.stalled) return;
  const sendCurrent = (next: Tx, { uuid }: OperationRecord): void => {
    const [record, subscription] = [state.tables.operations.get(uuid), state.subscriptions.byFramework.get(frameworkId)];
    if (record?.acknowledged === false && subscription !== undefined) sendStatus(state, next, subscription, record);
  };
  forEachOperation(state, tx, records, sendCurrent);
}

export function openWithFeedback({ tables }: MasterState, frameworkId: string): OperationRecord[] {
  return [...tables.operations.openOf({ frameworkId, principal: "" }).records.values()].filter(({ acknowledged }) => !acknowledged);
}

/** Writes an operation that has ended. Closing it may push its owner's oldest one out of the registry. */
function write(state: MasterState, tx: Tx, record: OperationRecord): void {
  const oldest = record.acknowledged ? state.tables.operations.oldestClosed(record, limits.closedOperations) : undefined;
  const removal: Change[] = oldest === undefined ? [] : [{ table: "operations", id: oldest, record: undefined }];
  tx.put(...removal, { table: "operations", id: record.uuid, record });
  events.operation(state, tx, record);
}

export function statusFor({ tables }: MasterState, { capabilities }: Subscription, record: OperationRecord): OperationStatus {
  return operationStatus(record, effectiveState(tables, record), {
    allocationRole: capabilities.has("MULTI_ROLE") ? record.role : undefined,
    reservations: capabilities.has("RESERVATION_REFINEMENT") ? "refined" : "role",
  });
}

export function send(tx: Tx, subscription: Subscription, status: OperationStatus): void {
  sendEvent(tx, subscription.id, { type: EventType.UPDATE_OPERATION_STATUS, updateOperationStatus: { status } });
}
