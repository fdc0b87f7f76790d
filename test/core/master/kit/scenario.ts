/**
 * A leading master with frameworks and agents around it, all in one process and one step at a time. Every step's words
 * are delivered at once, as if its writes were durable; after every step the invariants are checked.
 */
import assert from "node:assert/strict";
import type { Caller } from "../../../../src/core/model/access/caller.ts";
import { type Random, seededRandom } from "../../../../src/util/base/random.ts";
import type { TaskSeal } from "../../../../src/core/interfaces/task-seal.ts";
import type { TaskSummary } from "../../../../src/core/registry/task-summary.ts";
import { memoized } from "../../../../src/util/base/memoized.ts";
import { packTask } from "../../../../src/master/packed-task.ts";
import { Tables, taskIdOf } from "../../../../src/core/registry/tables.ts";
import type { Input } from "../../../../src/core/master/step/input.ts";
import { MasterMachine } from "../../../../src/core/master/machine.ts";
import type { Output } from "../../../../src/core/master/step/output.ts";
import { type MasterSettings, defaultMasterSettings } from "../../../../src/core/master/step/settings.ts";
import type { MasterState } from "../../../../src/core/master/state/state.ts";
import type { Step } from "../../../../src/core/master/step/tx.ts";
import { RegistryWriter } from "../../../../src/master/registry-writer.ts";
import type { OperatorRequest } from "../../../../src/wire/gen/mesarch/v1/operator.ts";
import type { AgentRecord, EpochId, TaskRecord } from "../../../../src/wire/gen/mesarch/v1/registry.ts";
import type { FrameworkInfo } from "../../../../src/wire/gen/mesos/v1/mesos.ts";
import { AgentDouble, type AgentOptions } from "./agent-double.ts";
import { FrameworkDouble, type SubscribeOptions } from "./framework-double.ts";
import { Recounts } from "./recounts.ts";

export interface ScenarioOptions {
  readonly settings?: Partial<MasterSettings>;
  readonly generation?: number;
  readonly seal?: TaskSeal;
}

export interface FailoverOptions {
  /** A new generation stands for a restore. */
  readonly generation?: number;
  /** The last epoch in the restored backup. Default: that of the leader that dies. */
  readonly lastEpochBefore?: EpochId;
  readonly leaderlessMs?: number;
}

/** Wall clock at the first promotion; nothing depends on it. */
const WALL = Date.UTC(2030, 0, 1);

/** A row that no step has written stays the same object, so tests can assert that. */
const decodedOnce = memoized((summary: TaskSummary) => summary.record());

export class Scenario {
  readonly tables = new Tables(0);
  readonly random: Random = seededRandom(1);
  readonly settings: MasterSettings;
  /** Monotonic milliseconds. */
  now = 1_000;
  machine: MasterMachine;
  /** The key of the next leader that is promoted. */
  seal: TaskSeal | undefined;
  /** Everything said, oldest first. */
  readonly words: Output[] = [];
  /** Every step taken by any leader. */
  readonly steps: Step[] = [];
  /** Whether the invariants are checked after each step, which is too slow with thousands of rows. */
  checking = true;
  /** Called before each step that continues an earlier one. */
  betweenSteps: () => void = () => {};
  /** The index in `words` of the current leader's first output. */
  #leaderStart = 0;
  readonly #frameworks = new Map<number, FrameworkDouble>();
  readonly #agents = new Map<number, AgentDouble>();
  #generation: number;
  #revision = 100;
  #sessions = 0;
  #tokens = 0;
  readonly #recounts = new Recounts();

  constructor({ settings, generation = 1, seal }: ScenarioOptions = {}) {
    this.seal = seal;
    this.settings = { ...defaultMasterSettings, hostCheckIntervalMs: 0, ...settings };
    this.#generation = generation;
    this.tables.apply({ table: "meta", id: "", record: { clusterId: "c1", generation, format: 1 } });
    this.machine = this.#promote();
  }

  get state(): MasterState {
    return this.machine.state as MasterState;
  }

  /** Handles an input, in as many steps as it takes, and lets everybody hear what was said. Returns these words. */
  step(input: Input): readonly Output[] {
    let step = this.#stepOnce(input);
    const outputs = [step.messages];
    while (step.continuation !== undefined) {
      this.betweenSteps();
      step = this.#stepOnce(step.continuation);
      outputs.push(step.messages);
    }
    return outputs.flat();
  }

