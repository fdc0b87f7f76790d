/** Encodes a task that the tables keep at rest (4.7). It has the task as it is in memory, so reading it needs no key. */
import type { SplitInfo } from "../core/interfaces/task-seal.ts";
import type { PackedTask } from "../core/registry/task-summary.ts";
import { CopyingReader } from "../wire/counting-reader.ts";
import { TaskRecord } from "../wire/gen/mesarch/v1/registry.ts";
import { TaskInfo, TaskStatus } from "../wire/gen/mesos/v1/mesos.ts";

/** A larger task would take long to decode, and often has a large part that it can share with others. */
export const MAX_PACKED_BYTES = 8 * 1024;

/** The tag of `TaskRecord.info`. */
const INFO_TAG = 26;

const scratch = Buffer.alloc(MAX_PACKED_BYTES);

/** Each character of the strings is one byte. A typed array would take 200 bytes more, and memory outside the heap. */
class EncodedTask implements PackedTask {
  readonly #withoutStatus: string;
  readonly #status: string | undefined;

  constructor(withoutStatus: string, status: string | undefined) {
    this.#withoutStatus = withoutStatus;
    this.#status = status;
  }

  get bytes(): number {
    return this.#withoutStatus.length + (this.#status?.length ?? 0);
  }

  record(): TaskRecord {
    const record = TaskRecord.decode(readerOf(this.#withoutStatus));
    record.status = this.status();
    return record;
  }

  status(): TaskStatus | undefined {
    return this.#status === undefined ? undefined : TaskStatus.decode(readerOf(this.#status));
  }
}

/** `split` must have the content of the record's `info`. */
export function packTask(record: TaskRecord, split?: SplitInfo): PackedTask | undefined {
  const writer = TaskRecord.encode({ ...record, info: split === undefined ? record.info : undefined, status: undefined });
  if (split !== undefined) TaskInfo.encode(split.withoutDefinition, writer.uint32(INFO_TAG).fork()).raw(split.definition).join();
  const withoutStatus = latin1(writer.finish());
  const status = record.status && latin1(TaskStatus.encode(record.status).finish());
  return withoutStatus.length + (status?.length ?? 0) > MAX_PACKED_BYTES ? undefined : new EncodedTask(withoutStatus, status);
}

function latin1(bytes: Uint8Array): string {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString("latin1");
}

/** The reader copies what it reads, so the next call may overwrite its input. */
function readerOf(text: string): CopyingReader {
  return new CopyingReader(scratch.subarray(0, scratch.write(text, "latin1")));
}
