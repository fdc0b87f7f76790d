/** Encodes, decodes and validates single registry rows. `registry-writer.ts` and `registry-reader.ts` work on whole batches. */
import { type Change, keyPrefixes, type RecordOf, rowKey, type TableName } from "../core/registry/change.ts";
import { launchOfStateKey } from "../core/registry/state-rows.ts";
import { readGrant } from "../core/model/access/caller.ts";
import { isLaunchId } from "../core/model/ids.ts";
import { checkTaskResources } from "../core/model/resources/task-resources.ts";
import type { RowWrite } from "../core/interfaces/registry.ts";
import type { Sealer, TaskSeal } from "../core/interfaces/task-seal.ts";
import { CopyingReader } from "../wire/counting-reader.ts";
import { encoded, type Encoder } from "../wire/encoded.ts";
import { OperationRecord } from "../wire/gen/mesarch/v1/operations.ts";
import {
  AgentRecord,
  CandidateRecord,
  FrameworkRecord,
  HeadRecord,
  HistoryRecord,
  LeaderRecord,
  MetaRecord,
  OwnerRecord,
  StoreEntryRecord,
  StoreRecord,
  TaskRecord,
  TaskStateRecord,
  WeightRecord,
} from "../wire/gen/mesarch/v1/registry.ts";
import { SCHEDULE_ROW } from "../core/registry/tables/maintenance.ts";
import { quotaRoleError } from "../core/model/offers/quota.ts";
import { QUOTA_ROW } from "../core/registry/tables/quota.ts";
import { QuotaRecord } from "../wire/gen/mesarch/v1/quota.ts";
import { MaintenanceRecord } from "../wire/gen/mesarch/v1/maintenance.ts";

const HEAD_KEY = "head";

interface Codec<T> extends Encoder<T> {
  decode(reader: CopyingReader): T;
}

const codecs: { readonly [T in TableName]: Codec<RecordOf[T]> } = {
  meta: MetaRecord,
  frameworks: FrameworkRecord,
  agents: AgentRecord,
  tasks: TaskRecord,
  history: HistoryRecord,
  leaders: LeaderRecord,
  weights: WeightRecord,
  quota: QuotaRecord,
  maintenance: MaintenanceRecord,
  operations: OperationRecord,
  owners: OwnerRecord,
  stores: StoreRecord,
  storeEntries: StoreEntryRecord,
};

const tableByPrefix = new Map(Object.entries(keyPrefixes).map(([table, prefix]) => [prefix, table as TableName]));

/** A row that no master wrote: its key is unknown, or its value is invalid (3.10). */
export interface ForeignRow {
  readonly kind: "foreign";
  readonly key: string;
  readonly reason: string;
}

export type DecodedRow =
  | { readonly kind: "change"; readonly change: Change }
  /** A state row (4.6). `state` is undefined for a deletion. */
  | { readonly kind: "taskState"; readonly launchId: string; readonly state: TaskStateRecord | undefined }
  | { readonly kind: "head"; readonly head: HeadRecord }
  | ForeignRow;

/** Encodes a change as one whole row. With `seal`, its secrets are encrypted (13.16). */
export function encodeChange(change: Change, seal?: Sealer): RowWrite {
  const key = rowKey(change);
  if (change.record === undefined) return { key };
  const { record } = seal === undefined ? change : encryptSecrets(change, seal);
  return { key, value: encoded(codecs[change.table] as Codec<unknown>, record) };
}

/** Never throws: an invalid row is returned as foreign. */
export function decodeRow({ key, value }: RowWrite, seal?: TaskSeal): DecodedRow {
  try {
    if (key === HEAD_KEY) return value === undefined ? foreign(key, "the head row was deleted") : { kind: "head", head: HeadRecord.decode(value) };
    const launchId = launchOfStateKey(key);
    return launchId === undefined ? decodeChange(key, value, seal) : decodeTaskState(key, launchId, value);
  } catch (error) {
    return unparsable(key, error);
  }
}

export function unparsable(key: string, error: unknown): ForeignRow {
  return foreign(key, `does not parse: ${String(error)}`);
}

/**
 * Checks a task's row as `decodeRow` does, but neither decrypts it nor copies its `bytes` fields, so the result must not be kept.
 * Returns undefined if the row is invalid.
 */
