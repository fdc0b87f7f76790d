/** The cron machine in virtual time, with a model of the store, the master and one agent. A takeover can interrupt any output. */
import { documentOf } from "../../../src/frameworks/common/documents/document.ts";
import type { Call } from "../../../src/frameworks/common/machine-runner.ts";
import { readJob } from "../../../src/frameworks/cron/jobs/read-job.ts";
import * as commands from "../../../src/frameworks/cron/machine/commands.ts";
import { CronMachine } from "../../../src/frameworks/cron/machine/machine.ts";
import { type HistoryEntry, keys, LOAD_ORDER } from "../../../src/frameworks/cron/machine/records.ts";
import { defaultSettings, type Settings } from "../../../src/frameworks/cron/machine/settings.ts";
import type { Job, State } from "../../../src/frameworks/cron/machine/state.ts";
import { scalarResource, type SchedulerEvent, storeLimits, type TaskInfo, TaskState, TaskStatus_Reason as Reason } from "../../../src/sdk/index.ts";
import { offered, subscribed } from "../../sdk/tracker/fixtures.ts";

export const START = Date.UTC(2030, 0, 1);
export const MINUTE = 60_000;

export interface Start {
  readonly info: TaskInfo;
  readonly name: string;
  readonly dueAt: number;
  readonly attempt: number;
  readonly at: number;
}

export class SimulatedCluster {
  monotonic = 0;
  /** The error of the active instance's clock. */
  skewMs = 0;
  hasOffers = true;
  /** Further fields of each offer. */
  offerFields: object = {};
  /** The number of further writes and calls after which the active instance dies. */
  dieAfter = Infinity;
  /** Decides how a task ends as soon as it has started. Undefined leaves it running. */
  endOf: (start: Start) => TaskState | undefined = () => TaskState.TASK_FINISHED;
  readonly starts: Start[] = [];
  store = new Map<string, string>();
  /** Every history entry that was ever stored, by key. */
  readonly recorded = new Map<string, HistoryEntry>();
  machine!: CronMachine;
  /** The master's rows. */
  tasks = new Map<string, any>();
  readonly #unacknowledged = new Map<string, any>();
  readonly #settings: Settings;
  #events: SchedulerEvent[] = [];
  #offerIds = new Set<string>();
  #term = { generation: 1, number: 0, frameworkId: "f" };
  #serial = 0;
  #wakeAt = 0;

  constructor(settings: Partial<Settings> = {}) {
    this.#settings = { ...defaultSettings, ...settings };
    this.takeOver();
  }

  get now() {
    return { wall: Math.floor(START + this.monotonic + this.skewMs), monotonic: this.monotonic };
  }

