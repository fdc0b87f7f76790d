/** Offer operations as frameworks and operators see them. */
import type { ListOperations, OperationRecord, Operations, OperationView } from "../../wire/gen/mesarch/v1/operations.ts";
import { type Operation, OperationState } from "../../wire/gen/mesos/v1/mesos.ts";
import { limits } from "../model/bounds/limits.ts";
import { operationMessage } from "../model/operation-messages.ts";
import { conversionOf } from "../model/resources/conversions.ts";
import { operationBytes } from "../model/resources/reservations.ts";
import { reservationsOf } from "../model/resources/resource-traits.ts";
import type { Tables } from "../registry/tables.ts";
import { isOpen, isPending } from "../registry/tables/operations.ts";
import type { ViewFilter } from "./view-filter.ts";
import type { AgentRows } from "../registry/task-view.ts";

/** One page examines this many rows, and lists operations of at most this size: a few milliseconds of work (13.9). */
const PAGE_ROWS = 250;
const PAGE_BYTES = 256 * 1024;
const BYTES_PER_ITEM = 256;

/** The state of a pending operation follows from its agent's row, like that of a task (4.1). */
export function effectiveState({ agents }: AgentRows, record: OperationRecord): OperationState {
  const standing = isPending(record) ? agents.get(record.agentId)?.standing?.$case : undefined;
  if (standing === "unreachableAt") return OperationState.OPERATION_UNREACHABLE;
  return standing === "goneAt" ? OperationState.OPERATION_GONE_BY_OPERATOR : (record.state as OperationState);
}

/** Yields once for each unit of a step's budget that parsing the operation takes (13.8). */
export function* pauseFor({ info }: OperationRecord): Generator<undefined> {
  for (let bytes = Math.min(operationBytes(info), limits.operationBytes); bytes > 0; bytes -= BYTES_PER_ITEM) yield undefined;
}

/** The entries of GET_OPERATIONS: as in Mesos, the operations that are pending or not acknowledged. */
export function* operationRows(tables: Tables): Generator<{ readonly list: "operations"; readonly value: Operation } | undefined, void> {
  for (const record of [...tables.operations.values()]) {
    yield isOpen(record) ? { list: "operations", value: operationMessage(record, effectiveState(tables, record)) } : undefined;
    if (isOpen(record)) yield* pauseFor(record);
  }
}

export function operationView(tables: Tables, record: OperationRecord): OperationView {
  const { uuid, agentId, frameworkId, principal, info, message, createdMs } = record;
  const awaitsAcknowledgement = !isPending(record) && !record.acknowledged;
  return { uuid, agentId, frameworkId, principal, info, state: effectiveState(tables, record), message, awaitsAcknowledgement, createdMs };
}

/** Every role in the reservations that the operation consumes or makes. */
export function rolesOfOperation({ info = {} }: Pick<OperationRecord, "info">): string[] {
  const conversion = conversionOf(info);
  const entries = conversion.ok ? [...conversion.value.consumed.entries, ...conversion.value.converted.entries] : [];
  return [...new Set(entries.flatMap(reservationsOf).map(({ role }) => role))];
}

/** As in Mesos, the caller must be allowed to see all roles of an operation. It must also see its framework, if it has one. */
export function isOperationVisible(filter: ViewFilter, record: Pick<OperationRecord, "frameworkId" | "info">): boolean {
  if (filter.isWhole) return true;
  return (record.frameworkId === "" || filter.framework(record.frameworkId)) && rolesOfOperation(record).every((role) => filter.role(role));
}

/** A page may be empty and still have a successor. */
export function operationsPage(tables: Tables, request: ListOperations, filter: ViewFilter): Operations {
  const { frameworkId, agentId, uuid, finished, after = "" } = request;
  const uuids = uuid === "" ? tables.operations.idsAfter(after, PAGE_ROWS) : [uuid];
  const operations: OperationView[] = [];
  let bytes = 0;
  for (const each of uuids) {
    const record = tables.operations.get(each);
    if (record === undefined || !(finished || uuid !== "" || isOpen(record))) continue;
    if ((frameworkId !== "" && record.frameworkId !== frameworkId) || (agentId !== "" && record.agentId !== agentId)) continue;
    if (isOperationVisible(filter, record)) operations.push(operationView(tables, record));
    bytes += operationBytes(record.info);
    if (bytes > PAGE_BYTES) return { operations, next: each };
  }
  return { operations, next: uuids.length === PAGE_ROWS ? uuids.at(-1) : undefined };
}
