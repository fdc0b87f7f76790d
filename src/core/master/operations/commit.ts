/** Commits an operation: its row and the agent's new reservations are one atom (15.2). */
import type { OperationRecord } from "../../../wire/gen/mesarch/v1/operations.ts";
import { OperationState } from "../../../wire/gen/mesos/v1/mesos.ts";
import { accept, type Checked, refuse } from "../../model/checked.ts";
import { limits } from "../../model/bounds/limits.ts";
import { MAX_ENTRIES } from "../../model/resources/mesos-resources.ts";
import { operationBytes, volumeName, writeReservations } from "../../model/resources/reservations.ts";
import { Resources } from "../../model/resources/resources.ts";
import { topLevelOf } from "../../model/offers/roles.ts";
import type { Change } from "../../registry/change.ts";
import type { OperationOwner } from "../../registry/tables/operations.ts";
import * as offers from "../offers/offers.ts";
import * as events from "../outbound/operator-events.ts";
import { type MasterState, wallClock } from "../state/state.ts";
import type { Tx } from "../step/tx.ts";
import { deliver } from "./delivery.ts";
import { agentTotal, isRelease, type OperationRequest } from "./request.ts";

/** An agent's row must fit into one batch together with an operation's. */
export const MAX_AGENT_ROW_BYTES = limits.batchBytes - 2 * limits.operationBytes;

/** The part of an agent's bounds that one top-level role may fill. Tiny reservations cost no quota, and would otherwise lock other roles out. */
const TEAM_SHARE = 7 / 8;

export interface PreparedOperation {
  readonly record: OperationRecord;
  readonly changes: readonly Change[];
}

/** Checks everything that depends on the agent and the registry, and changes nothing. The agent must be confirmed. */
export function prepare(state: MasterState, tx: Tx, request: OperationRequest, owner: OperationOwner, role: string): Checked<PreparedOperation> {
  const { tables, epoch } = state;
  const { agentId, info, conversion } = request;
  const error = backlogError(state, request, owner) ?? volumeInUseError(state, request);
  if (error !== undefined) return refuse(error);
  const total = agentTotal(tables, agentId).apply(conversion);
  if (!total.ok) return total;
  const before = tables.agents.get(agentId)!;
  const version = (before.reservations?.version ?? 0) + 1;
  const reservations = writeReservations(version, total.value.dynamic(), epoch.generation);
  const agent: Change = { table: "agents", id: agentId, record: { ...before, reservations } };
  // Operations that release something may exceed the limit, so that there is a way back.
  const isTooLarge = !isRelease(info) && operationBytes(reservations) > limits.reservationsBytes;
  if (isTooLarge || tx.sizeOf(agent) > MAX_AGENT_ROW_BYTES) {
    return refuse(`The agent's reservations would take more than ${limits.reservationsBytes} bytes: release some, or use shorter labels`);
  }
  const excess = isRelease(info) ? undefined : teamShareError(total.value.dynamic(), operationBytes(reservations), request);
  if (excess !== undefined) return refuse(excess);
  const record: OperationRecord = {
    uuid: state.random.hex(16),
    agentId,
    frameworkId: owner.frameworkId,
    principal: owner.principal,
    role,
    info,
    version,
    generation: epoch.generation,
    state: OperationState.OPERATION_PENDING,
    message: "",
    acknowledged: owner.frameworkId === "" || info.id === undefined,
    createdMs: Math.floor(wallClock(state, tx.now)),
    endedAt: 0,
  };
  return accept({ record, changes: [agent, ...insertion(state, record)] });
}

/** The caller updates the allocator. */
export function commit(state: MasterState, tx: Tx, { record, changes }: PreparedOperation): void {
  tx.put(...changes);
  deliver(state, tx, record);
  events.operation(state, tx, record);
  events.agent(state, tx, record.agentId);
}

/** An id may be used again once its operation is closed. The new row then replaces the old one. */
export function insertion({ tables }: MasterState, record: OperationRecord): Change[] {
  const id = record.info?.id?.value;
  const replaced = id === undefined ? undefined : tables.operations.withId(record, id);
  const put: Change = { table: "operations", id: record.uuid, record };
  return replaced === undefined ? [put] : [{ table: "operations", id: replaced.uuid, record: undefined }, put];
}

/** A shared volume may be in several offers at the same time. */
export function rescindOffersWithVolumes(state: MasterState, tx: Tx, { agentId, conversion }: OperationRequest): void {
  const volumes = Resources.of(conversion.consumed.volumes());
  if (volumes.isEmpty) return;
  for (const id of [...(state.offersByAgent.get(agentId) ?? [])]) {
    if (state.offers.get(id)!.resources.meets(volumes)) offers.rescind(state, tx, id);
  }
}

/** Returns the resources that tasks and executors use on an agent, including those that have no row (9.3). */
export function usedOn({ tables, unaccounted }: MasterState, agentId: string): Resources {
  return Resources.sum([tables.agentIndex(agentId).used, ...unaccounted.on(agentId)]);
}

function backlogError({ tables }: MasterState, { agentId, info }: OperationRequest, owner: OperationOwner): string | undefined {
  const bytes = operationBytes(info);
  const [pending, open] = [tables.operations.pendingOn(agentId), tables.operations.openOf(owner)];
  if (pending.records.size >= limits.pendingOperations || pending.bytes + bytes > limits.pendingOperationsBytes) {
    return `The agent has ${pending.records.size} unfinished operations: try again later, and see its log if they do not finish`;
  }
  if (open.records.size < limits.openOperations && open.bytes + bytes <= limits.openOperationsBytes) return undefined;
  return `The caller has ${open.records.size} operations that are pending or not acknowledged: acknowledge their statuses`;
}

function teamShareError(reserved: Resources, bytes: number, { conversion }: OperationRequest): string | undefined {
  const [maxEntries, maxBytes] = [TEAM_SHARE * MAX_ENTRIES, TEAM_SHARE * limits.reservationsBytes];
  if (reserved.entries.length <= maxEntries && bytes <= maxBytes) return undefined;
  const changed = new Set(conversion.converted.entries.map(({ role }) => topLevelOf(role)));
  for (const [team, entries] of Map.groupBy(reserved.entries, ({ role }) => topLevelOf(role))) {
    if (!changed.has(team) || (entries.length <= maxEntries && operationBytes(writeReservations(0, Resources.of(entries))) <= maxBytes)) continue;
    return `Role '${team}' and the roles below it can have at most ${maxEntries} reservations and volumes on one agent, in ${maxBytes} bytes: release some, or use shorter labels`;
  }
  return undefined;
}

function volumeInUseError(state: MasterState, { agentId, conversion }: OperationRequest): string | undefined {
  const volumes = conversion.consumed.volumes();
  if (volumes.length === 0) return undefined;
  const used = new Set(usedOn(state, agentId).volumes().map(volumeName));
  const busy = volumes.find((volume) => used.has(volumeName(volume)));
  return busy && `Persistent volume '${busy.traits.volume.id}' is in use by a task or executor: end that first`;
}
