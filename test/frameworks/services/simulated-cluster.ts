/** A cluster around a `ServicesMachine`, in virtual time. It uses the master's own arithmetic of resources and validation of tasks. */
import assert from "node:assert/strict";
import { conversionOf } from "../../../src/core/model/resources/conversions.ts";
import { Resources } from "../../../src/core/model/resources/resources.ts";
import { taskError } from "../../../src/core/validation/task.ts";
import { apply, type ApplyOptions } from "../../../src/frameworks/services/machine/apply.ts";
import { LOAD_ORDER } from "../../../src/frameworks/services/machine/load.ts";
import { type Output, ServicesMachine } from "../../../src/frameworks/services/machine/machine.ts";
import { defaultSettings, type Settings } from "../../../src/frameworks/services/machine/settings.ts";
import type { Call, State } from "../../../src/frameworks/services/machine/state.ts";
import type { ChangeResult, InstanceView, ServicesEvent, ServiceView } from "../../../src/frameworks/services/views.ts";
import {
  type InverseOffer,
  isTerminal,
  type Offer,
  type Offer_Operation,
  type SchedulerEvent,
  type TaskInfo,
  TaskState,
  type TaskStatus,
  TaskStatus_Reason,
  Value_Type,
} from "../../../src/sdk/index.ts";
import { definitions } from "./definitions.ts";

export interface AgentOptions {
  readonly resources?: string;
  readonly attributes?: Readonly<Record<string, string>>;
}

export interface SimulatedAgent {
  readonly id: string;
  readonly attributes: Readonly<Record<string, string>>;
  total: Resources;
  free: Resources;
  isReachable: boolean;
  isGone?: boolean;
  isDraining: boolean;
  unavailability?: Offer["unavailability"];
  inverseOffer?: InverseOffer | undefined;
  /** The framework's latest response to an inverse offer. */
  response?: "acceptInverseOffers" | "declineInverseOffers";
  /** By role: when its resources are offered again. */
  readonly filters: Map<string, number>;
}

export interface SimulatedTask {
  readonly id: string;
  readonly info: TaskInfo;
  readonly env: Readonly<Record<string, string | undefined>>;
  readonly agent: SimulatedAgent;
  readonly resources: Resources;
  status: TaskStatus;
  /** When it next changes by itself. */
  nextAt: number;
  killedAt?: number;
}

export const TICK_MS = 250;
const START = Date.parse("2030-01-01T00:00:00Z");

/** A task's command decides what it does: `crash` exits after it has started, `exit 0` finishes, `sick` never becomes healthy, and any other works. */
export class SimulatedCluster {
  now = START;
  machine!: ServicesMachine;
  readonly agents: SimulatedAgent[];
  readonly tasks = new Map<string, SimulatedTask>();
  readonly store = new Map<string, Uint8Array>();
  readonly events: ServicesEvent[] = [];
  /** Called after each output of the machine has taken effect. */
  onStep: () => void = () => {};
  readonly #settings: Partial<Settings>;
  readonly #live = new Set<SimulatedTask>();
  readonly #offers = new Map<string, { agent: SimulatedAgent; role: string }>();
  #inbox: SchedulerEvent[] = [];
  #roles: string[] = [];
  #isSuppressed = false;
  #serial = 0;
  #lineage = 0;
  /** The framework crashes after this many more writes and calls. */
  #crashAfter = Infinity;

  constructor(agents: number | readonly AgentOptions[] = 3, settings: Partial<Settings> = {}) {
    this.#settings = settings;
    const list = typeof agents === "number" ? Array.from({ length: agents }, (): AgentOptions => ({})) : agents;
    this.agents = list.map(({ resources = "cpus:8;mem:8192;disk:8192;ports:[31000-31999]", attributes = {} }, index) => {
      const total = valueOf(Resources.parse(resources));
      return { id: `agent${index}`, attributes, total, free: total, isReachable: true, isDraining: false, filters: new Map() };
    });
    this.takeOver();
  }

  get roles(): readonly string[] {
    return this.#roles;
  }

