/**
 * The bytes of a task that the tables keep at rest (4.7). A loaded task keeps its stored rows, and any other task is encoded.
 *
 * A load decrypts a task only if the indexes read its definition: the task is starting, has a volume, or has ended. Any other task is
 * decrypted at its first use. If its ciphertext is damaged, it stays encrypted, like a task with another key (13.16). If the ciphertext is
 * authentic but does not parse, its key is also reported (3.10). A reconciliation decrypts nothing. Nor does a new leader's scan for tasks
 * to rewrite, unless that master has a previous key.
 */
import { withState } from "../core/registry/state-rows.ts";
import type { PackedTask, ReconciledStatus } from "../core/registry/task-summary.ts";
import { CopyingReader } from "../wire/counting-reader.ts";
import { encoded } from "../wire/encoded.ts";
import { TaskRecord, TaskStateRecord } from "../wire/gen/mesarch/v1/registry.ts";
import { TaskStatus } from "../wire/gen/mesos/v1/mesos.ts";

/** A larger task would take long to decode, and often has a large part that it can share with others. */
export const MAX_PACKED_BYTES = 8 * 1024;

/** The tag of `TaskRecord.status`. */
const STATUS_TAG = 90;

const scratch = Buffer.alloc(MAX_PACKED_BYTES);

/** Decrypts a task that was just decoded. It must not throw. */
export type OpenTask = (record: TaskRecord) => TaskRecord;

/** Each character of the strings is one byte. A typed array would take 200 bytes more, and memory outside the heap. */
class EncodedTask implements PackedTask {
  #row: string;
  #open: OpenTask | undefined;

  constructor(row: Uint8Array, open: OpenTask | undefined) {
    this.#row = latin1(row);
    this.#open = open;
  }

  get bytes(): number {
    return this.#row.length;
  }

  record(): TaskRecord {
    const stored = TaskRecord.decode(readerOf(this.#row));
    if (this.#open === undefined) return stored;
    // The result replaces the encrypted row, so only the first use pays for the decryption.
    const task = this.#open(stored);
    this.#row = latin1(encoded(TaskRecord, task));
    this.#open = undefined;
    return task;
  }

  status(): ReconciledStatus | undefined {
    return statusOf(this.#row);
  }
}

export interface StateRow {
  readonly value: Uint8Array;
  /** The executor id of the status, which the row may omit. */
  readonly executorId: string | undefined;
}

class TaskWithStateRow extends EncodedTask {
  readonly #state: string;
  readonly #executorId: string | undefined;

  constructor(row: Uint8Array, open: OpenTask | undefined, { value, executorId }: StateRow) {
    super(row, open);
    this.#state = latin1(value);
    this.#executorId = executorId;
  }

  override get bytes(): number {
    return super.bytes + this.#state.length;
  }

  override record(): TaskRecord {
    return withState(super.record(), TaskStateRecord.decode(readerOf(this.#state)));
  }

  override status(): ReconciledStatus | undefined {
    const { status } = TaskStateRecord.decode(readerOf(this.#state));
    if (status !== undefined && this.#executorId !== undefined) status.executorId ??= { value: this.#executorId };
    return status;
  }
}

export function packTask(record: TaskRecord): PackedTask | undefined {
  return packRows(encoded(TaskRecord, record));
}

/** The rows must be valid. Returns undefined if they are too large. */
export function packRows(row: Uint8Array, open?: OpenTask, state?: StateRow): PackedTask | undefined {
  if (row.length + (state?.value.length ?? 0) > MAX_PACKED_BYTES) return undefined;
  return state === undefined ? new EncodedTask(row, open) : new TaskWithStateRow(row, open, state);
}

/** Skips the other fields. That can fail for a row with a wrong length inside, which the decoder has tolerated. */
function statusOf(row: string): TaskStatus | undefined {
  const reader = readerOf(row);
  try {
    while (reader.pos < reader.len) {
      const tag = reader.uint32();
      if (tag === STATUS_TAG) return TaskStatus.decode(reader, reader.uint32());
      // With a field number, `skip` copies nothing.
      reader.skip(tag & 7, tag >>> 3);
    }
    return undefined;
  } catch {
    return TaskRecord.decode(readerOf(row)).status;
  }
}

function latin1(bytes: Uint8Array): string {
  return (Buffer.isBuffer(bytes) ? bytes : Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length)).toString("latin1");
}

/** The reader copies what it reads, so the next call may overwrite its input. A decrypted row can be longer than the stored one. */
function readerOf(text: string): CopyingReader {
  return new CopyingReader(text.length > scratch.length ? Buffer.from(text, "latin1") : scratch.subarray(0, scratch.write(text, "latin1")));
}
