/** Runs the cron machine in the harness, with one large agent. A takeover can interrupt any output. */
import { documentOf } from "../../../src/frameworks/common/documents/document.ts";
import { readJob } from "../../../src/frameworks/cron/jobs/read-job.ts";
import * as commands from "../../../src/frameworks/cron/machine/commands.ts";
import { finishLookup } from "../../../src/frameworks/cron/machine/launches.ts";
import { CronMachine } from "../../../src/frameworks/cron/machine/machine.ts";
import { type HistoryEntry, keys, LOAD_ORDER } from "../../../src/frameworks/cron/machine/records.ts";
import { defaultSettings, type Settings } from "../../../src/frameworks/cron/machine/settings.ts";
import type { Job, Lookup, State } from "../../../src/frameworks/cron/machine/state.ts";
import { storeLimits, TaskState } from "../../../src/sdk/index.ts";
import { Harness } from "../kit/harness.ts";
import { type AgentOptions, type SimulatedTask, START } from "../kit/scripted-agent.ts";

export { START };
export const MINUTE = 60_000;

export interface Start extends SimulatedTask {
  readonly name: string;
  readonly dueAt: number;
  readonly attempt: number;
  readonly at: number;
}

export class SimulatedCluster extends Harness<string> {
  /** The error of the active instance's clock. */
  skewMs = 0;
  /** The number of further writes and calls after which the active instance dies. */
  dieAfter = Infinity;
  /** Decides how a task ends as soon as it has started. Undefined leaves it running. */
  endOf: (start: Start) => TaskState | undefined = () => TaskState.TASK_FINISHED;
  /** The response of the services framework. Undefined leaves the request unanswered. */
  lookUp: (lookup: Lookup) => Parameters<typeof finishLookup>[2] | undefined = () => undefined;
  readonly starts: Start[] = [];
  /** Every history entry that was ever stored, by key. */
  readonly recorded = new Map<string, HistoryEntry>();
  /** The machine's events for the metrics. */
  readonly events: string[] = [];
  machine!: CronMachine;
  readonly #settings: Settings;
  #term = { generation: 1, number: 0, frameworkId: "cron" };
  #wakeAt = 0;

  constructor(settings: Partial<Settings> = {}, agent: AgentOptions = {}) {
    super({ name: "cron" }, [{ resources: "cpus:1000;mem:1000000", ...agent }]);
    this.#settings = { ...defaultSettings, ...settings };
    this.takeOver();
  }

  get now() {
    return { wall: Math.floor(START + this.monotonic + this.skewMs), monotonic: this.monotonic, clockOffset: START + this.skewMs };
  }

  get hasOffers(): boolean {
    return !this.scenario.tables.agents.get("agent0")!.deactivated;
  }

  set hasOffers(active: boolean) {
    this.operator("setAgentActive", { agentId: "agent0", active });
    this.connection.inbox = this.connection.inbox.filter(({ type }) => active || type !== "offers");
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
  update(start: Start, state: TaskState, more: object = {}): void {
    this.report(start, { state, ...more });
  }

  pass(ms: number): void {
    const end = this.monotonic + ms;
    for (this.settle(); this.monotonic < end; this.settle()) {
      const next = Math.min(end, this.#wakeAt, this.scenario.machine.nextDeadline() ?? Infinity);
      this.skip(Math.max(1, Math.ceil(next - this.monotonic)));
    }
  }

  override onLaunch(task: SimulatedTask): void {
    super.onLaunch(task);
    const dueAt = Number(task.env["CHRONOS_JOB_RUN_TIME"]);
    const attempt = Number(task.env["CHRONOS_JOB_RUN_ATTEMPT"]) + 1;
    const start = Object.assign(task, { name: task.info.name!, dueAt, attempt, at: this.monotonic });
    this.starts.push(start);
    this.update(start, TaskState.TASK_RUNNING);
    const end = this.endOf(start);
    if (end !== undefined) this.update(start, end);
  }

  override onKill(task: SimulatedTask): void {
    this.report(task, { state: TaskState.TASK_KILLED });
  }

  protected override startMachine(): void {
    const { generation } = this.scenario.state.epoch;
    this.dieAfter = Infinity;
    this.#term = { ...this.#term, generation, number: generation === this.#term.generation ? this.#term.number + 1 : 1 };
    this.machine = new CronMachine(this.#settings, this.#term, this.now);
    for (const prefix of LOAD_ORDER) for (const [key, value] of this.store) if (key.startsWith(prefix)) this.machine.load(key, Buffer.from(value));
    while (this.machine.activateNext(this.now));
  }

  protected override stepMachine(): boolean {
    const event = this.connection.inbox.shift();
    if (event !== undefined) this.machine.handle(event, this.now);
    const hasWorked = this.machine.advance(this.now);
    for (const lookup of this.machine.takeLookups()) {
      const result = this.lookUp(lookup);
      if (result !== undefined) this.machine.command(this.now, (state) => finishLookup(state, lookup, result));
    }
    return this.#flush() || hasWorked;
  }

  #command<T>(run: (state: State) => T): T {
    const result = this.machine.command(this.now, run);
    this.#flush();
    return result;
  }

  #flush(): boolean {
    const { writes, calls, events, wakeAt } = this.machine.take(this.now);
    this.#wakeAt = wakeAt ?? Infinity;
    for (const effect of [...writes.map((changes) => () => this.#write(changes)), ...calls.map((call) => () => this.connection.send(call))]) {
      if (this.dieAfter-- <= 0) {
        this.takeOver();
        return true;
      }
      effect();
    }
    this.events.push(...events);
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
}
