/** Runs the services machine in the harness. A takeover can interrupt any output. */
import assert from "node:assert/strict";
import { isGeneratorObject } from "node:util/types";
import { listedVolumes } from "../../../src/core/copies/listing.ts";
import { Resources } from "../../../src/core/model/resources/resources.ts";
import { taskView } from "../../../src/core/views/records.ts";
import type { Call, InverseOfferResponse } from "../../../src/frameworks/common/machine-runner.ts";
import { runToEnd, type Steps } from "../../../src/frameworks/common/steps.ts";
import { features } from "../../../src/frameworks/services/assembly/features.ts";
import { apply, type ApplyOptions } from "../../../src/frameworks/services/machine/commands/apply.ts";
import type { LookupResult } from "../../../src/frameworks/services/machine/instances/orphan-state.ts";
import { describeOrphan } from "../../../src/frameworks/services/machine/instances/orphans.ts";
import { type Output, ServicesMachine } from "../../../src/frameworks/services/machine/machine.ts";
import { defaultSettings, type Settings } from "../../../src/frameworks/services/machine/settings.ts";
import type { State } from "../../../src/frameworks/services/machine/state.ts";
import { isBackupTaskId, parseCopyTaskId, parseOneOffTaskId, parseStepTaskId } from "../../../src/frameworks/services/machine/instances/task-ids.ts";
import type { ChangeResult, InstanceView, ServicesEvent, ServiceView } from "../../../src/frameworks/services/views.ts";
import { TaskState } from "../../../src/sdk/index.ts";
import { TaskStatus_Reason, TaskStatus_Source } from "../../../src/wire/gen/mesos/v1/mesos.ts";
import { Harness } from "../kit/harness.ts";
import { type AgentOptions, type ScriptedAgent, type SimulatedTask, START } from "../kit/scripted-agent.ts";
import { definitions } from "./definitions.ts";

export type { SimulatedTask };

/** A task takes this long for each change of its state. */
const TICK_MS = 250;

/** Runs a command to its end, whether it has steps or not. */
export function completed<T>(result: T | Steps<T>): T {
  return isGeneratorObject(result) ? runToEnd(result as Steps<T>) : (result as T);
}

/** A task's command decides what it does: `crash` exits after it has started, `exit 0` finishes, `sick` never becomes healthy, and any other works. */
export class SimulatedCluster extends Harness<Uint8Array> {
  machine!: ServicesMachine;
  readonly events: ServicesEvent[] = [];
  /** The framework's latest response to an inverse offer, by agent id. */
  readonly responses = new Map<string, InverseOfferResponse["type"]>();
  /** Called after each output of the machine has taken effect. */
  onStep: () => void = () => {};
  /** Without it, later terms store their times as release 0.6.0 does. */
  hasClusterClock = true;
  readonly #settings: Partial<Settings>;
  /** The tasks that change at the next tick. */
  readonly #changing = new Set<SimulatedTask>();
  #terms = 0;
  #clockErrorMs = 0;
  /** The framework crashes after this many more writes and calls. */
  #crashAfter = Infinity;

  constructor(agents: number | readonly AgentOptions[] = 3, settings: Partial<Settings> = {}, { watchHosts = false } = {}) {
    const framework = { name: "services", labels: { "mesarch.moves_tasks": "true" }, watchHosts };
    super(framework, typeof agents === "number" ? Array(agents).fill({}) : agents);
    this.#settings = settings;
    this.takeOver();
  }

  get now(): number {
    return START + this.monotonic + this.#clockErrorMs;
  }

  /** Begins a term whose time of day is wrong by this much. */
  takeOverWithClock(errorMs: number): void {
    this.#clockErrorMs = errorMs;
    this.takeOver();
  }

  get roles(): readonly string[] {
    return this.connection.info.roles;
  }

  crashAfter(effects: number): void {
    this.#crashAfter = effects;
  }

  /** Returns undefined if the framework crashed before it could answer. */
  tryCommand<T>(run: (state: State) => T | Steps<T>): T | undefined {
    const { machine } = this;
    const result = machine.command(this.now, (state) => completed(run(state)));
    this.#carryOut(machine.take(this.now));
    return machine === this.machine ? result : undefined;
  }

  command<T>(run: (state: State) => T | Steps<T>): T {
    return this.tryCommand(run)!;
  }

  /** Applies a small service with these fields, or a group. */
  apply(json: object, options: Partial<ApplyOptions> = {}): ChangeResult {
    const document = "apps" in json || "groups" in json ? json : { id: "web", cmd: "serve", cpus: 0.1, mem: 32, ...json };
    return this.command((state) => apply(state, definitions(document), { owner: { principal: "" }, ...options }));
  }

  service(id: string = "/web"): ServiceView {
    return this.machine.queries.service(id)!;
  }

  instances(id: string = "/web"): InstanceView[] {
    return this.machine.queries.instances(id);
  }

  liveTasks(id?: string): SimulatedTask[] {
    return [...this.live].filter(({ env }) => id === undefined || env["MARATHON_APP_ID"] === id);
  }

