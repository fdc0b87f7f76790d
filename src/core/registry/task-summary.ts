/**
 * A task at rest is its bytes (4.7). As objects, an instance of a service takes five times as much of the heap, and the garbage
 * collector visits about 150 of them.
 *
 * | to read | use | cost for a packed task |
 * | --- | --- | --- |
 * | what scans filter and sort by | the fields of its summary | none |
 * | its status | `lastStatus` | about 2 µs |
 * | everything | `record` | about 10 µs |
 *
 * A loaded task may still be encrypted. The first use of `record` or `instance` then decrypts it, which takes about four times as long.
 */
import type { TaskRecord } from "../../wire/gen/mesarch/v1/registry.ts";
import type { TaskStatus } from "../../wire/gen/mesos/v1/mesos.ts";
import { ownerOfTask, userOfTask } from "../model/access/task-owner.ts";
import { instanceOf } from "../model/task-name.ts";
import { isExecutor, taskIdOf } from "./indexes.ts";

/** The fields of a status that a reconciliation repeats. None of them is encrypted. */
export type ReconciledStatus = Pick<TaskStatus, "timestamp" | "executorId" | "healthy" | "checkStatus" | "labels" | "containerStatus">;

/** An encoded task. Each call decodes new objects. */
export interface PackedTask {
  readonly bytes: number;
  record(): TaskRecord;
  status(): ReconciledStatus | undefined;
}

/** Returns undefined for a task that should remain objects. */
export type PackTask = (record: TaskRecord) => PackedTask | undefined;

/** Immutable, like a row. */
export class TaskSummary {
  readonly launchId: string;
  readonly frameworkId: string;
  readonly agentId: string;
  readonly role: string;
  readonly launchedAt: number;
  readonly traceparent: string;
  readonly state: number;
  readonly latestState: number;
  readonly settled: boolean;
  readonly isExecutor: boolean;
  readonly taskId: string;
  readonly name: string | undefined;
  readonly user: string | undefined;
  readonly owner: string | undefined;
  /** False if the task is known to be confidential, and not encrypted with the previous key (13.16). */
  readonly mayNeedEncryption: boolean;
  readonly #source: TaskRecord | PackedTask;
  /** Null until the definition has been read. */
  #instance: string | undefined | null;

  /**
   * @param packed replaces `record`, which the summary then does not keep. With it, `record` may still be encrypted.
   * @param shared returns an equal string that other summaries have too.
   */
  constructor(record: TaskRecord, packed?: PackedTask, shared: (text: string) => string = (text) => text) {
    const { info } = record;
    const [user, owner] = [userOfTask(info), ownerOfTask(info)];
    this.launchId = record.launchId;
    this.frameworkId = shared(record.frameworkId);
    this.agentId = shared(record.agentId);
    this.role = shared(record.role);
    this.launchedAt = record.launchedAt;
    this.traceparent = record.traceparent;
    this.state = record.state;
    this.latestState = record.latestState;
    this.settled = record.settled;
    this.isExecutor = isExecutor(record);
    this.taskId = taskIdOf(record);
    this.name = info?.name && shared(info.name);
    this.#instance = record.sealedDefinition === undefined ? instanceOf(info) : null;
    this.user = user && shared(user);
    this.owner = owner && shared(owner);
    this.mayNeedEncryption = record.confidential !== true || record.needsEncryption === true;
    this.#source = packed ?? record;
  }

  /** The name of the service's instance. */
  get instance(): string | undefined {
    if (this.#instance === null) this.#instance = instanceOf(this.record().info);
    return this.#instance;
  }

  /** How many bytes `record` has to decode. */
  get packedBytes(): number {
    return "launchId" in this.#source ? 0 : this.#source.bytes;
  }

  record(): TaskRecord {
    const source = this.#source;
    // With the summary's launch id, a changed row and the indexes share one string.
    return "launchId" in source ? source : Object.assign(source.record(), { launchId: this.launchId });
  }

  lastStatus(): ReconciledStatus | undefined {
    return "launchId" in this.#source ? this.#source.status : this.#source.status();
  }
}
