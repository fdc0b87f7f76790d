/** An agent whose tasks the test controls. Like a real one, it sends a task's next update when the last one is acknowledged. */
import assert from "node:assert/strict";
import { AgentReservations } from "../../../src/core/agent/reservations.ts";
import { HELD_LABEL, labelOf } from "../../../src/core/model/labels.ts";
import { Resources } from "../../../src/core/model/resources/resources.ts";
import {
  encodeInventory,
  INVENTORY_EXECUTOR,
  type ListedSet,
  type ListedVolume,
  parseInventoryRequest,
} from "../../../src/core/model/set-inventory.ts";
import { isTerminal, type TaskInfo, TaskState, type TaskStatus, Value_Type } from "../../../src/sdk/index.ts";
import { sameContent } from "../../../src/util/base/same-content.ts";
import type { Acknowledge, ExecutorMessage, HeldTask, Launch, MasterMessage, Report } from "../../../src/wire/gen/mesarch/v1/agents.ts";
import type { OperationRecord } from "../../../src/wire/gen/mesarch/v1/operations.ts";
import { type DomainInfo, TaskStatus_Source } from "../../../src/wire/gen/mesos/v1/mesos.ts";
import { AgentDouble } from "../../core/master/kit/agent-double.ts";
import type { Scenario } from "../../core/master/kit/scenario.ts";

/** The wall clock at the monotonic time 0. */
export const START = Date.UTC(2030, 0, 1);

export interface AgentOptions {
  readonly resources?: string;
  /** The attribute `region` also puts the agent into zone "1" of that region. */
  readonly attributes?: Readonly<Record<string, string>>;
  /** A zone of the masters' region. */
  readonly zone?: string;
}

export interface SimulatedTask {
  readonly id: string;
  readonly launchId: string;
  readonly info: TaskInfo;
  readonly env: Readonly<Record<string, string | undefined>>;
  readonly agent: ScriptedAgent;
  readonly resources: Resources;
  /** Oldest first. */
  readonly unacknowledged: { readonly seq: number; readonly status: TaskStatus }[];
  status: TaskStatus;
  /** When the agent received the first kill, by the wall clock. */
  killedAt?: number;
}

export interface TaskScript {
  onLaunch(task: SimulatedTask): void;
  onKill(task: SimulatedTask): void;
  /** Undefined for an agent that does not answer. */
  listSets(agent: ScriptedAgent): ListedSet[] | undefined;
  /** Undefined for an agent of release 0.6.0. */
  listVolumes?(agent: ScriptedAgent): ListedVolume[] | undefined;
  listCreators?(agent: ScriptedAgent): string[];
}

export class ScriptedAgent extends AgentDouble {
  isReachable = true;
  /** It drops this many of the frameworks' messages. */
  messagesToLose = 0;
  readonly #scenario: Scenario;
  readonly #script: TaskScript;
  readonly #reservations: AgentReservations;
  /** By launch id. */
  readonly #tasks = new Map<string, SimulatedTask>();
  #inbox: MasterMessage[] = [];

  constructor(scenario: Scenario, id: string, script: TaskScript, options: AgentOptions) {
    const { resources = "cpus:8;mem:8192;disk:8192;ports:[31000-31999]", attributes = {}, zone } = options;
    const info = {
      attributes: Object.entries(attributes).map(([name, value]) => ({ name, type: Value_Type.TEXT, text: { value } })),
      domain: attributes["region"] === undefined && zone === undefined ? undefined : domainOf(attributes["region"] ?? "home", zone),
    };
    super(scenario, { resources, hostname: id, info });
    this.id = id;
    this.#scenario = scenario;
    this.#script = script;
    this.#reservations = new AgentReservations(valueOf(Resources.parse(resources)));
  }

  /** Its resources, with reservations and volumes. */
  get total(): Resources {
    return this.#reservations.total;
  }

  get isDraining(): boolean {
    return this.#scenario.tables.agents.get(this.id)?.drain !== undefined;
  }

