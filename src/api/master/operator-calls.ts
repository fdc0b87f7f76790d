/** Operators' questions and orders: to the leadership, or, when stale answers are allowed, to the folded tables. */
import type { Clock } from "../../util/async/clock.ts";
import { type Epoch, epochText } from "../../util/base/epoch.ts";
import { errorTable, MesarchError, toMesarchError } from "../../util/base/errors.ts";
import { denial, type Policy } from "../../core/authorization/policy.ts";
import type { Output } from "../../core/master/step/output.ts";
import { isCommand, type RefusalCode, type SnapshotCursor } from "../../core/views/queries.ts";
import { canView } from "../../core/views/view-filter.ts";
import type { Token } from "../../core/master/step/input.ts";
import { type Caller, type EdgeCaller, plainCaller } from "../../core/model/access/caller.ts";
import { limits } from "../../core/model/bounds/limits.ts";
import type { ReportingCaller } from "../../core/interfaces/server-security.ts";
import type { DrillFaults } from "../../core/interfaces/drill-faults.ts";
import type { OperatorEvent, OperatorRequest, OperatorResponse } from "../../wire/gen/mesarch/v1/operator.ts";
import { failCall, type Telemetry } from "../../telemetry/telemetry.ts";
import { throwIfDenied, eventFor, redactFor } from "../permission.ts";
import { fitted } from "./answer-pages.ts";
import { asksForHold, HeldQueries, isKnownAnswer } from "./held-queries.ts";
import { beginCall, NO_ORIGIN } from "../call-traces.ts";
import type { LeaderHint, LeadershipAccess, Numbers } from "./leadership.ts";
import { ShareQueue } from "../../util/async/share-queue.ts";
import { type Consumer, Shares } from "../../util/base/shares.ts";
import { consumerOf } from "../../core/model/bounds/consumer.ts";
import { pools } from "../../core/model/bounds/pools.ts";

export interface OperatorEventSink {
  /** Skips an event before it is authorized and redacted. If absent, the sink wants all events. */
  wants?(event: OperatorEvent): boolean;
  send(event: OperatorEvent): void;
  /** Called when the subscription has taken effect: no later change is missed. */
  onLive?(): void;
  /** Calls back once, when everything is sent and the peer takes more. */
  whenIdle(callback: () => void): void;
  close(): void;
}

/** What only the master process itself knows, and the machine does not. */
export interface MasterFacts {
  /** Answers from the folded tables; undefined when the request needs the leader. */
  answerStale(request: OperatorRequest, caller: Caller): Promise<OperatorResponse | undefined>;
  /** Adds what this process knows (peers, warnings, store size) to the leader's answer. */
  complete(response: OperatorResponse, caller: Caller): OperatorResponse;
  /** Hands leadership over. */
  stepDown(traceparent: string | undefined): void;
  /** Undefined: nobody may crash or hang this master. */
  readonly drills: DrillFaults | undefined;
}

interface Subscriber {
  readonly sink: OperatorEventSink;
  readonly caller: Caller;
  readonly consumer: Consumer;
  /** Hears the news: from its snapshot on, even if that is empty. What was said before may be contradicted by what nobody listened to. */
  live: boolean;
}

interface Pending {
  readonly traceparent: string | undefined;
  resolve(response: OperatorResponse): void;
  reject(error: MesarchError): void;
}

const codes: { readonly [K in RefusalCode]: "not_found" | "invalid" | "refused" | "conflict" | "unavailable" } = {
  notFound: "not_found",
  invalid: "invalid",
  refused: "refused",
  conflict: "conflict",
  unavailable: "unavailable",
};

/** Questions whose answers may be long. */
const lists: ReadonlySet<string> = new Set(["listTasks", "listAgents", "listFrameworks", "dumpRegistry"]);

/** Queries that may examine many rows. */
const scans: ReadonlySet<string> = new Set([...lists, "explainOffers", "getTask", "listChanges", "listDrillReports"]);

type OperatorCall = NonNullable<OperatorRequest["call"]>;

const BOOKKEEPING: ReadonlySet<string> = new Set(["setAuthorities", "recordIssued", "recordOwner", "recordChange"]);

/** Every command is audited and traced, except those that daemons send for their own bookkeeping. */
function isAudited(call: OperatorCall): boolean {
  return isCommand(call) && !BOOKKEEPING.has(call.$case);
}

export class OperatorCalls {
  readonly #numbers: Numbers;
  readonly #clock: Clock;
  readonly #facts: MasterFacts;
  readonly #policy: Policy;
  readonly #telemetry: Telemetry;
  readonly #pending = new Map<Token, Pending>();
  readonly #subscribers = new Map<Token, Subscriber>();
  readonly #streams = new Shares(limits.operatorStreams);
  /** Lists are prepared one after the other, so a caller may have only a few ahead of the others'. */
  readonly #lists = new ShareQueue("queries", new Shares(pools.listQueries, pools.listQueriesPerConsumer), new Shares(limits.mailboxInputs));
  readonly #held: HeldQueries;
  #leadership: LeadershipAccess | undefined;
  #hint: LeaderHint | undefined;
  /** The list that is being made ready, or was last. */
  #last: Promise<unknown> = Promise.resolve();

