/**
 * The real master and scripted agents around a framework's state machine, in virtual time. Each framework has a driver that extends
 * this class. The framework's store is a map, so that tests can read it, change it, and interrupt its writes.
 */
import assert from "node:assert/strict";
import { grantText } from "../../../src/core/model/access/caller.ts";
import { HELD_LABEL, labelOf } from "../../../src/core/model/labels.ts";
import type { Change } from "../../../src/core/registry/change.ts";
import { isTerminal, type Offer, type Offer_Operation, type TaskStatus } from "../../../src/sdk/index.ts";
import { frameworkInfo, type FrameworkOptions } from "../../../src/sdk/scheduler/framework.ts";
import { OwnerRecord } from "../../../src/wire/gen/mesarch/v1/registry.ts";
import { Scenario } from "../../core/master/kit/scenario.ts";
import { DirectConnection } from "./direct-connection.ts";
import { type AgentOptions, domainOf, ScriptedAgent, type SimulatedTask, type TaskScript } from "./scripted-agent.ts";

const DAY_MS = 86_400_000;
/** The principals for which the framework may launch tasks. */
const OWNERS = ["alice", "team/alice", "bob", "eve", "ads", "pay"];
/** The tables that these tests change. */
const BACKED_UP_TABLES = ["frameworks", "agents", "tasks", "history", "operations", "maintenance"] as const;
/** Rare pings and heartbeats make virtual time cheap. */
const MASTER_SETTINGS = { domain: domainOf("home"), agentPingIntervalMs: 60_000, schedulerHeartbeatMs: DAY_MS, unreachablePerMinute: Infinity };

export abstract class Harness<Value> implements TaskScript {
  readonly scenario = new Scenario({ settings: MASTER_SETTINGS });
  readonly agents: ScriptedAgent[] = [];
  /** Every task that has reached an agent, by id. */
  readonly tasks = new Map<string, SimulatedTask>();
  store = new Map<string, Value>();
  protected connection!: DirectConnection;
  protected readonly live = new Set<SimulatedTask>();
  readonly #framework: FrameworkOptions;

  constructor(framework: FrameworkOptions, agents: readonly AgentOptions[]) {
    const { name } = framework;
    const capabilities = ["GPU_RESOURCES", "REGION_AWARE", "RESERVATION_REFINEMENT"] as const;
    this.#framework = { id: name, principal: name, user: "nobody", failoverTimeoutSeconds: (7 * DAY_MS) / 1_000, capabilities, ...framework };
    // The master's own tests check its invariants.
    this.scenario.checking = false;
    // The first leader of the test is promoted at the time 0.
    this.scenario.failover({ leaderlessMs: -this.scenario.now });
    for (const principal of OWNERS) {
      const record = OwnerRecord.fromPartial({ grant: grantText({ kind: "admin", principal }) });
      this.scenario.tables.apply({ table: "owners", id: principal, record });
    }
    for (const options of agents) this.addAgent(options);
  }

  /** Creates the machine of a new instance from the store. */
  protected abstract startMachine(): void;

  /** Passes events to the machine, and carries out its output. Returns whether it may have more to do now. */
  protected abstract stepMachine(): boolean;

  abstract onKill(task: SimulatedTask): void;

  onLaunch(task: SimulatedTask): void {
    assert(!this.tasks.has(task.id), `${task.id} is launched twice`);
    this.tasks.set(task.id, task);
    this.live.add(task);
  }

  listSets(_agent: ScriptedAgent): ReturnType<TaskScript["listSets"]> {
    return [];
  }

  get monotonic(): number {
    return this.scenario.now;
  }

  /** Moves the clock while no process runs. */
  skip(ms: number): void {
    this.scenario.now += ms;
  }