  /** The new status keeps the other fields of the last one. */
  changeStatus(task: SimulatedTask, changes: Partial<TaskStatus>): void {
    const held = this.held.get(task.launchId)!;
    const seq = ++held.seq;
    const uuid = Buffer.from(String(seq).padStart(16, "0"));
    task.status = { ...task.status, timestamp: (START + this.#scenario.now) / 1_000, ...changes, uuid };
    held.state = task.status.state!;
    if (task.unacknowledged.push({ seq, status: task.status }) === 1) this.#sendUpdate(task);
  }

  /** Handles the master's messages. Returns whether there were any. */
  receive(): boolean {
    const hasMessages = this.#inbox.length > 0;
    while (this.#inbox.length > 0) this.#handle(this.#inbox.shift()!);
    return hasMessages;
  }

  override hear(message: MasterMessage): void {
    this.#inbox.push(message);
  }

  /** Messages in flight are lost. */
  override closed(): void {
    super.closed();
    this.#inbox = [];
  }

  override report(more: Partial<Report> = {}, withInfos = false): void {
    const operations = more.listed === true ? this.#reservations.snapshot() : this.#reservations.summary();
    super.report({ ...more, operations }, withInfos);
  }

  override list(withInfos: boolean): HeldTask[] {
    return super.list(withInfos).map((held) => {
      const state = this.#tasks.get(held.launchId)!.unacknowledged[0]?.status.state ?? held.state;
      return isTerminal(state) ? held : { ...held, toldState: state };
    });
  }

  #handle(message: MasterMessage): void {
    const body = message.body!;
    if (body.$case === "refusal") assert.fail(body.value.reason);
    if (body.$case === "acknowledge") return this.#acknowledged(body.value);
    if (body.$case === "kill") return this.#kill(body.value.launchId);
    if (body.$case === "operation") return this.#operate(body.value);
    if (body.$case === "executorMessage" && body.value.executorId === INVENTORY_EXECUTOR) return this.#listSets(body.value);
    if (body.$case === "executorMessage") return this.#endHold(body.value.executorId);
    super.hear(message);
    if (body.$case === "launch" && !this.#tasks.has(body.value.launchId)) this.#launch(body.value);
    if (body.$case === "confirm" || body.$case === "resendUpdates") for (const id of this.held.keys()) this.#sendUpdate(this.#tasks.get(id)!);
  }

  #launch(launch: Launch): void {
    const info = launch.task!;
    const task: SimulatedTask = {
      id: info.taskId!.value!,
      launchId: launch.launchId,
      info,
      env: Object.fromEntries((info.command!.environment?.variables ?? []).map(({ name, value }) => [name, value])),
      agent: this,
      resources: valueOf(Resources.fromMesos(info.resources)),
      unacknowledged: [],
      status: { state: TaskState.TASK_STAGING, source: TaskStatus_Source.SOURCE_EXECUTOR },
    };
    if (labelOf(info, HELD_LABEL) !== undefined) task.status.labels = { labels: [{ key: HELD_LABEL, value: "true" }] };
    this.#tasks.set(task.launchId, task);
    this.#script.onLaunch(task);
  }

  #listSets({ frameworkId, executorId, data }: ExecutorMessage): void {
    const sets = this.#script.listSets(this);
    if (sets === undefined) return;
    const [creators, volumes] = [this.#script.listCreators?.(this), this.#script.listVolumes?.(this)];
    const page = encodeInventory({ ...parseInventoryRequest(data)!, address: `${this.id}:5051`, sets, creators, volumes });
    this.#scenario.step({ kind: "agentMessage", session: this.session, frameworkId, executorId, data: page });
  }

  #endHold(taskId: string): void {
    if (this.messagesToLose-- > 0) return;
    const task = this.#tasks.values().find(({ id, status }) => id === taskId && status.state === TaskState.TASK_RUNNING);
    if (task !== undefined) this.changeStatus(task, { labels: { labels: [{ key: HELD_LABEL, value: "false" }] } });
  }

  #kill(launchId: string): void {
    const task = this.#tasks.get(launchId);
    if (task === undefined) return this.#forget(launchId);
    if (task.killedAt !== undefined || isTerminal(task.status.state)) return;
    task.killedAt = START + this.#scenario.now;
    this.#script.onKill(task);
  }

  #operate(operation: OperationRecord): void {
    const finished = { uuid: operation.uuid, warning: "" };
    if (operation.version > this.#reservations.version) this.#reservations.apply(operation);
    if (this.#reservations.unfinished.has(operation.uuid)) this.#reservations.finish(finished);
    this.#scenario.step({ kind: "agentOperationFinished", session: this.session, ...finished });
  }

  #acknowledged({ launchId, uuid }: Acknowledge): void {
    const task = this.#tasks.get(launchId);
    if (task === undefined || !sameContent(task.unacknowledged[0]?.status.uuid, uuid)) return;
    const { status } = task.unacknowledged.shift()!;
    if (isTerminal(status.state)) this.#forget(launchId);
    else this.#sendUpdate(task);
  }

  #forget(launchId: string): void {
    this.held.delete(launchId);
    this.#scenario.step({ kind: "agentForgot", session: this.session, launchIds: [launchId] });
  }

  #sendUpdate({ launchId, status, unacknowledged: [oldest] }: SimulatedTask): void {
    if (oldest === undefined || !this.confirmed) return;
    const update = { launchId, ...oldest, latestState: status.state!, traceparent: "" };
    this.#scenario.step({ kind: "agentUpdate", session: this.session, update });
  }
}

export function domainOf(region: string, zone: string = "1"): DomainInfo {
  return { faultDomain: { region: { name: region }, zone: { name: zone } } };
}

function valueOf<T>(checked: { ok: true; value: T } | { ok: false; error: string }): T {
  return checked.ok ? checked.value : assert.fail(checked.error);
}
