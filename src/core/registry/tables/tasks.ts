/**
 * The rows of tasks and executors. A row that has not changed lately is packed (4.7):
 *
 *   apply ---> objects, recently changed --- packOldest ---> a summary and bytes <--- a load
 *                   ^                                              |
 *                   +------------------- apply --------------------+
 *
 * Reading a packed row leaves it packed, so two reads may return equal objects that are not identical.
 */
import { assert } from "../../../util/base/assert.ts";
import { limits } from "../../model/bounds/limits.ts";
import { measure } from "../../model/bounds/message-size.ts";
import { Resources } from "../../model/resources/resources.ts";
import { taskResources } from "../../model/resources/task-resources.ts";
import type { AgentRecord, TaskRecord } from "../../../wire/gen/mesarch/v1/registry.ts";
import { isExecutor } from "../indexes.ts";
import { Launches } from "../launches.ts";
import { SharedParts } from "../shared-parts.ts";
import { type PackedTask, type PackTask, TaskSummary } from "../task-summary.ts";
import { OrderedRows } from "./rows.ts";
import { UploadIndex } from "./upload-index.ts";
import { priorityOfTask } from "../../model/offers/priority.ts";

/** A saturated leader has thousands of short tasks in progress. Packing them between their changes would cost it a third of its rate. */
export const RECENT_TASKS = 10_000;
/** A scan ends its step when it has added this much to `decodedBytes`. That is about a hundred decryptions. */
export const MAX_DECODED_BYTES = 512 * 1024;

type Row = TaskRecord | TaskSummary;

export class TaskTable {
  readonly launches = new Launches("frameworkId");
  readonly uploads = new UploadIndex();
  /** The number of rows with the priority `batch`. */
  batchRows = 0;
  /** The sum of the bytes that `get` has decoded, by which a step measures its work. Each decryption adds to it too. */
  decodedBytes = 0;
  readonly #rows = new OrderedRows<Row>();
  /** The ids of the rows that are still to be packed, least recently changed first. */
  readonly #recent = new Set<string>();
  readonly #maxRecent: number;
  readonly #parts = new SharedParts();
  readonly #agents: ReadonlyMap<string, AgentRecord>;
  /** A step reads a row, and `apply` then reads it again. */
  #lastRead: { readonly row: TaskSummary; readonly record: TaskRecord } | undefined;

  constructor(agents: ReadonlyMap<string, AgentRecord>, maxRecent: number) {
    this.#agents = agents;
    this.#maxRecent = maxRecent;
  }

  get size(): number {
    return this.#rows.size;
  }

  has(id: string): boolean {
    return this.#rows.has(id);
  }

  get(id: string): TaskRecord | undefined {
    const row = this.#rows.get(id);
    if (!(row instanceof TaskSummary)) return row;
    if (this.#lastRead?.row !== row) {
      this.#lastRead = { row, record: row.record() };
      this.decodedBytes += row.packedBytes;
    }
    return this.#lastRead.record;
  }

  summary(id: string): TaskSummary | undefined {
    const row = this.#rows.get(id);
    return row && summaryOf(row);
  }

  keys(): MapIterator<string> {
    return this.#rows.keys();
  }

  idsAfter(id: string, count: number): string[] {
    return this.#rows.idsAfter(id, count);
  }

  /** Decodes every row. A scan of a real cluster uses `summaries`. */
  values(): IteratorObject<TaskRecord, undefined> {
    return this.summaries().map((summary) => summary.record());
  }

  [Symbol.iterator](): Iterator<[id: string, record: TaskRecord]> {
    return this.values().map((record) => [record.launchId, record]);
  }

  summaries(): IteratorObject<TaskSummary, undefined> {
    return this.#rows.values().map(summaryOf);
  }

  /** The present rows, which later changes do not affect. It copies only references. */
  snapshot(): Iterable<TaskSummary> {
    const rows = [...this.#rows.values()];
    return { [Symbol.iterator]: () => rows.values().map(summaryOf) };
  }

  apply(key: string, record: TaskRecord | undefined): TaskRecord | undefined {
    const before = this.get(key);
    const shared = record && this.#parts.share(record, before, this.#agents.get(record.agentId)?.info?.id);
    // An id that was cut out of an etcd key would keep that whole key in memory.
    const id = shared?.launchId === key ? shared.launchId : key;
    this.#put(id, before, shared, shared);
    this.#recent.delete(id);
    if (shared !== undefined) this.#recent.add(id);
    return before;
  }

  /** Adds a new row that is packed from the start. */
  addPacked(record: TaskRecord, packed: PackedTask): void {
    this.#put(record.launchId, undefined, record, this.#summarize(record, packed));
  }

  /** For a row that is known to be too large to pack. It holds until the row changes. */
  keepUnpacked(id: string): void {
    this.#recent.delete(id);
  }

  /** Call it after each step or batch. Small changes can displace large rows, so it encodes at most about one batch. */
  packOldest(pack: PackTask): void {
    if (this.#recent.size <= this.#maxRecent) return;
    let encodedBytes = 0;
    for (const id of this.#recent) {
      const record = this.get(id)!;
      const packed = pack(record);
      if (packed !== undefined) this.#rows.set(id, this.#summarize(record, packed));
      this.#recent.delete(id);
      encodedBytes += packed?.bytes ?? estimateBytes(record);
      if (this.#recent.size <= this.#maxRecent || encodedBytes >= limits.batchBytes) return;
    }
  }

  #summarize(record: TaskRecord, packed: PackedTask): TaskSummary {
    const agentId = this.#agents.get(record.agentId)?.info?.id?.value;
    return new TaskSummary(record, packed, (text) => (text === agentId ? agentId : this.#parts.string(text)));
  }

  #put(id: string, before: TaskRecord | undefined, after: TaskRecord | undefined, row: Row | undefined): void {
    // Fails, if at all, before anything is changed.
    if (after !== undefined) resourcesOf(after);
    this.#rows.apply(id, row);
    this.launches.change(id, asTask(before), asTask(after));
    this.uploads.change(id, before, after);
    this.batchRows += Number(isBatch(after)) - Number(isBatch(before));
  }
}

/** An encoded element takes at least a tag and one more byte. */
function estimateBytes(record: TaskRecord): number {
  const { bytes, elements } = measure(record);
  return bytes + 2 * elements;
}

function summaryOf(row: Row): TaskSummary {
  return row instanceof TaskSummary ? row : new TaskSummary(row);
}

function isBatch(record: TaskRecord | undefined): boolean {
  return record !== undefined && priorityOfTask(record) === "batch";
}

export function isPreemptible(record: TaskRecord): boolean {
  return priorityOfTask(record) === "batch" && resourcesOf(record).volumes().length === 0;
}

/** Nobody lists executors among tasks. */
function asTask(record: TaskRecord | undefined): TaskRecord | undefined {
  return record === undefined || isExecutor(record) ? undefined : record;
}

/** What a task takes from its agent while it lives. Validated at launch and at reading, so it always parses. */
export function resourcesOf({ info, launchId }: TaskRecord): Resources {
  if (info === undefined) return Resources.none;
  const resources = taskResources(info);
  assert(resources.ok, () => `task ${launchId} was stored with resources that do not parse`);
  return resources.value;
}