  /** Replaces the framework by a new one that knows only the store. */
  takeOver(): void {
    const idPrefix = `lineage${this.#lineage}-${++this.#serial}-`;
    this.machine = new ServicesMachine({ ...defaultSettings, idPrefix, principal: undefined, ...this.#settings }, this.now);
    const keys = [...this.store.keys()].sort();
    for (const prefix of LOAD_ORDER) for (const key of keys) if (key.startsWith(prefix)) this.machine.load(key, this.store.get(key)!);
    this.machine.finishLoading();
    [this.#roles, this.#isSuppressed, this.#crashAfter] = [["*"], false, Infinity];
    this.resubscribe();
    this.onStep();
  }

  /** As after a restore of etcd from this backup. */
  restore(backup: ReadonlyMap<string, Uint8Array>): void {
    this.store.clear();
    for (const [key, value] of backup) this.store.set(key, value);
    this.#lineage += 1;
    this.takeOver();
  }

  /** As after a failover of the masters: offers and undelivered events are lost. */
  resubscribe(): void {
    this.#offers.clear();
    this.#inbox = [{ type: "subscribed", frameworkId: "services", resumed: true, region: "home", leader: undefined as never }];
    for (const agent of this.agents) {
      agent.filters.clear();
      this.#sendInverseOffer(agent);
    }
  }

  crashAfter(effects: number): void {
    this.#crashAfter = effects;
  }

  /** Returns undefined if the framework crashed before it could answer. */
  tryCommand<T>(run: (state: State) => T): T | undefined {
    const { machine } = this;
    const result = machine.command(this.now, run);
    this.#carryOut(machine.take(this.now));
    return machine === this.machine ? result : undefined;
  }

  command<T>(run: (state: State) => T): T {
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
    return [...this.#live].filter(({ env }) => id === undefined || env["MARATHON_APP_ID"] === id);
  }

  /** Passes time. With 0, it only handles what is pending. */
  run(ms: number): void {
    const end = this.now + ms;
    this.#settle();
    while (this.now < end) {
      this.now += TICK_MS;
      for (const task of this.#live) if (task.nextAt <= this.now) this.#advance(task);
      this.#settle();
    }
  }

  report(task: SimulatedTask, changes: Partial<TaskStatus>): void {
    task.status = { ...task.status, ...changes, executorId: task.info.taskId, uuid: new TextEncoder().encode(String(++this.#serial)) };
    if (isTerminal(task.status.state) && this.#live.delete(task)) task.agent.free = task.agent.free.add(task.resources);
    if (task.agent.isReachable || task.status.state === TaskState.TASK_GONE_BY_OPERATOR) this.#inbox.push({ type: "update", status: task.status });
  }

  crash(task: SimulatedTask): void {
    this.report(task, { state: TaskState.TASK_FAILED, message: "Command exited with status 1" });
  }

  setReachable(agent: SimulatedAgent, isReachable: boolean): void {
    agent.isReachable = isReachable;
    for (const { id, agent: host } of this.tasks.values()) if (host === agent) this.#reconcile(id);
  }

  markGone(agent: SimulatedAgent): void {
    [agent.isGone, agent.isReachable] = [true, false];
    for (const task of this.#live) if (task.agent === agent) this.report(task, { state: TaskState.TASK_GONE_BY_OPERATOR });
    this.#inbox.push({ type: "failure", agentId: agent.id });
  }

  operate(agent: SimulatedAgent, operation: Offer_Operation): void {
    const conversion = valueOf(conversionOf(operation));
    agent.free = valueOf(agent.free.apply(conversion));
    agent.total = valueOf(agent.total.apply(conversion));
  }

  /** With an unavailability and no mode, it schedules a window. */
  drain(
    agent: SimulatedAgent,
    unavailability?: Offer["unavailability"],
    drainMode: string | undefined = unavailability ? undefined : "deadline",
  ): void {
    agent.isDraining = drainMode !== undefined;
    agent.unavailability = unavailability;
    agent.inverseOffer = { id: { value: `inverse-${agent.id}` }, agentId: { value: agent.id }, resources: [], unavailability, drainMode };
    this.#sendInverseOffer(agent);
  }

  undrain(agent: SimulatedAgent): void {
    [agent.isDraining, agent.unavailability, agent.inverseOffer] = [false, undefined, undefined];
    this.#inbox.push({ type: "inverseOfferRescinded", offerId: `inverse-${agent.id}` });
  }

  #sendInverseOffer({ inverseOffer }: SimulatedAgent): void {
    if (inverseOffer !== undefined) this.#inbox.push({ type: "inverseOffers", offers: [inverseOffer] });
  }

  #settle(): void {
    for (let round = 0; ; round++) {
      assert(round < 10_000, "the machine never comes to rest");
      for (const event of this.#inbox.splice(0)) this.machine.handle(event, this.now);
      const output = this.machine.take(this.now);
      this.#carryOut(output);
      this.#offer();
      if (this.#inbox.length === 0 && (output.wakeAt ?? Infinity) > this.now) return;
    }
  }

  #carryOut({ writes, calls, events }: Output): void {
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

  #offer(): void {
    if (this.#isSuppressed) return;
    const busy = new Set(this.#offers.values().map(({ agent }) => agent));
    for (const agent of this.agents) {
      const role = this.#roles.find((each) => (agent.filters.get(each) ?? 0) <= this.now);
      if (role === undefined || busy.has(agent) || !agent.isReachable || agent.isDraining) continue;
      const id = `offer${++this.#serial}`;
      this.#offers.set(id, { agent, role });
      const offer: Offer = {
        id: { value: id },
        agentId: { value: agent.id },
        hostname: agent.id,
        allocationInfo: { role },
        resources: agent.free.usableBy(role).toMesos({ allocationRole: role, reservations: "refined" }),
        attributes: Object.entries(agent.attributes).map(([name, value]) => ({ name, type: Value_Type.TEXT, text: { value } })),
        executorIds: [],
        unavailability: agent.unavailability,
      };
      if (agent.attributes["region"] !== undefined)
        offer.domain = { faultDomain: { region: { name: agent.attributes["region"] }, zone: { name: "a" } } };
      this.#inbox.push({ type: "offers", offers: [offer] });
    }
  }

  #call(call: Call): void {
    if (call.type === "addRole") this.#roles.push(call.role);
    else if (call.type === "removeRole") this.#roles = this.#roles.filter((role) => role !== call.role);
    else if ("inverseOfferId" in call) {
      const agent = this.agents.find(({ id }) => call.inverseOfferId === `inverse-${id}`)!;
      agent.response = call.type;
      this.#sendInverseOffer(agent);
    } else if (call.type === "suppress" || call.type === "revive") {
      this.#isSuppressed = call.type === "suppress";
      for (const { filters } of this.agents) filters.clear();
    } else if (call.type === "kill") this.#kill(call.taskId);
    else if (call.type === "reconcile") {
      for (const { taskId, agentId } of call.tasks) this.#reconcile(taskId, agentId);
      if (call.tasks.length === 0) for (const { id } of this.liveTasks()) this.#reconcile(id);
    } else if (call.type === "accept" || call.type === "decline") this.#useOffer(call);
  }

  #useOffer(call: Call & { type: "accept" | "decline" }): void {
    const offer = this.#offers.get(call.offerId);
    this.#offers.delete(call.offerId);
    offer?.agent.filters.set(offer.role, this.now + Math.max(1, call.refuseSeconds) * 1_000);
    for (const operation of call.type === "accept" ? call.operations : []) {
      if (operation.launch !== undefined) for (const info of operation.launch.taskInfos) this.#launch(offer, info);
      else if (offer !== undefined) this.operate(offer.agent, operation);
    }
  }

  #launch(offer: { agent: SimulatedAgent; role: string } | undefined, info: TaskInfo): void {
    const id = info.taskId!.value!;
    assert(!this.tasks.has(id), `${id} is launched twice`);
    assert(this.store.has(`instance/${id}`), `${id} is launched before it is stored`);
    if (offer === undefined) return void this.#inbox.push({ type: "update", status: { taskId: info.taskId, state: TaskState.TASK_DROPPED } });
    const { agent, role } = offer;
    const resources = valueOf(Resources.fromMesos(info.resources));
    assert.equal(taskError(info, resources, { agentId: agent.id, role }), undefined);
    agent.free = agent.free.subtract(resources) ?? assert.fail(`${id} takes more than was offered`);
    const env = Object.fromEntries((info.command!.environment?.variables ?? []).map(({ name, value }) => [name, value]));
    const task = { id, info, env, agent, resources, status: { taskId: info.taskId, state: TaskState.TASK_STAGING }, nextAt: this.now + TICK_MS };
    this.tasks.set(id, task);
    this.#live.add(task);
  }

  #kill(id: string): void {
    const task = this.tasks.get(id);
    if (task === undefined || !this.#live.has(task)) return this.#reconcile(id);
    task.killedAt ??= this.now;
    task.nextAt = this.now + TICK_MS;
  }

  #reconcile(id: string, agentId?: string): void {
    const task = this.tasks.get(id);
    const agent = task?.agent ?? this.agents.find((each) => each.id === agentId);
    const isUnreachable = agent?.isReachable === false && agent.isGone !== true;
    const known = isUnreachable
      ? { state: TaskState.TASK_UNREACHABLE }
      : (task?.status ?? { state: agent?.isGone ? TaskState.TASK_GONE_BY_OPERATOR : TaskState.TASK_GONE });
    this.#inbox.push({
      type: "update",
      status: { ...known, taskId: { value: id }, reason: TaskStatus_Reason.REASON_RECONCILIATION, uuid: undefined },
    });
  }

  #advance(task: SimulatedTask): void {
    const { command, healthCheck } = task.info;
    if (task.killedAt !== undefined && task.agent.isReachable) this.report(task, { state: TaskState.TASK_KILLED });
    else if (task.status.state === TaskState.TASK_STAGING) this.report(task, { state: TaskState.TASK_RUNNING });
    else if (command?.value === "crash") this.crash(task);
    else if (command?.value === "exit 0") this.report(task, { state: TaskState.TASK_FINISHED });
    else if (task.killedAt === undefined) {
      task.nextAt = Infinity;
      if (healthCheck !== undefined) this.report(task, { healthy: command?.value !== "sick" });
    }
  }
}

function valueOf<T>(checked: { ok: true; value: T } | { ok: false; error: string }): T {
  return checked.ok ? checked.value : assert.fail(checked.error);
}
