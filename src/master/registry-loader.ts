/**
 * Fills empty tables with all rows of the registry. Every row is checked here (3.10), so reading a task later cannot fail. A live
 * task keeps the bytes of its rows, and is decrypted at its first use (4.7).
 */
import type { Row } from "../core/interfaces/registry.ts";
import type { TaskSeal } from "../core/interfaces/task-seal.ts";
import { type Change, keyPrefixes, rowKey } from "../core/registry/change.ts";
import { launchOfStateKey, withState } from "../core/registry/state-rows.ts";
import { indexesReadDefinition, type Tables } from "../core/registry/tables.ts";
import type { TaskRecord, TaskStateRecord } from "../wire/gen/mesarch/v1/registry.ts";
import { MAX_PACKED_BYTES, type OpenTask, packRows, packTask } from "./packed-task.ts";
import { type DecodedRow, decodeRow, type ForeignRow, peekTask, unparsable } from "./registry-codec.ts";
import { changeOf } from "./registry-reader.ts";

const TASK_PREFIX = `${keyPrefixes.tasks}/`;
const LAUNCH_ID_LENGTH = 32;

/** For the budget of a step, a task's first use costs as much as decoding this many more bytes. */
const DECRYPTION_BYTES = 4 * 1024;

type OnForeign = (row: ForeignRow) => void;

/** Rows must be added in key order, in which a state row follows its task. */
export class RegistryLoader {
  readonly #tables: Tables;
  readonly #onForeign: OnForeign;
  readonly #seal: TaskSeal | undefined;
  readonly #open: OpenTask | undefined;
  /** The row of the task that was read last. It is loaded once it is known whether it has a state row. */
  #pending: Row | undefined;

  /** `onForeign` may also be called after the load. */
  constructor(tables: Tables, onForeign: OnForeign, seal?: TaskSeal) {
    this.#tables = tables;
    this.#onForeign = onForeign;
    this.#seal = seal;
    this.#open = seal && ((record): TaskRecord => this.#openAtFirstUse(record, seal));
  }

  add(row: Row): void {
    const task = this.#pending;
    if (task !== undefined && !row.key.startsWith(task.key)) this.finish();
    else if (task !== undefined && launchOfStateKey(row.key) === launchOf(task)) {
      this.#pending = undefined;
      this.#loadTask(task, row);
      return;
    }
    if (row.key.length === TASK_PREFIX.length + LAUNCH_ID_LENGTH && row.key.startsWith(TASK_PREFIX)) this.#pending = row;
    else this.#addDecoded(row.key, decodeRow(row, this.#seal));
  }

  /** Call it after the last row. */
  finish(): void {
    const task = this.#pending;
    this.#pending = undefined;
    if (task !== undefined) this.#loadTask(task, undefined);
  }

  #addDecoded(key: string, decoded: DecodedRow): void {
    if (decoded.kind === "head") this.#tables.head = decoded.head;
    else if (decoded.kind === "change") this.#apply(decoded.change);
    else this.#onForeign(decoded.kind === "foreign" ? decoded : { kind: "foreign", key, reason: "the state of an unknown task" });
  }

  #loadTask(row: Row, stateRow: Row | undefined): void {
    const decodedState = stateRow && decodeRow(stateRow);
    const state = decodedState?.kind === "taskState" ? decodedState.state : undefined;
    const isLive = decodedState?.kind !== "foreign" && state?.history === undefined;
    try {
      if (isLive && this.#keepStored(row, stateRow, state)) return;
    } catch (error) {
      return this.#onForeign({ kind: "foreign", key: row.key, reason: String(error) });
    }

    const decoded = decodeRow(row, this.#seal);
    if (decoded.kind === "change" && state !== undefined) return this.#apply(changeOf(decoded.change.record as TaskRecord, state));
    // A task whose state row is invalid is ignored too: in its first state, it could be launched again. It is also
    // reported, because operators delete the reported keys, and deleting only the state row would bring the task back.
    if (decoded.kind === "change" && stateRow !== undefined) this.#onForeign({ kind: "foreign", key: row.key, reason: "its state row is invalid" });
    else this.#addDecoded(row.key, decoded);
    if (decodedState !== undefined) this.#addDecoded(stateRow!.key, decodedState);
  }

  /** Returns false, and changes nothing, if the task is large or invalid, or must be decrypted now. */
  #keepStored(row: Row, stateRow: Row | undefined, state: TaskStateRecord | undefined): boolean {
    const stored = row.value.length > MAX_PACKED_BYTES ? undefined : peekTask(launchOf(row), row.value);
    if (stored === undefined) return false;
    const task = state === undefined ? stored : withState(stored, state);
    const open = (task.sealedDefinition ?? task.sealedSecrets) && this.#open;
    if (open !== undefined && indexesReadDefinition(task)) return false;
    // Only the decryption shows which key was used.
    if (open !== undefined && this.#seal!.hasPreviousKey) task.needsEncryption = true;
    const packed = packRows(row.value, open, stateRow && { value: stateRow.value, executorId: task.status?.executorId?.value });
    if (packed !== undefined) this.#tables.loadTask(task, packed);
    return packed !== undefined;
  }

  #apply(change: Change): void {
    try {
      if (change.table === "tasks") this.#tables.loadTask(change.record!, packTask(change.record!));
      else this.#tables.apply(change);
    } catch (error) {
      this.#onForeign({ kind: "foreign", key: rowKey(change), reason: String(error) });
    }
  }

  /**
   * A damaged ciphertext is not authentic, so its task stays encrypted, like one with another key (13.16). So does a task whose
   * ciphertext is authentic but has other content, because this may run in the middle of a step.
   */
  #openAtFirstUse(record: TaskRecord, seal: TaskSeal): TaskRecord {
    this.#tables.tasks.decodedBytes += DECRYPTION_BYTES;
    try {
      return seal.opened(record);
    } catch (error) {
      this.#onForeign(unparsable(TASK_PREFIX + record.launchId, error));
      return record;
    }
  }
}

function launchOf({ key }: Row): string {
  return key.slice(TASK_PREFIX.length);
}