  /** Passes time. With 0, it only handles what is pending. */
  run(ms: number): void {
    const end = this.now + ms;
    for (this.settle(); this.now < end; this.settle()) {
      this.skip(TICK_MS);
      for (const task of this.#changing) this.#advance(task);
    }
  }

  crash(task: SimulatedTask): void {
    this.report(task, { state: TaskState.TASK_FAILED, message: "Command exited with status 1" });
  }

  findTask(taskId: string): LookupResult {
    const { tables } = this.scenario;
    const record = tables.taskById("services", taskId);
    return record === undefined ? "not_found" : taskView(tables, record, false);
  }

  listVolumes({ total }: ScriptedAgent, stateOfSet = (_id: string) => undefined) {
    return listedVolumes(Resources.of(total.volumes()).toMesos({ reservations: "refined" }), ({ disk }) => stateOfSet(disk.persistence.id));
  }

  override onLaunch(task: SimulatedTask): void {
    super.onLaunch(task);
    this.#changing.add(task);
  }

  override onKill(task: SimulatedTask): void {
    this.#changing.add(task);
  }

  protected override startMachine(): void {
    const idPrefix = `lineage${this.scenario.state.epoch.generation}-${++this.#terms}-`;
    const isRestored = this.scenario.state.epoch.generation > 1;
    this.machine = new ServicesMachine({ ...defaultSettings, idPrefix, isRestored, principal: "services", ...this.#settings }, features, this.now);
    if (this.hasClusterClock) this.machine.clockOffset = this.now - this.monotonic;
    const keys = [...this.store.keys()].sort();
    for (const prefix of this.machine.loadOrder) for (const key of keys) if (key.startsWith(prefix)) this.machine.load(key, this.store.get(key)!);
    this.machine.finishLoading();
    this.#crashAfter = Infinity;
    this.onStep();
  }

  protected override stepMachine(): boolean {
    for (const event of this.connection.inbox.splice(0)) {
      const isFromMaster = event.type === "update" && event.status.source === TaskStatus_Source.SOURCE_MASTER;
      const isFirstReport = isFromMaster && event.status.reason !== TaskStatus_Reason.REASON_RECONCILIATION;
      if (isFirstReport && event.status.state === TaskState.TASK_ERROR) assert.fail(event.status.message);
      this.machine.handle(event, this.now);
    }
    const output = this.machine.take(this.now);
    this.#carryOut(output);
    return output.lookups.length > 0 || (output.wakeAt ?? Infinity) <= this.now;
  }

  answerLookup(taskId: string): void {
    this.machine.command(this.now, (state) => describeOrphan(state, taskId, this.findTask(taskId)));
  }

  #carryOut({ writes, calls, events, lookups }: Output): void {
    for (const taskId of lookups) this.answerLookup(taskId);
    for (const { key, value } of writes) {
      if (this.#crashAfter-- <= 0) return this.takeOver();
      if (value === null) this.store.delete(key);
      else this.store.set(key, typeof value === "string" ? new TextEncoder().encode(value) : value);
    }
    for (const event of events) this.events.push(event);
    for (const call of calls) {
      if (call.type !== "acknowledge" && this.#crashAfter-- <= 0) return this.takeOver();
      this.#call(call);
    }
    this.onStep();
  }

  #call(call: Call): void {
    if (call.type === "accept") return this.#accept(call);
    if ("inverseOfferId" in call) {
      const offer = this.scenario.state.inverseOffers.byId(this.connection.id, call.inverseOfferId);
      if (offer !== undefined) this.responses.set(offer.agentId, call.type);
    }
    this.connection.send(call);
  }

  #accept(call: Call & { type: "accept" }): void {
    for (const { taskId } of call.operations.flatMap(({ launch }) => launch?.taskInfos ?? [])) {
      assert(!this.tasks.has(taskId!.value!), `${taskId!.value} is launched twice`);
      // A one-off command is never stored.
      if (parseOneOffTaskId(taskId!.value!) !== undefined) continue;
      if (parseCopyTaskId(taskId!.value!) !== undefined) continue;
      if (isBackupTaskId(taskId!.value!)) {
        const records = [...this.store].flatMap(([key, value]) => (key.startsWith("backup/") ? [new TextDecoder().decode(value)] : []));
        assert(records.join().includes(taskId!.value!), `${taskId!.value} is launched before it is stored`);
        continue;
      }
      const stepOf = parseStepTaskId(taskId!.value!)?.serviceId;
      const record = this.store.get(stepOf === undefined ? `instance/${taskId!.value}` : `service${stepOf}`);
      assert(new TextDecoder().decode(record).includes(taskId!.value!), `${taskId!.value} is launched before it is stored`);
    }
    const { state, tables } = this.scenario;
    const operations = state.offers.has(call.offerId) ? call.operations.filter(({ launch }) => launch === undefined) : [];
    const before = tables.operations.size;
    this.connection.send(call);
    assert.equal(tables.operations.size - before, operations.length, "the master has refused an operation");
  }

  #advance(task: SimulatedTask): void {
    const { command, healthCheck } = task.info;
    if (!this.live.has(task)) this.#changing.delete(task);
    else if (task.killedAt !== undefined) this.report(task, { state: TaskState.TASK_KILLED });
    else if (task.status.state === TaskState.TASK_STAGING) this.report(task, { state: TaskState.TASK_RUNNING });
    else if (command?.value === "crash") this.crash(task);
    else if (command?.value === "exit 0") this.report(task, { state: TaskState.TASK_FINISHED });
    else {
      this.#changing.delete(task);
      if (healthCheck !== undefined) this.report(task, { healthy: command?.value !== "sick" });
    }
  }
}