  constructor(numbers: Numbers, clock: Clock, facts: MasterFacts, telemetry: Telemetry, policy: Policy = {}) {
    this.#policy = policy;
    this.#numbers = numbers;
    this.#clock = clock;
    this.#held = new HeldQueries(clock);
    this.#facts = facts;
    this.#telemetry = telemetry;
  }

  begin(leadership: LeadershipAccess): void {
    this.#leadership = leadership;
  }

  end(): void {
    this.#leadership = undefined;
    this.cut();
  }

  /** Calls under way get no answer any more: their outcome is unknown. Streams end: their next event would follow a gap. */
  cut(): void {
    for (const pending of this.#pending.values()) {
      pending.reject(new MesarchError("unavailable", "the leader changed before the call was answered; it may have taken effect"));
    }
    this.#pending.clear();
    this.#held.releaseAll();
    for (const { sink } of this.#subscribers.values()) sink.close();
    for (const { consumer } of this.#subscribers.values()) this.#streams.release(consumer);
    this.#subscribers.clear();
  }

  leaderIs(hint: LeaderHint | undefined): void {
    this.#hint = hint;
  }

  /** Address of the leader, as a hint for callers of a standby. */
  get leaderAddress(): string {
    return this.#hint?.address ?? "";
  }

  /** Orders are traced, questions are not. */
  async call(request: OperatorRequest, caller: EdgeCaller, origin = NO_ORIGIN): Promise<OperatorResponse> {
    const { call } = request;
    const tell = call !== undefined && isAudited(call) ? caller.audit : undefined;
    try {
      const response = await this.#answer(request, caller, origin);
      tell?.(call!.$case, call!.value, 200);
      return response;
    } catch (error) {
      const { code, message } = toMesarchError(error);
      if (code !== "no_leader") tell?.(call!.$case, call!.value, errorTable[code].http, message);
      throw error;
    }
  }

  async #answer(request: OperatorRequest, caller: EdgeCaller, origin: typeof NO_ORIGIN): Promise<OperatorResponse> {
    if (request.call === undefined) throw new MesarchError("invalid", "the request contains no call");
    const { $case } = request.call;
    const unchanged = asksForHold(request) ? await this.#holdWhileUnchanged(request, caller) : undefined;
    if (unchanged !== undefined) return this.#fitted(request, unchanged, caller);
    if (scans.has($case)) return this.#lists.run(consumerOf(caller), () => this.#call(request, $case, caller, undefined));
    if (!isAudited(request.call) || this.#leadership === undefined) return this.#call(request, request.call.$case, caller, undefined);
    const span = beginCall(this.#telemetry, `mesarch.v1.OperatorService/${$case.replace(/[A-Z]/g, "_$&").toUpperCase()}`, origin, {
      "mesarch.epoch": epochText(this.#leadership.epoch),
    });
    try {
      const response = await this.#call(request, $case, caller, span.traceparent);
      span.end();
      return response;
    } catch (error) {
      failCall(span, error);
      throw error;
    }
  }

  /**
   * Returns the response if the caller still has it. That needs no barrier, for which a slow etcd would leave no time after the hold.
   * A standby does not hold, because its tables may have stopped changing.
   */
  async #holdWhileUnchanged(request: OperatorRequest, caller: EdgeCaller): Promise<OperatorResponse | undefined> {
    const knownResponse = async (): Promise<OperatorResponse | undefined> => {
      const response = this.#leadership === undefined ? undefined : await this.#facts.answerStale(request, caller);
      return isKnownAnswer(request, response) ? response : undefined;
    };
    await this.#held.hold(caller, async () => (await knownResponse()) !== undefined);
    const lost = caller.recheck?.();
    if (lost !== undefined) throw new MesarchError(lost.code, lost.message);
    return knownResponse();
  }

  async #call(request: OperatorRequest, $case: OperatorCall["$case"], caller: EdgeCaller, traceparent: string | undefined): Promise<OperatorResponse> {
    const leadership = this.#leadership;
    if (leadership === undefined) {
      const answer = request.allowStale ? await this.#facts.answerStale(request, caller) : undefined;
      if (answer !== undefined) return this.#fitted(request, answer, caller);
      throw new MesarchError("no_leader", "this master is not the leader");
    }
    // Every ingress and standby framework keeps repeating this lookup, so a barrier for each would be most of an idle cluster's work.
    const revision = $case === "findFramework" && request.allowStale ? leadership.settledRevision?.() : undefined;
    const lookedUp = revision === undefined ? undefined : await this.#facts.answerStale(request, caller);
    if (lookedUp !== undefined) return this.#fitted(request, { ...lookedUp, revision: revision! }, caller);
    if ($case === "crashLeader" || $case === "hangLeader") {
      throwIfDenied(denial(this.#policy, caller, "drill"));
      return this.#drill($case, caller);
    }
    const token = this.#numbers.take();
    const { promise, resolve, reject } = Promise.withResolvers<OperatorResponse>();
    this.#pending.set(token, { resolve, reject, traceparent });
    if (!leadership.submit({ kind: "operator", token, caller: plainCaller(caller), request, traceparent })) {
      this.#pending.delete(token);
      throw new MesarchError("unavailable", "the master is overloaded or handing over leadership; try again");
    }
    return this.#fitted(request, await promise, caller);
  }

  /** One list after the other: long ones that come together would not leave each other's pauses to anybody else. */
  async #fitted(request: OperatorRequest, response: OperatorResponse, caller: Caller): Promise<OperatorResponse> {
    const tell = <T extends object>(message: T): T => redactFor(this.#policy, caller, message);
    if (!lists.has(request.call!.$case)) return tell(this.#facts.complete(response, caller));
    const fits = this.#last.then(() => fitted(request, this.#facts.complete(response, caller), this.#clock, tell));
    this.#last = fits.catch(() => {});
    return fits;
  }

  /** Not for the machine: it strikes the process, and nothing of the cluster's books. */
  async #drill(fault: "crashLeader" | "hangLeader", { audit, reportChange }: ReportingCaller): Promise<OperatorResponse> {
    const { drills } = this.#facts;
    if (drills === undefined) {
      throw new MesarchError("refused", "this master does not allow drills: it was started without --allow-drills", {
        remedy: "Start every master with --allow-drills and under a supervisor that restarts it, or use --kind handover.",
      });
    }
    await reportChange?.({ action: fault === "crashLeader" ? "drill.crash" : "drill.hang", subject: "leader" });
    if (fault === "crashLeader") {
      // Nobody can tell it afterwards.
      audit?.(fault, {}, 200);
      drills.crash();
    }
    await drills.hang();
    return { epoch: undefined, revision: 0, stale: false, answer: { $case: "done", value: { message: "was stopped, and goes on" } } };
  }

  /** Returns what ends the subscription. Throws when this master does not lead or has too many subscribers. */
  subscribe(sink: OperatorEventSink, snapshot: boolean, caller: Caller): () => void {
    throwIfDenied(denial(this.#policy, caller, "viewCluster"));
    if (this.#leadership === undefined) throw new MesarchError("no_leader", "this master is not the leader");
    const consumer = consumerOf(caller);
    if (!this.#streams.tryAcquire(consumer)) throw new MesarchError("exhausted", "too many event streams are open for this caller");
    const token = this.#numbers.take();
    this.#subscribers.set(token, { sink, caller, consumer, live: false });
    // Before anything that it could ask for now.
    if (this.#subscribers.size === 1) this.#leadership.deliver({ kind: "watched", on: true });
    this.#wantPage(token, snapshot ? undefined : "end");
    return () => this.#unsubscribe(token);
  }

  say(output: Extract<Output, { kind: "operatorReply" | "operatorRefusal" | "notice" | "snapshot" | "handOver" }>, epoch: Epoch, revision: number): void {
    const at = { epoch: { ...epoch }, revision };
    if (output.kind === "notice") {
      for (const { sink, live, caller } of this.#subscribers.values()) {
        if (!live || sink.wants?.(output.event) === false || !canView(this.#policy, caller, output.seen)) continue;
        sink.send({ ...eventFor(this.#policy, caller, output.event), ...at });
      }
      return;
    }
    if (output.kind === "snapshot") {
      const { token, events, next } = output;
      const subscriber = this.#subscribers.get(token);
      if (subscriber === undefined) return;
      subscriber.live = true;
      subscriber.sink.onLive?.();
      for (const event of events) subscriber.sink.send({ ...redactFor(this.#policy, subscriber.caller, event), ...at });
      if (next !== undefined) subscriber.sink.whenIdle(() => this.#wantPage(token, next));
      return;
    }
    const pending = this.#pending.get(output.token);
    this.#pending.delete(output.token);
    switch (output.kind) {
      case "operatorReply":
        return pending?.resolve({ ...output.response, ...at });
      case "operatorRefusal":
        return pending?.reject(new MesarchError(codes[output.code], output.message));
      case "handOver":
        pending?.resolve({ ...at, stale: false, answer: { $case: "done", value: { message: "handing over" } } });
        return this.#facts.stepDown(pending?.traceparent);
    }
  }

  /** A snapshot comes through the machine like the news, so it is fenced and true at its revision (3.1, I3). */
  #wantPage(token: Token, from: SnapshotCursor | "end" | undefined): void {
    const subscriber = this.#subscribers.get(token);
    if (subscriber === undefined) return;
    if (this.#leadership?.submit({ kind: "snapshotWanted", token, caller: plainCaller(subscriber.caller), from }) === true) return;
    // Handing over: the next leader has the whole of it.
    this.#unsubscribe(token);
    subscriber.sink.close();
  }

  #unsubscribe(token: Token): void {
    const subscriber = this.#subscribers.get(token);
    if (subscriber !== undefined) this.#streams.release(subscriber.consumer);
    if (this.#subscribers.delete(token) && this.#subscribers.size === 0) this.#leadership?.deliver({ kind: "watched", on: false });
  }
}
