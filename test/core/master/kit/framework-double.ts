/** A scheduler as the master sees it: calls go in, events are kept. */
import type { Caller } from "../../../../src/core/model/access/caller.ts";
import { stateName } from "../../../../src/core/model/task-state.ts";
import type { FrameworkInfo, Offer, Offer_Operation, TaskInfo, TaskStatus } from "../../../../src/wire/gen/mesos/v1/mesos.ts";
import { Offer_Operation_Type, type TaskState, Value_Type } from "../../../../src/wire/gen/mesos/v1/mesos.ts";
import { type Call, Call_Type, type Event, Event_Type, type OfferConstraints } from "../../../../src/wire/gen/mesos/v1/scheduler/scheduler.ts";
import type { AgentDouble } from "./agent-double.ts";
import type { Scenario } from "./scenario.ts";

export interface SubscribeOptions {
  readonly watchHosts?: boolean;
  readonly watchAgents?: boolean;
  readonly suppressedRoles?: string[];
  readonly offerConstraints?: OfferConstraints;
  readonly principal?: string;
  /** In place of the principal alone. */
  readonly caller?: Caller;
}

export class FrameworkDouble {
  readonly #scenario: Scenario;
  info: FrameworkInfo;
  session = 0;
  open = false;
  readonly events: Event[] = [];
  /** Offers not yet used, declined or rescinded. */
  readonly offers = new Map<string, Offer>();
  /** The caller of the last SUBSCRIBE, if it was authenticated. Calls come with the same credentials. */
  #authenticated: SubscribeOptions["caller"];

  constructor(scenario: Scenario, info: FrameworkInfo) {
    this.#scenario = scenario;
    this.info = info;
  }

  get id(): string {
    return this.info.id?.value ?? "";
  }

  /** Opens a stream, again if there was one. */
  subscribe({
    suppressedRoles = [],
    offerConstraints,
    watchHosts,
    watchAgents,
    principal = "",
    caller = { principal },
  }: SubscribeOptions = {}): void {
    const { info } = this;
    this.session = this.#scenario.newSession(this);
    this.open = true;
    this.#authenticated = caller.kind === undefined ? undefined : caller;
    this.offers.clear();
    const call: Call = {
      type: Call_Type.SUBSCRIBE,
      ...(info.id === undefined ? {} : { frameworkId: info.id }),
      subscribe: { frameworkInfo: info, suppressedRoles, offerConstraints, watchHosts, watchAgents },
    };
    this.#scenario.step({ kind: "subscribe", subscription: String(this.session), caller, call });
  }

  /** Opens a new stream. Then everything happens that is due. */
  resubscribe(): void {
    this.subscribe();
    this.#scenario.settle();
  }

  /** The stream breaks. */
  disconnect(ours = false): void {
    this.open = false;
    this.#scenario.step({ kind: "schedulerClosed", subscription: String(this.session), ours });
    this.#scenario.settle();
  }

  /** Announces the close of its stream, as the SDK does. */
  closeExplicitly(): void {
    this.open = false;
    this.#scenario.step({ kind: "schedulerClosed", subscription: String(this.session), ours: false, explicit: true });
    this.#scenario.settle();
  }

