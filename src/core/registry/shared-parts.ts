/**
 * Tasks of one framework often differ by little more than their ids. Among the rows that are not packed, and in the history
 * that they enter, parts with equal content are held once. Rows are values, so nobody can tell.
 */
import { sameBytes, sameContent } from "../../util/base/same-content.ts";
import { measure } from "../model/bounds/message-size.ts";
import { isTerminal } from "../model/task-state.ts";
import type { AgentID, ContainerStatus, NetworkInfo, TaskID, TaskInfo, TaskStatus } from "../../wire/gen/mesos/v1/mesos.ts";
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
  /** The network configuration that each agent reported last. All its tasks without an address of their own have the same. */
  readonly #networks = new WeakMap<AgentID, NetworkInfo[]>();
  /** Whoever launches one task mostly launches another like it. */
  #last: TaskInfo | undefined;

  /** Strings and parts remembered now. */
  get size(): number {
    return this.#strings.size + this.#parts.size;
  }

  clear(): void {
    this.#strings.clear();
    this.#parts.clear();
    this.#characters = 0;
  }

  /**
   * Returns an equal row, made of parts that other rows have too.
   *
   * @param before the row that it replaces. If their `info` is equal, the result has the very object of `before`.
   * @param agentId the id in the row of its agent.
   */
  share(task: TaskRecord, before?: TaskRecord, agentId?: AgentID): TaskRecord {
    const row = { ...task };
    if (task.launchId === before?.launchId) row.launchId = before.launchId;
    row.frameworkId = task.frameworkId === before?.frameworkId ? before.frameworkId : this.string(task.frameworkId);
    row.role = task.role === before?.role ? before.role : this.string(task.role);
    if (task.agentId === agentId?.value) row.agentId = agentId.value;
    if (task.uuid.length === 0) row.uuid = EMPTY;
    if (task.info !== undefined) row.info = sameContent(task.info, before?.info) ? before?.info : this.#info(task.info, agentId);
    if (task.grant !== undefined) row.grant = this.#part(task.grant, before?.grant);
    // A row with a terminal status is about to be deleted.
    if (task.status !== undefined && task.status !== before?.status && !isTerminal(task.state)) row.status = this.#status(task.status, row);
    return row;
  }

  /** Returns an equal string that other rows have too. */
  string(value: string): string {
    if (value.length > NAME_SIZE) return value;
    const known = this.#strings.get(value);
    if (known !== undefined) return known;
    this.#makeRoom(value);
    this.#strings.set(value, value);
    return value;
  }

  #info(info: TaskInfo, agentId: AgentID | undefined): TaskInfo {
    const last = this.#last;
    return (this.#last = {
      ...info,
      name: info.name === undefined ? undefined : this.string(info.name),
      agentId: sameId(info.agentId, agentId),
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

  #status(status: TaskStatus, { info, uuid, launchId }: TaskRecord): TaskStatus {
    const shared = { ...status };
    if (status.taskId !== undefined) shared.taskId = sameId(status.taskId, info?.taskId);
    if (status.agentId !== undefined) shared.agentId = sameId(status.agentId, info?.agentId);
    if (status.executorId !== undefined) shared.executorId = sameId(status.executorId, info?.executor?.executorId ?? info?.taskId);
    if (status.uuid !== uuid && sameBytes(status.uuid, uuid)) shared.uuid = uuid;
    if (status.message !== undefined) shared.message = this.string(status.message);
    if (status.containerStatus !== undefined) shared.containerStatus = this.#container(status.containerStatus, launchId, info?.agentId);
    return shared;
  }

  #container(container: ContainerStatus, launchId: string, agentId: AgentID | undefined): ContainerStatus {
    const shared = { ...container };
    if (container.containerId?.value === launchId) shared.containerId = { ...container.containerId, value: launchId };
    if (agentId === undefined) return shared;
    const last = this.#networks.get(agentId);
    if (last !== undefined && sameContent(container.networkInfos, last)) shared.networkInfos = last;
    else this.#networks.set(agentId, container.networkInfos);
    return shared;
  }

  /** `last`: what it may well be, too. */
  #part<T extends object | undefined>(value: T, last?: T): T {
    if (value === undefined) return value;
    if (last !== undefined && sameContent(value, last)) return last;
    if (measure(value).bytes > PART_SIZE) return value;
    const content = JSON.stringify(value, distinct);
    if (content.length > PART_SIZE) return value;
    const known = this.#parts.get(content);
    if (known !== undefined) return known as T;
    this.#makeRoom(content);
    this.#parts.set(content, value);
    return value;
  }

  #makeRoom({ length }: string): void {
    this.#characters += length;
    if (this.size < PARTS && this.#characters <= CHARACTERS) return;
    this.clear();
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

/** Returns `known` if it is equal to `id`. The ids of tasks, agents and executors have the same form. */
function sameId(id: TaskID | undefined, known: TaskID | undefined): TaskID | undefined {
  return id === known || (id?.value === known?.value && isPlain(id) && isPlain(known)) ? known : id;
}

/** Whether an id has no fields of a newer version, which must be kept (13.1). */
function isPlain(id: TaskID | undefined): boolean {
  return id !== undefined && (id._unknownFields === undefined || Object.keys(id._unknownFields).length === 0);
}
