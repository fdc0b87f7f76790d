/** Compares an agent's reservations with the registry's. If the pending operations do not explain a difference, its journal decides (15.5). */
import type { Report } from "../../../wire/gen/mesarch/v1/agents.ts";
import type { OperationRecord } from "../../../wire/gen/mesarch/v1/operations.ts";
import { OperationState } from "../../../wire/gen/mesos/v1/mesos.ts";
import type { AgentRecord } from "../../../wire/gen/mesarch/v1/registry.ts";
import { idError, isLaunchId } from "../../model/ids.ts";
import { limits } from "../../model/bounds/limits.ts";
import { readReservations } from "../../model/resources/reservations.ts";
import { roleError } from "../../model/offers/roles.ts";
import { isOpen } from "../../registry/tables/operations.ts";
import type { AgentStream, MasterState } from "../state/state.ts";
import type { Tx } from "../step/tx.ts";
import { insertion } from "./commit.ts";
import { end, isOwnerRemoved } from "./feedback.ts";
import { forEachOperation } from "./in-steps.ts";
import { readRequest } from "./request.ts";

/** Without a list, only the versions are compared. */
export function mustAdopt(state: MasterState, stream: AgentStream, row: AgentRecord | undefined, report: Report): boolean {
  const [stored, journaled] = [row?.reservations, report.operations?.reservations];
  const version = journaled?.version ?? 0;
  if (stored === undefined) return version > 0;
  // After a restore the same version may stand for other operations.
  if (stored.generation !== state.epoch.generation) return true;
  if (version !== stored.version) {
    const undelivered = [...state.tables.operations.pendingOn(stream.agentId).records.values()].filter((each) => each.version > version);
    return undelivered.length !== stored.version - version;
  }
  if (!report.listed) return false;
  const [expected, actual] = [readReservations(stored), readReservations(journaled)];
  return !expected.ok || !actual.ok || !expected.value.equals(actual.value);
}

/** Returns the reason to refuse a report with more operations than an agent keeps. */
export function journalError({ operations: journal }: Report): string | undefined {
  const isTooLong = (journal?.operations.length ?? 0) > limits.recentOperations + 2 * limits.pendingOperations;
  return isTooLong ? "the report has more operations than an agent keeps" : undefined;
}

/**
 * The agent's row with the reservations of its journal. A drain from a backup may have been cancelled since, so it does not mark an
 * agent with volumes as gone, which would lose them permanently (17.4).
 */
export function withJournaledReservations({ epoch }: MasterState, row: AgentRecord, report: Report): AgentRecord {
  const { version = 0, resources = [] } = report.operations?.reservations ?? {};
  const reservations = version === 0 ? undefined : { version, resources, generation: epoch.generation };
  const restoredDrain = row.reservations?.generation === epoch.generation ? undefined : row.drain;
  const hasVolumes = resources.some(({ disk }) => disk?.persistence !== undefined);
  return { ...row, reservations, ...(restoredDrain && hasVolumes && { drain: { ...restoredDrain, markGone: false } }) };
}

/**
 * Decides each pending operation by the agent's journal, and writes rows for those that a restore lost. The agent's own row is written
 * after all of these, so a leader that fails in between leaves the next one the same task.
 */
export function adoptOperations(state: MasterState, tx: Tx, agentId: string, row: AgentRecord | undefined, report: Report): void {
  const { tables, epoch } = state;
  const { reservations, operations = [] } = report.operations ?? {};
  const uuidByVersion = new Map(operations.map(({ version, uuid }) => [version, uuid]));
  const decide = (next: Tx, { uuid }: OperationRecord): void => {
    const record = tables.operations.pendingOn(agentId).records.get(uuid);
    if (record === undefined) return;
    const journaled = uuidByVersion.get(record.version);
    // It stays pending: delivering it again makes the agent report when it has finished.
    if (journaled === uuid) return next.put({ table: "operations", id: uuid, record: { ...record, generation: epoch.generation } });
    if (journaled !== undefined || record.version > (reservations?.version ?? 0)) {
      return end(state, next, record, OperationState.OPERATION_DROPPED, "The agent never applied the operation, and will not");
    }
    end(state, next, record, OperationState.OPERATION_UNKNOWN, "The operation is older than those that its agent remembers");
  };
  if (row?.reservations?.generation === epoch.generation) {
    const message = `agent ${agentId}: its journal has other reservations than the registry, and they are adopted. Was its work directory replaced, or the agent downgraded?`;
    tx.send({ kind: "alarm", cause: `reservations/${agentId}`, message });
  }
  forEachOperation(state, tx, tables.operations.pendingOn(agentId).records.values(), decide);
  if (row?.generation === epoch.generation) return;
  // Older operations were in the registry when the backup was made, and may have been deleted since.
  const stored = row?.reservations ?? { generation: 0, version: 0 };
  const isAfterBackup = ({ generation, version }: OperationRecord): boolean => generation > stored.generation || version > stored.version;
  const lost = operations.filter((operation) => operation.generation < epoch.generation && isAfterBackup(operation));
  forEachOperation(state, tx, lost, (next, operation) => adopt(state, next, agentId, operation));
}

/** The row lets the sender learn the result, and keeps a repetition from being applied. Without an id there is no such sender. */
function adopt(state: MasterState, tx: Tx, agentId: string, journaled: OperationRecord): void {
  const { tables, epoch } = state;
  const { uuid, frameworkId, principal, role, info, version, createdMs } = journaled;
  if (info?.id === undefined || !isLaunchId(uuid) || tables.operations.has(uuid) || principal.length > limits.nameLength) return;
  if (frameworkId !== "" && (idError(frameworkId) !== undefined || roleError(role) !== undefined || isOwnerRemoved(state, journaled))) return;
  const request = readRequest(tables, agentId, info);
  const known = tables.operations.withId(journaled, info.id.value ?? "");
  // If the id was used more than once, the newest use counts.
  const isSuperseded =
    known !== undefined && (known.agentId === agentId ? known.generation === epoch.generation && known.version > version : isOpen(known));
  const hasRoom = tables.operations.pendingOn(agentId).bytes < limits.pendingOperationsBytes + limits.recentOperationsBytes;
  if (!request.ok || isSuperseded || !hasRoom) return;
  const record: OperationRecord = {
    uuid,
    agentId,
    frameworkId,
    principal,
    role: frameworkId === "" ? "" : role,
    info: request.value.info,
    version,
    generation: epoch.generation,
    state: OperationState.OPERATION_PENDING,
    message: "",
    acknowledged: frameworkId === "",
    createdMs,
    endedAt: 0,
  };
  tx.put(...insertion(state, record));
}
