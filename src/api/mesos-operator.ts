/** What the calls of Mesos' operator API mean, whatever carries them: `mesos.v1.master` (Mesos 12). */
import type { Clock } from "../async/clock.ts";
import { errorTable, MesarchError, toMesarchError } from "../base/errors.ts";
import { denial, type Policy } from "../core/authorization/policy.ts";
import type { Token } from "../core/master/step/input.ts";
import type { Output } from "../core/master/step/output.ts";
import type { Question, Row } from "../core/views/mesos/questions.ts";
import { sees } from "../core/views/sight.ts";
import { operatorCallError } from "../core/validation/operator-call.ts";
import { type Caller, type EdgeCaller, plainCaller } from "../model/caller.ts";
import { limits } from "../model/limits.ts";
import {
  type Call,
  Call_Type as CallType,
  type Event,
  Event_Type as EventType,
  type Response,
  type Response_GetMaster,
  Response_Type as ResponseType,
} from "../wire/gen/mesos/v1/master/master.ts";
import type { Metric } from "../wire/gen/mesos/v1/mesos.ts";
import type { Telemetry } from "../telemetry/telemetry.ts";
import { beginCall, endCall, NO_ORIGIN, type Origin } from "./call-traces.ts";
import { type DaemonFacts, daemonCalls, setVerbosity } from "./daemon-calls.ts";
import type { LeadershipAccess, Numbers } from "./leadership.ts";
import { LongAnswers } from "./long-answers.ts";
import { demand, refuse, eventFor } from "./permission.ts";
import { type Ask, PermittedDaemon } from "./permitted-daemon.ts";
import { type Asked, responseOf } from "./mesos-responses.ts";
import { status, type StatusOutcome } from "./status.ts";
import { Groups } from "../base/groups.ts";
import { type Consumer, Shares } from "../base/shares.ts";
import { consumerOf } from "../model/consumer.ts";

export type { ListOf, Question, RoleRow, Row, TaskCounts } from "../core/views/mesos/questions.ts";

/** What only the master's process knows. */
export interface MesosFacts extends DaemonFacts {
  master(): Response_GetMaster;
  /** With a `caller`, also the metrics of the frameworks and roles that it may see. */
  metrics(caller?: Caller): Metric[];
}

const common = daemonCalls(CallType, ResponseType);

export type OperatorOutcome =
  /** Done, or refused: an HTTP status and a text. */
  | StatusOutcome
  /** 200: messages that merge into the answer, by the rules of protobuf. It throws where the answer breaks off. */
  | { readonly kind: "response"; readonly parts: AsyncIterable<Response> }
  | { readonly kind: "notLeading" };

export interface MesosEventSink {
  /** SUBSCRIBED comes first, in parts that merge into one event; what comes after it ends it. */
  send(event: Event): void;
  /** Calls back once, when everything is sent and the peer takes more. */
  whenIdle(callback: () => void): void;
  close(): void;
  /** Ends the stream as a lost connection would, so that the client subscribes again. */
  abort(): void;
}

interface Subscriber {
  readonly sink: MesosEventSink;
  readonly caller: Caller;
  readonly consumer: Consumer;
  /** Events that wait for the end of its snapshot; undefined before it has begun, and once all of it is sent. */
  held: Event[] | undefined;
  isLive: boolean;
  leave: () => void;
}

const names = new Map<number | undefined, string>(Object.entries(CallType).map(([name, type]) => [type, name]));
const questions: ReadonlyMap<number, Asked> = new Map<number, Asked>([
  [CallType.GET_STATE, "state"],
  [CallType.GET_TASKS, "tasks"],
  [CallType.GET_EXECUTORS, "executors"],
  [CallType.GET_FRAMEWORKS, "frameworks"],
  [CallType.GET_AGENTS, "agents"],
  [CallType.GET_ROLES, "roles"],
  [CallType.GET_WEIGHTS, "weights"],
]);

const orders: ReadonlySet<number> = new Set([
  CallType.TEARDOWN,
  CallType.MARK_AGENT_GONE,
  CallType.DEACTIVATE_AGENT,
  CallType.REACTIVATE_AGENT,
  CallType.UPDATE_WEIGHTS,
]);