export function peekTask(launchId: string, value: Uint8Array): TaskRecord | undefined {
  try {
    const record = TaskRecord.decode(value);
    return matchesKey({ table: "tasks", id: launchId, record }) ? record : undefined;
  } catch {
    return undefined;
  }
}

/** Returns undefined if no master wrote this candidate key (2.1). */
export function decodeCandidate(key: string, value: Uint8Array): CandidateRecord | undefined {
  try {
    const record = CandidateRecord.decode(value);
    return record.master !== "" && key.startsWith(`cand/${record.master}.${record.incarnation}.`) ? record : undefined;
  } catch {
    return undefined;
  }
}

function decodeChange(key: string, value: Uint8Array | undefined, seal: TaskSeal | undefined): DecodedRow {
  const slash = key.indexOf("/");
  const table = tableByPrefix.get(slash < 0 ? key : key.slice(0, slash));
  if (table === undefined) return foreign(key, "unknown kind of row");
  const id = slash < 0 ? "" : key.slice(slash + 1);
  const record = value === undefined ? undefined : codecs[table].decode(new CopyingReader(value));
  const change = { table, id, record } as Change;
  if (!matchesKey(change)) return foreign(key, `not a valid row of the table "${table}" for this key`);
  return { kind: "change", change: seal === undefined ? change : decryptSecrets(change, seal) };
}

function decodeTaskState(key: string, launchId: string, value: Uint8Array | undefined): DecodedRow {
  const state = value && TaskStateRecord.decode(new CopyingReader(value));
  const isValid = state?.history === undefined || state.history.slot !== undefined;
  return isValid ? { kind: "taskState", launchId, state } : foreign(key, "a finished task without a slot in the history");
}

function foreign(key: string, reason: string): ForeignRow {
  return { kind: "foreign", key, reason };
}

/** Protobuf parses many byte strings as any message, so a record must also be consistent with its key. */
function matchesKey({ table, id, record }: Change): boolean {
  if (record === undefined) return true;
  switch (table) {
    case "tasks":
      return record.launchId === id && isValidTask(record);
    case "history":
      return record.task !== undefined && record.slot === undefined && id.startsWith(`${record.task.frameworkId}/`) && isValidTask(record.task);
    case "frameworks":
    case "agents":
      return record.info !== undefined && record.standing !== undefined;
    case "weights":
      return record.role === id && record.weight > 0 && Number.isFinite(record.weight);
    case "stores":
      return record.name !== "" && record.term > 0 && !id.includes("/");
    case "storeEntries":
      return record.version > 0 && id.includes("/");
    case "owners":
      return readGrant(record.grant)?.principal === id;
    case "operations":
      return record.uuid === id && isLaunchId(id) && record.info !== undefined;
    case "quota":
      return id === QUOTA_ROW && record.quotas.length > 0 && record.quotas.every(({ role }) => quotaRoleError(role) === undefined);
    case "maintenance":
      return id === SCHEDULE_ROW && record.windows.length > 0;
    case "leaders":
      return record.epoch !== undefined;
    case "meta":
      return record.clusterId !== "";
  }
}

/** The tables rely on these properties. A row without them would be indexed in part, and could be delivered as a launch. */
function isValidTask({ launchId, info, agentId }: TaskRecord): boolean {
  return isLaunchId(launchId) && agentId !== "" && info !== undefined && checkTaskResources(info).ok;
}

function encryptSecrets(change: Change, seal: Sealer): Change {
  if (change.table === "storeEntries") return { ...change, record: change.record && seal.sealedEntry(change.record) };
  return mapTask(change, (task) => seal.sealed(task));
}

function decryptSecrets(change: Change, seal: TaskSeal): Change {
  if (change.table === "storeEntries") return { ...change, record: change.record && seal.openedEntry(change.record) };
  return mapTask(change, (task) => seal.opened(task));
}

/** Maps the task record of a change of the tasks or the history. Other changes are returned as they are. */
function mapTask(change: Change, map: (task: TaskRecord) => TaskRecord): Change {
  if (change.record === undefined) return change;
  if (change.table === "tasks") return { ...change, record: map(change.record) };
  if (change.table !== "history" || change.record.task === undefined) return change;
  return { ...change, record: { ...change.record, task: map(change.record.task) } };
}
