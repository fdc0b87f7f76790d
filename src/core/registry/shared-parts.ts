/**
 * Tasks of one service differ by little more than their ids. Parts with equal content are held once, which leaves a
 * third of what rows take in memory. Rows are values, so nobody can tell.
 */
import { sameBytes, sameContent } from "../../util/base/same-content.ts";
import { measure } from "../model/message-size.ts";
import type { TaskID, TaskInfo, TaskStatus } from "../../wire/gen/mesos/v1/mesos.ts";
import type { TaskRecord } from "../../wire/gen/mesarch/v1/registry.ts";

/** Different parts remembered, and their characters; then they are forgotten all at once, and shared anew. Live rows keep what they have. */
const PARTS = 8_192;
const CHARACTERS = 2 * 1024 * 1024;
/** Characters of a part's content, and of a name; a larger one is rarely anybody else's. */
const PART_SIZE = 4_096;
const NAME_SIZE = 256;

export class SharedParts {
  readonly #strings = new Map<string, string>();
  readonly #parts = new Map<string, object>();
  #characters = 0;
  /** The values of `#parts`: most rows that change are made of the row before. */
  #known = new WeakSet<object>();
  /** Whoever launches one task mostly launches another like it. */
  #last: TaskInfo | undefined;

  /** Strings and parts remembered now. */
  get size(): number {
    return this.#strings.size + this.#parts.size;
  }

  /** The same row, made of parts that other rows have too. */
  share(task: TaskRecord): TaskRecord {
    const uuid = task.uuid.length === 0 ? EMPTY : task.uuid;
    return {
      ...task,
      frameworkId: this.#string(task.frameworkId),
      agentId: this.#string(task.agentId),
      role: this.#string(task.role),
      uuid,
      info: task.info && this.#info(task.info),
      ...(task.grant && { grant: this.#part(task.grant) }),
      status: task.status && this.#status(task.status, task.info, uuid),
    };
  }

  #info(info: TaskInfo): TaskInfo {
    if (this.#known.has(info.resources)) return info;
    const last = this.#last;
    return (this.#last = {
      ...info,
      name: info.name === undefined ? undefined : this.#string(info.name),
      agentId: this.#part(info.agentId, last?.agentId),
      resources: this.#part(info.resources, last?.resources),
      executor: this.#part(info.executor, last?.executor),
      command: this.#part(info.command, last?.command),
      healthCheck: this.#part(info.healthCheck, last?.healthCheck),
      container: this.#part(info.container, last?.container),
      labels: this.#part(info.labels, last?.labels),
      discovery: this.#part(info.discovery, last?.discovery),
      killPolicy: this.#part(info.killPolicy, last?.killPolicy),
      check: this.#part(info.check, last?.check),
      maxCompletionTime: this.#part(info.maxCompletionTime, last?.maxCompletionTime),
      limits: this.#part(info.limits, last?.limits),
    });
  }

  #status(status: TaskStatus, info: TaskInfo | undefined, uuid: Uint8Array): TaskStatus {
    return {
      ...status,
      taskId: isOnly(status.taskId, info?.taskId?.value) ? info?.taskId : status.taskId,
      agentId: this.#part(status.agentId),
      uuid: sameBytes(status.uuid, uuid) ? uuid : status.uuid,
    };
  }

  #string(value: string): string {
    const known = this.#strings.get(value);
    if (known !== undefined) return known;
    if (value.length > NAME_SIZE) return value;
    this.#makeRoom(value);
    this.#strings.set(value, value);
    return value;
  }

  /** `last`: what it may well be, too. */
  #part<T extends object | undefined>(value: T, last?: T): T {
    if (value === undefined || this.#known.has(value)) return value;
    if (last !== undefined && sameContent(value, last)) return last;
    if (measure(value).bytes > PART_SIZE) return value;
    const content = JSON.stringify(value, distinct);
    if (content.length > PART_SIZE) return value;
    const known = this.#parts.get(content);
    if (known !== undefined) return known as T;
    this.#makeRoom(content);
    this.#parts.set(content, value);
    this.#known.add(value);
    return value;
  }

  #makeRoom({ length }: string): void {
    this.#characters += length;
    if (this.size < PARTS && this.#characters <= CHARACTERS) return;
    this.#strings.clear();
    this.#parts.clear();
    this.#known = new WeakSet();
    this.#characters = length;
  }
}

/** What has no form of its own in JSON: 64-bit integers, as in ranges and durations, and some numbers, each its own value. */
function distinct(_key: string, value: unknown): unknown {
  if (typeof value === "bigint") return String(value);
  if (typeof value !== "number" || (Number.isFinite(value) && !Object.is(value, -0))) return value;
  return Object.is(value, -0) ? "-0" : String(value);
}

const EMPTY = new Uint8Array();

/** Nothing but this value: fields that a newer version put in are kept (13.1). */
function isOnly(id: TaskID | undefined, value: string | undefined): boolean {
  return id?.value === value && Object.keys(id?._unknownFields ?? {}).length === 0;
}