  /**
   * Does everything that is due. Agents receive messages only while the framework is idle, so the replies to a reconciliation
   * overtake the updates that agents repeat.
   */
  settle(): void {
    this.connection.retry();
    for (let round = 0; ; round++) {
      assert(round < 100_000, "the cluster never comes to rest");
      this.scenario.settle();
      if (!this.stepMachine() && this.connection.inbox.length === 0 && !this.#deliverToAgents()) break;
    }
    this.scenario.steps.length = 0;
  }

  /** Replaces the framework's instance by one that knows only the store. */
  takeOver(outageMs: number = 0): void {
    this.connection?.disconnect();
    this.#deliverToAgents();
    this.skip(outageMs);
    this.#startInstance();
  }

  /** Another master becomes the leader. Offers and undelivered messages are lost. */
  failOver(): void {
    this.#promote();
    this.connection.subscribe();
  }

  /** Backs up the registry and the store. Returns a function that restores them, which takes a millisecond. */
  backUp(): () => void {
    const [rows, store] = [this.#rows(), new Map(this.store)];
    return () => {
      for (const row of this.#rows().reverse()) this.scenario.tables.apply({ ...row, record: undefined });
      for (const row of rows) this.scenario.tables.apply(row);
      this.store = new Map(store);
      this.#promote({ generation: this.scenario.state.epoch.generation + 1, leaderlessMs: 1 });
      // An agent repeats the results of checks and the state of a hold for a new generation.
      for (const task of this.live) if (task.status.healthy !== undefined || labelOf(task.status, HELD_LABEL) !== undefined) this.report(task, {});
      this.#startInstance();
    };
  }

  /** The task's agent reports a new status. */
  report(task: SimulatedTask, changes: Partial<TaskStatus>): void {
    task.agent.changeStatus(task, changes);
    if (isTerminal(task.status.state)) this.live.delete(task);
  }

  addAgent(options: AgentOptions = {}): void {
    const agent = new ScriptedAgent(this.scenario, `agent${this.agents.length}`, this, options);
    this.agents.push(agent);
    agent.connect();
    agent.receive();
  }

  /** The master's ping timeout for an agent that is cut off expires immediately. */
  setReachable(agent: ScriptedAgent, isReachable: boolean): void {
    if (agent.isReachable === isReachable) return;
    agent.isReachable = isReachable;
    if (isReachable) return agent.connect();
    agent.disconnect();
    agent.closed();
    const { settings, state } = this.scenario;
    const { agentPingTimeoutMs } = settings;
    Object.assign(settings, { agentPingTimeoutMs: 0 });
    state.deadlines.set(`agent/${agent.id}`, this.monotonic);
    this.scenario.settle();
    Object.assign(settings, { agentPingTimeoutMs });
  }

  markGone(agent: ScriptedAgent): void {
    this.operator("markAgentGone", { agentId: agent.id });
    agent.isReachable = false;
    agent.closed();
    for (const task of this.live) if (task.agent === agent) this.live.delete(task);
  }

  operate(agent: ScriptedAgent, operation: Offer_Operation): void {
    this.operator("applyOperation", { agentId: agent.id, operation });
  }

  scheduleMaintenance({ hostname }: ScriptedAgent, unavailability: Offer["unavailability"]): void {
    const windows = [{ machineIds: [{ hostname }], unavailability }];
    this.operator("updateMaintenanceSchedule", { schedule: { windows }, merge: true, remove: [] });
  }

  drain(agent: ScriptedAgent, mode: "deadline" | "safe" | "safe_stop_immovable" = "deadline", deadlineMs: number = DAY_MS): void {
    const drain = { agentId: agent.id, deadlineMs, markGone: false };
    if (mode === "deadline") this.operator("drainAgent", drain);
    else this.operator("drainAgentSafely", { ...drain, stopImmovable: mode === "safe_stop_immovable" });
  }

  undrain(agent: ScriptedAgent): void {
    this.operator("cancelDrain", { agentId: agent.id });
    this.operator("setAgentActive", { agentId: agent.id, active: true });
  }

  /** Runs an operator's command, which must succeed. */
  operator($case: string, value: object): void {
    const response = this.scenario.operator({ $case, value } as never, { principal: "" });
    if (response.kind !== "operatorReply") assert.fail(`${$case}: ${JSON.stringify(response)}`);
    this.scenario.settle();
  }

  #startInstance(): void {
    this.connection = new DirectConnection(this.scenario, frameworkInfo(this.#framework));
    this.connection.watchesHosts = this.#framework.watchHosts === true;
    this.connection.subscribe();
    this.startMachine();
  }

  #promote(options?: Parameters<Scenario["failover"]>[0]): void {
    this.scenario.failover(options);
    for (const agent of this.agents) {
      agent.closed();
      if (agent.isReachable) agent.connect();
    }
  }

  #deliverToAgents(): boolean {
    for (const output of this.scenario.words.splice(0)) {
      if (output.kind === "whenRead") this.scenario.step({ kind: "agentRead", session: output.session });
      if (output.kind === "alarm") assert.notEqual(output.cause, "updates", output.message);
    }
    return this.agents.map((agent) => agent.receive()).includes(true);
  }

  #rows(): Change[] {
    return BACKED_UP_TABLES.flatMap((table) => [...this.scenario.tables[table]].map(([id, record]) => ({ table, id, record }) as Change));
  }
}