  #stepOnce(input: Input): Step {
    const step = this.machine.step(input, this.now);
    // Nothing may depend on whether a row is packed.
    this.tables.tasks.packOldest(packTask);
    this.steps.push(step);
    assert.equal(step.undo.length, step.atoms.length);
    const found = this.checking ? this.#recounts.after(this.state) : [];
    if (found.length > 0) throw new Error(`after ${input.kind}: ${found.map((v) => `${v.invariant}: ${v.detail}`).join("; ")}`);
    for (const word of step.messages) this.#hear(word);
    return step;
  }

  /** Lets everything happen that is due now, such as the allocation. */
  settle(): void {
    for (let due = this.machine.nextDeadline(); due !== undefined && due <= this.now; due = this.machine.nextDeadline()) {
      this.step({ kind: "deadline" });
    }
  }

  /** Lets time pass, with every deadline on its moment. */
  advance(ms: number): void {
    const end = this.now + ms;
    for (let due = this.machine.nextDeadline(); due !== undefined && due <= end; due = this.machine.nextDeadline()) {
      this.now = Math.max(this.now, due);
      this.step({ kind: "deadline" });
    }
    this.now = end;
  }

  /** The leader dies; another is promoted over the same tables. Nobody has a stream to it yet. */
  failover(options: FailoverOptions = {}): void {
    const epoch = { generation: this.#generation, revision: this.#revision };
    const clusterClock = this.state.clockAtStart + Math.floor((this.now - this.state.startedAt) / 1000);
    this.tables.head = { epoch, master: "m1", n: 1, ops: 1, clusterClock };
    if (options.generation !== undefined) {
      this.#generation = options.generation;
      const meta = { ...this.tables.meta!, generation: options.generation, lastEpochBefore: options.lastEpochBefore ?? epoch };
      this.tables.apply({ table: "meta", id: "", record: meta });
    }
    this.#revision += 100;
    this.now += options.leaderlessMs ?? 0;
    for (const framework of this.#frameworks.values()) framework.lostStream();
    this.#frameworks.clear();
    this.#agents.clear();
    this.#leaderStart = this.words.length;
    this.machine = this.#promote();
  }

  /** A framework subscribes; what a master may say to it at once has been said. */
  subscribe(info: Partial<FrameworkInfo> = {}, more: SubscribeOptions = {}): FrameworkDouble {
    const framework = new FrameworkDouble(this, { user: "u", name: "demo", capabilities: [], roles: [], offerFilters: {}, ...info });
    framework.subscribe(more);
    this.settle();
    return framework;
  }

  /** An agent connects, registers and is confirmed. */
  agent(options: AgentOptions = {}): AgentDouble {
    const agent = new AgentDouble(this, options);
    agent.connect();
    this.settle();
    return agent;
  }

  /** Asks as an operator; the answer, or the refusal. */
  operator(call: NonNullable<OperatorRequest["call"]>, caller: Caller = { principal: "op" }): Output {
    const token = this.token();
    const words = this.step({ kind: "operator", token, caller, request: { allowStale: false, call } });
    return words.find((word) => "token" in word && word.token === token)!;
  }

  /** Without a double, the output for the session is only recorded. */
  newSession(double?: FrameworkDouble | AgentDouble): number {
    const session = ++this.#sessions;
    if (double instanceof AgentDouble) this.#agents.set(session, double);
    else if (double !== undefined) this.#frameworks.set(session, double);
    return session;
  }

  token(): number {
    return ++this.#tokens;
  }

  /** What was said of one kind, oldest first. */
  said<K extends Output["kind"]>(kind: K): Extract<Output, { kind: K }>[] {
    return this.words.filter((word): word is Extract<Output, { kind: K }> => word.kind === kind);
  }

  /** The output of the current leader, oldest first. */
  get output(): Output[] {
    return this.words.slice(this.#leaderStart);
  }

  /** Forgets the steps and the output so far. */
  clearOutput(): void {
    this.words.length = 0;
    this.steps.length = 0;
    this.#leaderStart = 0;
  }

  /** The alarms of the current leader. */
  get alarms(): string[] {
    return this.output.flatMap((output) => (output.kind === "alarm" ? [output.message] : []));
  }

  /** The milestones of the current leader. */
  get milestones(): string[] {
    return this.output.flatMap((output) => (output.kind === "milestone" ? [output.name] : []));
  }

  taskRow(taskId: string): TaskRecord | undefined {
    const summary = this.tables.tasks.summaries().find((each) => each.taskId === taskId);
    return summary && decodedOnce(summary);
  }

  historyRow(taskId: string): TaskRecord | undefined {
    return this.tables.history.values().find(({ task }) => task !== undefined && taskIdOf(task) === taskId)?.task;
  }

  agentRow(agent: AgentDouble): AgentRecord {
    return this.tables.agents.get(agent.id) ?? assert.fail(`agent ${agent.hostname} has no row`);
  }

  #promote(): MasterMachine {
    const leadership = {
      generation: this.#generation,
      revision: this.#revision,
      clusterId: "c1",
      master: "m1",
      address: "127.0.0.1:5050",
      since: this.#revision,
      electedAtMs: WALL + this.now,
    };
    const { settings, tables, random } = this;
    return new MasterMachine({ leadership, settings, tables, random, encoder: new RegistryWriter(this.seal) }, this.now);
  }

  #hear(word: Output): void {
    this.words.push(word);
    if (word.kind === "event") this.#frameworks.get(Number(word.subscription))?.hear(word.event);
    else if (word.kind === "closeScheduler") this.#frameworks.get(Number(word.subscription))?.closed();
    else if (word.kind === "agent") this.#agents.get(word.session)?.hear(word.message);
    else if (word.kind === "closeAgent") this.#agents.get(word.session)?.closed();
  }
}
