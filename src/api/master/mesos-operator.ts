/** Implements the Mesos operator API, `mesos.v1.master`, independently of the transport (Mesos 12). */
import type { Clock } from "../../util/async/clock.ts";
import { errorTable, MesarchError, toMesarchError } from "../../util/base/errors.ts";
import { denial, type Policy } from "../../core/authorization/policy.ts";
import type { Token } from "../../core/master/step/input.ts";
import type { Output } from "../../core/master/step/output.ts";
import type { ClusterQuery, Row } from "../../core/views/mesos/queries.ts";
import { canView } from "../../core/views/view-filter.ts";
import { operatorCallError } from "../../core/validation/operator-call.ts";
import { type Caller, type EdgeCaller, plainCaller } from "../../core/model/access/caller.ts";
import { limits } from "../../core/model/bounds/limits.ts";
import {
  type Call,
  Call_Type as CallType,
  type Event,
  Event_Type as EventType,
  type Response,
  type Response_GetMaster,
  Response_Type as ResponseType,
} from "../../wire/gen/mesos/v1/master/master.ts";
import type { Metric } from "../../wire/gen/mesos/v1/mesos.ts";
import { endCall, failCall, type Telemetry } from "../../telemetry/telemetry.ts";
import { beginCall, NO_ORIGIN, type Origin } from "../call-traces.ts";
import { type DaemonFacts, daemonCalls, setVerbosity } from "../daemon-calls.ts";
import type { LeadershipAccess, Numbers } from "./leadership.ts";
import { SharedResponses } from "./shared-responses.ts";
import { requirePermission, throwIfDenied, eventFor } from "../permission.ts";
import { type PermissionCheck, PermittedDaemon } from "../permitted-daemon.ts";
import { type QueryKind, responseOf } from "./mesos-responses.ts";
import { status, type StatusOutcome } from "../status.ts";
import { Groups } from "../../util/base/groups.ts";
import { type Consumer, Shares } from "../../util/base/shares.ts";
import { consumerOf } from "../../core/model/bounds/consumer.ts";

export type { ListOf, ClusterQuery as Question, RoleRow, Row, TaskCounts } from "../../core/views/mesos/queries.ts";

/** Information about the master that its process provides to the API. */
export interface MesosFacts extends DaemonFacts {
  master(): Response_GetMaster;
  /** With a `caller`, also the metrics of the frameworks and roles that it may see. */
  metrics(caller?: Caller): Metric[];
}

const common = daemonCalls(CallType, ResponseType);

export type OperatorOutcome =
  /** Success or rejection, as an HTTP status and a message. */
  | StatusOutcome
  /** Status 200. The parts form the response when merged by protobuf's rules. Iteration throws if the response is interrupted. */
  | { readonly kind: "response"; readonly parts: AsyncIterable<Response> }
  | { readonly kind: "notLeading" };

export interface MesosEventSink {
  /** SUBSCRIBED comes first, in parts that merge into one event. The first event of another type marks its end. */
  send(event: Event): void;
  /** Calls back once, when everything has been sent and the peer can accept more. */
  whenIdle(callback: () => void): void;
  close(): void;
  /** Ends the stream as a lost connection would, so that the client subscribes again. */
  abort(): void;
}

interface Subscriber {
  readonly sink: MesosEventSink;
  readonly caller: Caller;
  readonly consumer: Consumer;
  /** Events buffered while the snapshot is being sent. Undefined before the snapshot starts and after it has been sent. */
  held: Event[] | undefined;
  isLive: boolean;
  cancelWait: () => void;
}

const names = new Map<number | undefined, string>(Object.entries(CallType).map(([name, type]) => [type, name]));
const queries: ReadonlyMap<number, QueryKind> = new Map<number, QueryKind>([
  [CallType.GET_STATE, "state"],
  [CallType.GET_TASKS, "tasks"],
  [CallType.GET_EXECUTORS, "executors"],
  [CallType.GET_FRAMEWORKS, "frameworks"],
  [CallType.GET_AGENTS, "agents"],
  [CallType.GET_ROLES, "roles"],
  [CallType.GET_WEIGHTS, "weights"],
  [CallType.GET_MAINTENANCE_SCHEDULE, "maintenanceSchedule"],
  [CallType.GET_MAINTENANCE_STATUS, "maintenanceStatus"],
  [CallType.GET_QUOTA, "quotas"],
  [CallType.GET_OPERATIONS, "operations"],
]);