  /** Replaces the instance, whose unstored output is lost. */
  takeOver(outageMs: number = 0): void {
    this.monotonic += outageMs;
    this.dieAfter = Infinity;
    this.#term = { ...this.#term, number: this.#term.number + 1 };
    this.machine = new CronMachine(this.#settings, this.#term, this.now);
    for (const prefix of LOAD_ORDER) for (const [key, value] of this.store) if (key.startsWith(prefix)) this.machine.load(key, Buffer.from(value));
    while (this.machine.activateNext(this.now));
    this.failOver();
  }

  /** A new leader: the offers are void, and unacknowledged updates come again, after the answers to reconciliation. */
  failOver(): void {
    this.#offerIds = new Set();
    this.#events = [subscribed];
  }

  /** Returns a function that restores this backup. The agent reports the tasks that are live or unacknowledged. */
  backUp(): () => void {
    const store = new Map(this.store);
    return () => {
      this.store = new Map(store);
      this.tasks = new Map([...this.tasks].filter(([id, { state }]) => state === TaskState.TASK_RUNNING || this.#unacknowledged.has(id)));
      this.#term = { ...this.#term, generation: this.#term.generation + 1, number: 0 };
      this.takeOver(1);
    };
  }

  apply(job: object, principal: string = ""): commands.ApplyAction {
    const definition = readJob(documentOf({ command: "work", retries: 0, historyLimit: 50, ...job }));
    return this.#command((state) => commands.apply(state, definition, { principal }));
  }

  change<T>(name: string, run: (state: State, job: Job) => T): T {
    return this.#command((state) => run(state, commands.jobNamed(state, name)));
  }

  /** Oldest first. */
  history(name: string): HistoryEntry[] {
    return [...this.store.keys()]
      .filter((key) => key.startsWith(keys.history(name)))
      .sort()
      .map((key) => JSON.parse(this.store.get(key)!));
  }

  /** The due times that started, in minutes since the start. */
  minutes(name: string): number[] {
    return this.starts.filter((start) => start.name === name).map(({ dueAt }) => (dueAt - START) / MINUTE);
  }

  /** An update from the agent. */
  update({ info }: Start, state: TaskState, more: object = {}): void {
    const status = { taskId: info.taskId, agentId: info.agentId, state, timestamp: (START + this.monotonic) / 1_000, ...more };
    const update = { ...status, uuid: Buffer.from(String(++this.#serial)) };
    this.tasks.set(info.taskId!.value!, status);
    this.#unacknowledged.set(info.taskId!.value!, update);
    this.#events.push({ type: "update", status: update });
  }

  pass(ms: number): void {
    const end = this.monotonic + ms;
    for (this.settle(); this.monotonic < end; this.settle()) this.monotonic = Math.min(end, Math.max(this.monotonic + 1, Math.ceil(this.#wakeAt)));
  }

  settle(): void {
    for (let isOffered = false; ;) {
      const event = this.#events.shift();
      if (event !== undefined) this.machine.handle(event, this.now);
      const hasWorked = event?.type === "offers" || this.machine.advance(this.now);
      if (this.#flush() || event !== undefined || hasWorked) isOffered &&= !hasWorked || event?.type === "offers";
      else if (isOffered || !this.hasOffers || this.machine.counts()[1]![2] === 0) return;
      else {
        const offer: any = offered("a", [scalarResource("cpus", 1_000), scalarResource("mem", 1e6)], this.offerFields);
        this.#offerIds.add(offer.offers[0].id.value);
        this.#events.push(offer);
        isOffered = true;
      }
    }
  }

  #command<T>(run: (state: State) => T): T {
    const result = this.machine.command(this.now, run);
    this.#flush();
    return result;
  }

  #flush(): boolean {
    const { writes, calls, wakeAt } = this.machine.take(this.now);
    this.#wakeAt = wakeAt ?? Infinity;
    for (const effect of [...writes.map((changes) => () => this.#write(changes)), ...calls.map((call) => () => this.#call(call))]) {
      if (this.dieAfter-- <= 0) {
        this.takeOver();
        return true;
      }
      effect();
    }
    return writes.length + calls.length > 0;
  }

  #write(changes: readonly any[]): void {
    if (changes.length > storeLimits.writeChanges) throw new Error("the write is not atomic");
    for (const { key, value } of changes) {
      if (value === null) this.store.delete(key);
      else this.store.set(key, value);
      if (value !== null && key.startsWith("history/")) this.recorded.set(`${key}/${this.#term.generation}`, JSON.parse(value));
    }
  }

  #call(call: Call): void {
    if (call.type === "accept") for (const info of call.operations.flatMap(({ launch }) => launch!.taskInfos)) this.#launch(call.offerId, info);
    else if (call.type === "acknowledge") {
      const id = call.status.taskId!.value!;
      if (this.#unacknowledged.get(id)?.uuid === call.status.uuid) this.#unacknowledged.delete(id);
    } else if (call.type === "reconcile") {
      const live = [...this.tasks].filter(([, { state }]) => state === TaskState.TASK_RUNNING).map(([id]) => id);
      for (const id of call.tasks.length === 0 ? live : call.tasks.map(({ taskId }) => taskId)) this.#reconcile(id);
      if (call.tasks.length > 0) for (const status of this.#unacknowledged.values()) this.#events.push({ type: "update", status });
    } else if (call.type === "kill") {
      if (this.tasks.get(call.taskId)?.state !== TaskState.TASK_RUNNING) return this.#reconcile(call.taskId);
      this.update(
        this.starts.find(({ info }) => info.taskId!.value === call.taskId)!,
        TaskState.TASK_KILLED,
      );
    }
  }

  #reconcile(id: string): void {
    const { state, timestamp } = this.tasks.get(id) ?? { state: TaskState.TASK_GONE };
    this.#answer(id, { state, timestamp, reason: Reason.REASON_RECONCILIATION });
  }

  #answer(id: string, status: object): void {
    this.#events.push({ type: "update", status: { taskId: { value: id }, agentId: { value: "a" }, ...status } as any });
  }

  #launch(offerId: string, info: TaskInfo): void {
    const id = info.taskId!.value!;
    if (this.tasks.has(id)) return this.#answer(id, { state: TaskState.TASK_ERROR });
    if (!this.#offerIds.has(offerId)) return this.#answer(id, { state: TaskState.TASK_DROPPED, reason: Reason.REASON_INVALID_OFFERS });
    const variable = (name: string): number => Number(info.command!.environment!.variables.find((each) => each.name === name)!.value);
    const [dueAt, attempt] = [variable("CHRONOS_JOB_RUN_TIME"), variable("CHRONOS_JOB_RUN_ATTEMPT") + 1];
    const start = { info, name: info.name!, dueAt, attempt, at: this.monotonic };
    this.starts.push(start);
    this.update(start, TaskState.TASK_RUNNING);
    const end = this.endOf(start);
    if (end !== undefined) this.update(start, end);
  }
}
