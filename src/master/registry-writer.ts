/** Turns the changes of a leader's steps into etcd's writes, in the layout of `state-rows.ts`. `registry-reader.ts` is the inverse. */
import type { Sealer } from "../core/interfaces/task-seal.ts";
import { type Change, rowKey } from "../core/registry/change.ts";
import { type EncodedWrite, type RowEncoder, sizeOfWrite } from "../core/registry/row-encoder.ts";
import { fitsStateRow, stateKey, stateOf } from "../core/registry/state-rows.ts";
import { assert } from "../util/base/assert.ts";
import { encoded } from "../wire/encoded.ts";
import { type AgentRecord, type HistoryRecord, type TaskRecord, TaskStateRecord } from "../wire/gen/mesarch/v1/registry.ts";
import { encodeChange } from "./registry-codec.ts";

type ChangeOf<T extends Change["table"]> = Extract<Change, { table: T }>;

export class RegistryWriter implements RowEncoder {
  readonly #seal: Sealer | undefined;
  /** Handlers measure a record just before they write it, so the last encoding is kept. Records are immutable. */
  #lastRecord: Change["record"];
  #lastValue: Uint8Array | undefined;
  /** An agent's row is measured for each offer, and can be large. */
  readonly #agentSizes = new WeakMap<AgentRecord, number>();

  /** Without `seal`, secrets are stored unencrypted. */
  constructor(seal?: Sealer) {
    this.#seal = seal;
  }

  sizeOf(change: Change): number {
    const agent = change.table === "agents" ? change.record : undefined;
    const size = (agent && this.#agentSizes.get(agent)) ?? sizeOfWrite(rowKey(change), change.record && this.#valueOf(change));
    if (agent !== undefined) this.#agentSizes.set(agent, size);
    return size;
  }

  encode(changes: readonly Change[], previous: readonly Change["record"][]): EncodedWrite[] {
    const writes: EncodedWrite[] = [];
    for (const [i, change] of changes.entries()) {
      if (change.table !== "tasks" && change.table !== "history") {
        writes.push(this.#whole(change, previous[i] === undefined));
      } else if (change.table === "history") {
        assert(
          change.record?.slot === undefined || isRetirement(changes[i - 1], change),
          "a history entry takes over only the rows of a deleted task",
        );
        writes.push(...this.#history(change, previous[i] as HistoryRecord | undefined));
      } else if (!isRetirement(change, changes[i + 1])) writes.push(...this.#task(change, previous[i] as TaskRecord | undefined));
    }
    return writes;
  }

  #task(change: ChangeOf<"tasks">, stored: TaskRecord | undefined): EncodedWrite[] {
    const { id, record } = change;
    if (stored === undefined) return change.isAdopted ? [this.#whole(change, true), deletion(stateKey(id))] : [this.#whole(change, true)];
    if (record !== undefined && fitsStateRow(stored, record)) return [stateWrite(change, record)];
    // A state row that was left behind would override the new row.
    return [this.#whole(change, false), deletion(stateKey(id))];
  }

  #history(change: ChangeOf<"history">, stored: HistoryRecord | undefined): EncodedWrite[] {
    const { record } = change;
    const hadOwnRow = stored !== undefined && stored.slot === undefined;
    const writes = stored?.slot === undefined ? [] : deleteTaskRows(stored.task!.launchId);
    if (record !== undefined && record.slot === undefined) return [...writes, this.#whole(change, !hadOwnRow)];
    if (hadOwnRow) writes.push(deletion(rowKey(change)));
    if (record !== undefined) writes.push(stateWrite(change, record.task!, record));
    return writes;
  }

  #whole(change: Change, creates: boolean): EncodedWrite {
    const key = rowKey(change);
    return change.record === undefined ? deletion(key) : { key, value: this.#valueOf(change), creates, change };
  }

  #valueOf(change: Change): Uint8Array {
    if (change.record !== this.#lastRecord) {
      this.#lastValue = encodeChange(change, this.#seal).value;
      this.#lastRecord = change.record;
    }
    return this.#lastValue!;
  }
}

/** Whether a task is deleted and the next change hands its rows to the history. */
function isRetirement(task: Change | undefined, entry: Change | undefined): boolean {
  if (task?.table !== "tasks" || task.record !== undefined || entry?.table !== "history") return false;
  return entry.record?.slot !== undefined && entry.record.task?.launchId === task.id;
}

function stateWrite(change: Change, task: TaskRecord, history?: HistoryRecord): EncodedWrite {
  return { key: stateKey(task.launchId), value: encoded(TaskStateRecord, stateOf(task, history)), creates: false, change };
}

function deleteTaskRows(id: string): EncodedWrite[] {
  return [deletion(rowKey({ table: "tasks", id, record: undefined })), deletion(stateKey(id))];
}

function deletion(key: string): EncodedWrite {
  return { key, creates: false };
}