/** What these calls need, and this version does not have. */
const missing: ReadonlyMap<number, string> = new Map<number, string>([
  [CallType.RESERVE_RESOURCES, "Dynamic reservations"],
  [CallType.UNRESERVE_RESOURCES, "Dynamic reservations"],
  [CallType.CREATE_VOLUMES, "Persistent volumes"],
  [CallType.DESTROY_VOLUMES, "Persistent volumes"],
  [CallType.GROW_VOLUME, "Persistent volumes"],
  [CallType.SHRINK_VOLUME, "Persistent volumes"],
  [CallType.UPDATE_QUOTA, "Quotas"],
  [CallType.SET_QUOTA, "Quotas"],
  [CallType.REMOVE_QUOTA, "Quotas"],
  [CallType.UPDATE_MAINTENANCE_SCHEDULE, "Maintenance schedules"],
  [CallType.START_MAINTENANCE, "Maintenance schedules"],
  [CallType.STOP_MAINTENANCE, "Maintenance schedules"],
  [CallType.DRAIN_AGENT, "Draining agents"],
]);

/** Why a call cannot be done; undefined for those that can. */
export function unsupported(type: number): string | undefined {
  const lacking = missing.get(type);
  return lacking === undefined ? undefined : `${lacking} are not supported by this version`;
}

/** Of what there is none: answered as by a Mesos that has none. */
const none: ReadonlyMap<number, Response> = new Map<number, Response>([
  [CallType.GET_OPERATIONS, { type: ResponseType.GET_OPERATIONS, getOperations: { operations: [] } }],
  [CallType.GET_QUOTA, { type: ResponseType.GET_QUOTA, getQuota: { status: { infos: [], configs: [] } } }],
  [CallType.GET_MAINTENANCE_SCHEDULE, { type: ResponseType.GET_MAINTENANCE_SCHEDULE, getMaintenanceSchedule: { schedule: { windows: [] } } }],
  [
    CallType.GET_MAINTENANCE_STATUS,
    { type: ResponseType.GET_MAINTENANCE_STATUS, getMaintenanceStatus: { status: { drainingMachines: [], downMachines: [] } } },
  ],
]);

export class MesosOperator {
  readonly #numbers: Numbers;
  readonly #clock: Clock;
  readonly #facts: MesosFacts;
  readonly #policy: Policy;
  readonly #heartbeatMs: number;
  readonly #telemetry: Telemetry;
  readonly #answers: LongAnswers;
  readonly #pending = new Map<Token, (outcome: OperatorOutcome) => void>();
  /** The one that came first is first. */
  readonly #subscribers = new Set<Subscriber>();
  readonly #byConsumer = new Groups<Subscriber>();
  readonly #streams = new Shares(limits.operatorStreams);
  #leadership: LeadershipAccess | undefined;
  #cancelHeartbeat: () => void = () => {};

  constructor(numbers: Numbers, clock: Clock, facts: MesosFacts, heartbeatMs: number, telemetry: Telemetry, policy: Policy = {}) {
    this.#policy = policy;
    this.#numbers = numbers;
    this.#clock = clock;
    this.#facts = facts;
    this.#heartbeatMs = heartbeatMs;
    this.#telemetry = telemetry;
    this.#answers = new LongAnswers(numbers, clock, policy);
  }

  begin(leadership: LeadershipAccess): void {
    this.#leadership = leadership;
    this.#answers.begin(leadership);
  }

  end(): void {
    this.#leadership = undefined;
    this.#answers.end();
    this.#cut();
  }

  /** The leadership goes on with a fresh machine (3.5). */
  cut(): void {
    this.#answers.cut();
    this.#cut();
  }

  /** Any call but SUBSCRIBE. */
  async call(call: Call, caller: EdgeCaller, origin = NO_ORIGIN): Promise<OperatorOutcome> {
    const outcome = await this.#outcome(call, caller, origin);
    const isChange = orders.has(call.type!) || call.type === CallType.SET_LOGGING_LEVEL;
    if (outcome.kind === "status" && (isChange || outcome.code === 403)) {
      const { type, ...parts } = call;
      caller.audit?.(names.get(type) ?? "", parts, outcome.code, outcome.message);
    }
    return outcome;
  }