  /** Makes a call; returns the status code and message. Then everything happens that is due. */
  call(call: Omit<Call, "frameworkId">, more: { readonly principal?: string; readonly session?: number } = {}): { code: number; message: string } {
    const token = this.#scenario.token();
    const words = this.#scenario.step({
      kind: "call",
      subscription: String(more.session ?? this.session),
      caller: (more.principal === undefined && this.#authenticated) || { principal: more.principal ?? "" },
      call: { frameworkId: { value: this.id }, ...call },
      token,
      traceparent: "",
    });
    this.#scenario.settle();
    const reply = words.find((word) => word.kind === "reply" && word.token === token);
    if (reply?.kind !== "reply") throw new Error(`no reply to call ${call.type}`);
    return { code: reply.code, message: reply.message };
  }

  /** UPDATE_FRAMEWORK: what is not named of the info stays. */
  updateInfo(info: Partial<FrameworkInfo>, more: Pick<SubscribeOptions, "suppressedRoles" | "offerConstraints"> = {}) {
    const updateFramework = { frameworkInfo: { ...this.info, ...info }, suppressedRoles: [], ...more };
    return this.call({ type: Call_Type.UPDATE_FRAMEWORK, updateFramework });
  }

  /** Launches tasks on offers (default: the only one). */
  accept(tasks: readonly TaskInfo[], offerIds: readonly string[] = [this.offer().id!.value!], refuseSeconds?: number) {
    return this.operate([launchOf(tasks)], offerIds, refuseSeconds);
  }

  /** Launches command tasks on the newest offer of this agent, and refuses nothing. */
  launch(agent: AgentDouble, ...taskIds: string[]) {
    this.#scenario.settle();
    const offer = [...this.offers.values()].findLast(({ agentId }) => agentId?.value === agent.id);
    if (offer === undefined) throw new Error(`framework ${this.info.name} has no offer of agent ${agent.hostname}`);
    const tasks = taskIds.map((id) => task(id, agent.id));
    return this.accept(tasks, [offer.id!.value!], 0);
  }

  teardown() {
    return this.call({ type: Call_Type.TEARDOWN });
  }

  operate(operations: Offer_Operation[], offerIds: readonly string[], refuseSeconds?: number) {
    for (const id of offerIds) this.offers.delete(id);
    const filters = refuseSeconds === undefined ? {} : { filters: { refuseSeconds } };
    const accept = { offerIds: offerIds.map((value) => ({ value })), operations, ...filters };
    return this.call({ type: Call_Type.ACCEPT, accept });
  }

  decline(refuseSeconds?: number, offerIds: readonly string[] = [...this.offers.keys()]) {
    for (const id of offerIds) this.offers.delete(id);
    const filters = refuseSeconds === undefined ? {} : { filters: { refuseSeconds } };
    return this.call({ type: Call_Type.DECLINE, decline: { offerIds: offerIds.map((value) => ({ value })), ...filters } });
  }

  kill(taskId: string, agentId?: string, graceMs?: number) {
    const kill = {
      taskId: { value: taskId },
      ...(agentId === undefined ? {} : { agentId: { value: agentId } }),
      ...(graceMs === undefined ? {} : { killPolicy: { gracePeriod: { nanoseconds: BigInt(graceMs) * 1_000_000n } } }),
    };
    return this.call({ type: Call_Type.KILL, kill });
  }

  reconcile(...tasks: readonly (readonly [taskId: string, agentId?: string])[]) {
    const list = tasks.map(([taskId, agentId]) => ({
      taskId: { value: taskId },
      ...(agentId === undefined ? {} : { agentId: { value: agentId } }),
    }));
    return this.call({ type: Call_Type.RECONCILE, reconcile: { tasks: list } });
  }

  /** Acknowledges the last update, if it wants that. */
  acknowledge(status: TaskStatus = this.update()) {
    const { agentId, taskId, uuid } = status;
    if (uuid === undefined) throw new Error("this update wants no acknowledgement");
    return this.call({ type: Call_Type.ACKNOWLEDGE, acknowledge: { agentId, taskId, uuid } });
  }

  /** The only outstanding offer. */
  offer(): Offer {
    const [offer, ...more] = this.offers.values();
    if (offer === undefined || more.length > 0) throw new Error(`${this.offers.size} offers`);
    return offer;
  }

  of(type: Event_Type): Event[] {
    return this.events.filter((event) => event.type === type);
  }

  get updates(): TaskStatus[] {
    return this.of(Event_Type.UPDATE).map((event) => event.update!.status!);
  }

  /** The last update. */
  update(): TaskStatus {
    const last = this.updates.at(-1);
    if (last === undefined) throw new Error("no update");
    return last;
  }

  /** All updates as `<task> <STATE>`. */
  get states(): string[] {
    return this.updates.map((status) => `${status.taskId?.value} ${stateText(status.state!)}`);
  }

  /** Like `events`, but only those of its newest stream to the current leader. */
  get received(): Event[] {
    return this.#scenario.output.flatMap((output) => (output.kind === "event" && output.subscription === String(this.session) ? [output.event] : []));
  }

  /** Includes the offers that are no longer outstanding. */
  get receivedOffers(): Offer[] {
    return this.received.flatMap((event) => event.offers?.offers ?? []);
  }

  /** The ids of the agents in FAILURE events. */
  get receivedFailures(): string[] {
    return this.received.flatMap((event) => event.failure?.agentId?.value ?? []);
  }

  receivedUpdates(taskId: string): TaskStatus[] {
    return this.received.flatMap((event) => event.update?.status ?? []).filter((status) => status.taskId?.value === taskId);
  }

  receivedStates(taskId: string): string[] {
    return this.receivedUpdates(taskId).map(({ state }) => stateText(state!));
  }

  hear(event: Event): void {
    this.events.push(event);
    if (event.type === Event_Type.SUBSCRIBED) this.info = { ...this.info, id: event.subscribed!.frameworkId };
    for (const offer of event.offers?.offers ?? []) this.offers.set(offer.id!.value!, offer);
    if (event.rescind !== undefined) this.offers.delete(event.rescind.offerId!.value!);
  }

  closed(): void {
    this.open = false;
    this.offers.clear();
  }

  lostStream(): void {
    this.closed();
  }
}

/** The name of a state without TASK_. */
export function stateText(state: TaskState): string {
  return stateName(state).replace("TASK_", "");
}

export function launchOf(tasks: readonly TaskInfo[]): Offer_Operation {
  return { type: Offer_Operation_Type.LAUNCH, launch: { taskInfos: [...tasks] } };
}

/** A command task for an offer's agent. */
export function task(id: string, agentId: string, more: Partial<TaskInfo> & { readonly cpus?: number; readonly mem?: number } = {}): TaskInfo {
  const { cpus = 1, mem = 128, ...rest } = more;
  return {
    name: id,
    taskId: { value: id },
    agentId: { value: agentId },
    resources: [scalar("cpus", cpus), scalar("mem", mem)],
    command: { value: "sleep 1000", uris: [], arguments: [] },
    limits: {},
    ...rest,
  };
}

export function scalar(name: string, value: number, role?: string): TaskInfo["resources"][number] {
  return { name, type: Value_Type.SCALAR, scalar: { value }, reservations: [], ...(role === undefined ? {} : { role }) };
}
