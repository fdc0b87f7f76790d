import type {
  AgentRecord,
  FrameworkRecord,
  HistoryRecord,
  LeaderRecord,
  MetaRecord,
  OwnerRecord,
  StoreEntryRecord,
  StoreRecord,
  TaskRecord,
  WeightRecord,
} from "../../wire/gen/mesarch/v1/registry.ts";
import type { OperationRecord } from "../../wire/gen/mesarch/v1/operations.ts";
import type { MaintenanceRecord } from "../../wire/gen/mesarch/v1/maintenance.ts";
import type { QuotaRecord } from "../../wire/gen/mesarch/v1/quota.ts";

/** Tables by their names. */
export interface RecordOf {
  meta: MetaRecord;
  frameworks: FrameworkRecord;
  agents: AgentRecord;
  tasks: TaskRecord;
  history: HistoryRecord;
  leaders: LeaderRecord;
  weights: WeightRecord;
  quota: QuotaRecord;
  maintenance: MaintenanceRecord;
  operations: OperationRecord;
  owners: OwnerRecord;
  stores: StoreRecord;
  storeEntries: StoreEntryRecord;
}

export type TableName = keyof RecordOf;

/** What keys of a table begin with in the store. `meta` is one row, and its whole key. */
export const keyPrefixes: { readonly [T in TableName]: string } = {
  meta: "meta",
  frameworks: "f",
  agents: "a",
  tasks: "t",
  history: "h",
  leaders: "l",
  weights: "w",
  quota: "q",
  maintenance: "m",
  operations: "o",
  owners: "u",
  stores: "s",
  storeEntries: "k",
};

/**
 * One row put (`record` present) or deleted. `id` is the key without its table: a framework, agent or launch id, a
 * role, `<framework>/<slot>` for history, a slot for leaders, empty for `meta`.
 *
 * Records are values: never changed in place once they are in a change or a table.
 */
export type Change = { [T in TableName]: { readonly table: T; readonly id: string; readonly record: RecordOf[T] | undefined } }[TableName] & {
  /** Set on a new task whose launch id is not new. etcd may still have its state row, if a load ignored the task as damaged (4.6). */
  readonly isAdopted?: true;
};

export function rowKey({ table, id }: Change): string {
  return table === "meta" ? "meta" : `${keyPrefixes[table]}/${id}`;
}