/** The leader's command table handles every call that neither reads nor concerns only this process. All of them are audited and traced. */
const commands: ReadonlySet<number> = new Set(
  Object.entries(CallType).flatMap(([name, type]) =>
    /^(GET_|LIST_FILES|READ_FILE|SET_LOGGING_LEVEL|SUBSCRIBE|UNKNOWN|UNRECOGNIZED)/.test(name) ? [] : [type],
  ),
);

export class MesosOperator {
  readonly #numbers: Numbers;
  readonly #clock: Clock;
  readonly #facts: MesosFacts;
  readonly #policy: Policy;
  readonly #heartbeatMs: number;
  readonly #telemetry: Telemetry;
  readonly #responses: SharedResponses;
  readonly #pending = new Map<Token, (outcome: OperatorOutcome) => void>();
  /** Oldest first. */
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
    this.#responses = new SharedResponses(numbers, clock, policy);
  }

  begin(leadership: LeadershipAccess): void {
    this.#leadership = leadership;
    this.#responses.begin(leadership);
  }

  end(): void {
    this.#leadership = undefined;
    this.#responses.end();
    this.#interruptAll();
  }

  /** Interrupts all calls and streams when the leadership continues with a rebuilt machine (3.5). */
  cut(): void {
    this.#responses.interrupt();
    this.#interruptAll();
  }

  /** Handles every call except SUBSCRIBE. */
  async call(call: Call, caller: EdgeCaller, origin = NO_ORIGIN): Promise<OperatorOutcome> {
    const outcome = await this.#outcome(call, caller, origin);
    const isChange = commands.has(call.type!) || call.type === CallType.SET_LOGGING_LEVEL;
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
    try {
      if (commands.has(type)) return await this.#traced(call, origin, () => this.#submitCommand(call, caller));
      if (type === CallType.SET_LOGGING_LEVEL) {
        setVerbosity(this.factsFor(caller), call);
        return status(200, "");
      }
      const queryKind = queries.get(type);
      if (queryKind !== undefined) return { kind: "response", parts: await withFirstPart(this.#parts(queryKind, caller)) };
      const response = await this.#localResponse(call, caller);
      return response === undefined ? status(501, "") : { kind: "response", parts: only(response) };
    } catch (error) {
      const { code, message } = toMesarchError(error);
      if (code === "internal") throw error;
      return status(errorTable[code].http, message);
    }
  }

  async #traced(call: Call, origin: Origin, command: () => Promise<OperatorOutcome>): Promise<OperatorOutcome> {
    const span = beginCall(this.#telemetry, `mesos.v1.master.Call/${names.get(call.type)}`, origin);
    try {
      const outcome = await command();
      if (outcome.kind === "status") endCall(span, outcome.code, outcome.message);
      else span.end();
      return outcome;
    } catch (error) {
      failCall(span, error);
      throw error;
    }
  }

  /** Returns raw rows, for endpoints with another format. Throws if this master is not the leader, or if the response is interrupted. */
  async rows(query: ClusterQuery, caller: Caller): Promise<AsyncIterable<readonly Row[]>> {
    throwIfDenied(denial(this.#policy, caller, "viewCluster"));
    if (this.#leadership === undefined) throw new MesarchError("no_leader", "this master is not the leader");
    return withFirstPart(this.#responses.ask(query, caller));
  }

  /** Returns the information about this process, restricted to what the caller may see. */
  factsFor(caller: Caller): DaemonFacts {
    const authorize: PermissionCheck = (action, about) => requirePermission(this.#policy, caller, action, about);
    return new PermittedDaemon(this.#facts, authorize, undefined, () => this.#facts.metrics(caller));
  }

  /** The information about this process, without any permission checks. */
  get facts(): MesosFacts {
    return this.#facts;
  }

  /** Returns a function that ends the subscription. Throws if this master is not the leader. */
  subscribe(sink: MesosEventSink, caller: Caller): () => void {
    throwIfDenied(denial(this.#policy, caller, "viewCluster"));
    if (this.#leadership === undefined) throw new MesarchError("no_leader", "this master is not the leader");
    const consumer = consumerOf(caller);
    // As in Mesos, the oldest stream is closed to make room, but only a stream of the same caller.
    while (!this.#streams.tryAcquire(consumer)) {
      const oldest = this.#byConsumer.oldestOf(consumer.key);
      if (oldest === undefined) throw new MesarchError("exhausted", "too many event streams are open");
      this.#close(oldest);
    }
    const subscriber: Subscriber = { sink, caller, consumer, held: undefined, isLive: false, cancelWait: () => {} };
    this.#subscribers.add(subscriber);
    this.#byConsumer.add(consumer.key, subscriber);
    if (this.#subscribers.size === 1) {
      // Enable events before the snapshot is taken, so that no change is missed.
      this.#leadership.deliver({ kind: "watched", on: true, mesos: true });
      this.#scheduleHeartbeat();
    }
    void this.#sendSnapshot(subscriber, caller).catch(() => this.#abort(subscriber));
    return () => this.#remove(subscriber);
  }

  /** The number of event subscribers. */
  get subscribed(): number {
    return this.#subscribers.size;
  }

  say(output: Extract<Output, { kind: "mesosAnswer" | "mesosEvent" | "rows" }>): void {
    if (output.kind === "rows") return this.#responses.say(output);
    if (output.kind === "mesosAnswer") {
      const resolve = this.#pending.get(output.token);
      this.#pending.delete(output.token);
      return resolve?.(status(output.code, output.message));
    }
    for (const subscriber of this.#subscribers) {
      if (canView(this.#policy, subscriber.caller, output.seen)) this.#send(subscriber, eventFor(this.#policy, subscriber.caller, output.event));
    }
  }

  #send(subscriber: Subscriber, event: Event): void {
    if (subscriber.isLive) return subscriber.sink.send(event);
    if (subscriber.held !== undefined && subscriber.held.push(event) > limits.heldEvents) this.#abort(subscriber);
  }

  /** Sends the snapshot, then the events buffered meanwhile, and then switches the subscriber to live events. */
  async #sendSnapshot(subscriber: Subscriber, caller: Caller): Promise<void> {
    const { sink } = subscriber;
    const heartbeatIntervalSeconds = this.#heartbeatMs / 1000;
    for await (const rows of this.#responses.ask({ about: "snapshot" }, caller, () => void (subscriber.held = []))) {
      if (!this.#subscribers.has(subscriber)) return;
      sink.send({ type: EventType.SUBSCRIBED, subscribed: { getState: responseOf("state", rows).getState, heartbeatIntervalSeconds } });
      await new Promise<void>((resolve) => {
        subscriber.cancelWait = resolve;
        sink.whenIdle(resolve);
      });
    }
    if (!this.#subscribers.has(subscriber)) return;
    sink.send({ type: EventType.HEARTBEAT });
    for (const event of subscriber.held ?? []) sink.send(event);
    subscriber.held = undefined;
    subscriber.isLive = true;
  }

  #scheduleHeartbeat(): void {
    this.#cancelHeartbeat = this.#clock.after(this.#heartbeatMs, () => {
      for (const { sink, isLive } of this.#subscribers) if (isLive) sink.send({ type: EventType.HEARTBEAT });
      this.#scheduleHeartbeat();
    });
  }

  #interruptAll(): void {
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
    subscriber.cancelWait();
    if (this.#subscribers.size > 0) return true;
    this.#cancelHeartbeat();
    this.#leadership?.deliver({ kind: "watched", on: false, mesos: true });
    return true;
  }

  /** Commands are authorized later by the leader, and daemon calls by `PermittedDaemon`. The leader also filters the rows of a response. */
  #denial({ type }: Call, caller: Caller): string | undefined {
    const isCheckedLater = commands.has(type!) || common.has(type!) || type === CallType.SET_LOGGING_LEVEL;
    return isCheckedLater ? undefined : denial(this.#policy, caller, "viewCluster");
  }

  #submitCommand(call: Call, caller: Caller): Promise<OperatorOutcome> {
    const token = this.#numbers.take();
    const { promise, resolve } = Promise.withResolvers<OperatorOutcome>();
    this.#pending.set(token, resolve);
    if (this.#leadership?.submit({ kind: "mesosOrder", token, caller: plainCaller(caller), call }) === true) return promise;
    this.#pending.delete(token);
    throw new MesarchError("unavailable", "The master is overloaded or handing over leadership; try again");
  }

  async *#parts(queryKind: QueryKind, caller: Caller): AsyncGenerator<Response, void> {
    for await (const rows of this.#responses.ask({ about: queryKind }, caller)) yield responseOf(queryKind, rows);
  }

  /** Handles the calls that need no cluster state. Returns undefined for an unknown call. */
  async #localResponse(call: Call, caller: Caller): Promise<Response | undefined> {
    if (call.type !== CallType.GET_MASTER) return common.get(call.type!)?.(this.factsFor(caller), call);
    // A master may report itself as the leader only after confirming that it can still write to the registry.
    await this.#responses.ask({ about: "leadership" }, caller).next();
    return { type: ResponseType.GET_MASTER, getMaster: this.#facts.master() };
  }
}

/** Waits for the first part, so that a query that fails immediately is rejected before any of the response is sent. */
async function withFirstPart<T>(parts: AsyncGenerator<T, void>): Promise<AsyncIterable<T>> {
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