  async #outcome(call: Call, caller: Caller, origin: typeof NO_ORIGIN): Promise<OperatorOutcome> {
    if (this.#leadership === undefined) return { kind: "notLeading" };
    const malformed = operatorCallError(call);
    if (malformed !== undefined) return status(400, malformed);
    const type = call.type!;
    const denied = this.#denial(call, caller);
    if (denied !== undefined) return status(403, denied);
    const lacking = unsupported(type);
    if (lacking !== undefined) return status(501, lacking);
    try {
      if (orders.has(type)) return await this.#traced(call, origin, () => this.#order(call, caller));
      if (type === CallType.SET_LOGGING_LEVEL) {
        setVerbosity(this.factsFor(caller), call);
        return status(200, "");
      }
      const asked = questions.get(type);
      if (asked !== undefined) return { kind: "response", parts: await begun(this.#parts(asked, caller)) };
      const response = none.get(type) ?? (await this.#own(call, caller));
      return response === undefined ? status(501, "") : { kind: "response", parts: only(response) };
    } catch (error) {
      const { code, message } = toMesarchError(error);
      if (code === "internal") throw error;
      return status(errorTable[code].http, message);
    }
  }

  async #traced(call: Call, origin: Origin, order: () => Promise<OperatorOutcome>): Promise<OperatorOutcome> {
    const span = beginCall(this.#telemetry, `mesos.v1.master.Call/${names.get(call.type)}`, origin);
    try {
      const outcome = await order();
      if (outcome.kind === "status") endCall(span, outcome.code, outcome.message);
      else span.end();
      return outcome;
    } catch (error) {
      span.fail(error);
      throw error;
    }
  }

  /** Rows for whoever does not speak in these messages. Throws when this master does not lead, and where the answer breaks off. */
  async rows(question: Question, caller: Caller): Promise<AsyncIterable<readonly Row[]>> {
    refuse(denial(this.#policy, caller, "viewCluster"));
    if (this.#leadership === undefined) throw new MesarchError("no_leader", "this master is not the leader");
    return begun(this.#answers.ask(question, caller));
  }

  /** What this process tells of itself to somebody. */
  factsFor(caller: Caller): DaemonFacts {
    const authorize: Ask = (action, about) => demand(this.#policy, caller, action, about);
    return new PermittedDaemon(this.#facts, authorize, undefined, () => this.#facts.metrics(caller));
  }

  /** Throws if the caller may see nothing of the cluster. */
  admitViewer(caller: Caller): void {
    refuse(denial(this.#policy, caller, "viewCluster"));
  }

  /** What only this process knows of the master. */
  get facts(): MesosFacts {
    return this.#facts;
  }

  /** Returns what ends the subscription. Throws when this master does not lead. */
  subscribe(sink: MesosEventSink, caller: Caller): () => void {
    refuse(denial(this.#policy, caller, "viewCluster"));
    if (this.#leadership === undefined) throw new MesarchError("no_leader", "this master is not the leader");
    const consumer = consumerOf(caller);
    // As in Mesos the oldest stream makes room, but only one of the same caller.
    while (!this.#streams.tryAcquire(consumer)) {
      const oldest = this.#byConsumer.oldestOf(consumer.key);
      if (oldest === undefined) throw new MesarchError("exhausted", "too many event streams are open");
      this.#close(oldest);
    }
    const subscriber: Subscriber = { sink, caller, consumer, held: undefined, isLive: false, leave: () => {} };
    this.#subscribers.add(subscriber);
    this.#byConsumer.add(consumer.key, subscriber);
    if (this.#subscribers.size === 1) {
      // Before the snapshot, so that nothing lies between.
      this.#leadership.deliver({ kind: "watched", on: true, mesos: true });
      this.#beat();
    }
    void this.#tellAll(subscriber, caller).catch(() => this.#abort(subscriber));
    return () => this.#remove(subscriber);
  }

  /** Subscribers of events. */
  get subscribed(): number {
    return this.#subscribers.size;
  }

  say(output: Extract<Output, { kind: "mesosAnswer" | "mesosEvent" | "rows" }>): void {
    if (output.kind === "rows") return this.#answers.say(output);
    if (output.kind === "mesosAnswer") {
      const resolve = this.#pending.get(output.token);
      this.#pending.delete(output.token);
      return resolve?.(status(output.code, output.message));
    }
    for (const subscriber of this.#subscribers) {
      if (sees(this.#policy, subscriber.caller, output.seen)) this.#tell(subscriber, eventFor(this.#policy, subscriber.caller, output.event));
    }
  }

  #tell(subscriber: Subscriber, event: Event): void {
    if (subscriber.isLive) return subscriber.sink.send(event);
    if (subscriber.held !== undefined && subscriber.held.push(event) > limits.heldEvents) this.#abort(subscriber);
  }

  /** The snapshot, then what was said since, and from then on what is said. */
  async #tellAll(subscriber: Subscriber, caller: Caller): Promise<void> {
    const { sink } = subscriber;
    const heartbeatIntervalSeconds = this.#heartbeatMs / 1000;
    for await (const rows of this.#answers.ask({ about: "snapshot" }, caller, () => void (subscriber.held = []))) {
      if (!this.#subscribers.has(subscriber)) return;
      sink.send({ type: EventType.SUBSCRIBED, subscribed: { getState: responseOf("state", rows).getState, heartbeatIntervalSeconds } });
      await new Promise<void>((resolve) => {
        subscriber.leave = resolve;
        sink.whenIdle(resolve);
      });
    }
    if (!this.#subscribers.has(subscriber)) return;
    sink.send({ type: EventType.HEARTBEAT });
    for (const event of subscriber.held ?? []) sink.send(event);
    subscriber.held = undefined;
    subscriber.isLive = true;
  }

  #beat(): void {
    this.#cancelHeartbeat = this.#clock.after(this.#heartbeatMs, () => {
      for (const { sink, isLive } of this.#subscribers) if (isLive) sink.send({ type: EventType.HEARTBEAT });
      this.#beat();
    });
  }

  #cut(): void {
    for (const resolve of this.#pending.values()) resolve(status(503, "The leader changed before the call was answered; it may have taken effect"));
    this.#pending.clear();
    for (const subscriber of [...this.#subscribers]) this.#abort(subscriber);
  }

  #close(subscriber: Subscriber): void {
    if (this.#remove(subscriber)) subscriber.sink.close();
  }

  #abort(subscriber: Subscriber): void {
    if (this.#remove(subscriber)) subscriber.sink.abort();
  }

  #remove(subscriber: Subscriber): boolean {
    if (!this.#subscribers.delete(subscriber)) return false;
    this.#byConsumer.delete(subscriber);
    this.#streams.release(subscriber.consumer);
    subscriber.leave();
    if (this.#subscribers.size > 0) return true;
    this.#cancelHeartbeat();
    this.#leadership?.deliver({ kind: "watched", on: false, mesos: true });
    return true;
  }

  /** Whose order it may be is the leader's to decide, and so is what of an answer is whose to see. */
  #denial({ type }: Call, caller: Caller): string | undefined {
    const isAskedLater = orders.has(type!) || common.has(type!) || type === CallType.SET_LOGGING_LEVEL;
    return isAskedLater ? undefined : denial(this.#policy, caller, "viewCluster");
  }

  #order(call: Call, caller: Caller): Promise<OperatorOutcome> {
    const token = this.#numbers.take();
    const { promise, resolve } = Promise.withResolvers<OperatorOutcome>();
    this.#pending.set(token, resolve);
    if (this.#leadership?.submit({ kind: "mesosOrder", token, caller: plainCaller(caller), call }) === true) return promise;
    this.#pending.delete(token);
    throw new MesarchError("unavailable", "The master is overloaded or handing over leadership; try again");
  }

  async *#parts(asked: Asked, caller: Caller): AsyncGenerator<Response, void> {
    for await (const rows of this.#answers.ask({ about: asked }, caller)) yield responseOf(asked, rows);
  }

  /** What this process answers by itself; undefined for a call that it does not know. */
  async #own(call: Call, caller: Caller): Promise<Response | undefined> {
    if (call.type !== CallType.GET_MASTER) return common.get(call.type!)?.(this.factsFor(caller), call);
    // Only who can still write may say that it leads.
    await this.#answers.ask({ about: "leadership" }, caller).next();
    return { type: ResponseType.GET_MASTER, getMaster: this.#facts.master() };
  }
}

/** With its first part there: what cannot be answered at all is refused before anything is said. */
async function begun<T>(parts: AsyncGenerator<T, void>): Promise<AsyncIterable<T>> {
  let first: IteratorResult<T, void> | undefined = await parts.next();
  const next = async (): Promise<IteratorResult<T, void>> => {
    const taken = first;
    first = undefined;
    return taken ?? parts.next();
  };
  return { [Symbol.asyncIterator]: () => ({ next, return: () => parts.return() }) };
}

async function* only<T>(value: T): AsyncGenerator<T, void> {
  yield value;
}
