/**
 * Subscriptions and calls of frameworks, whatever carries them: holds a SUBSCRIBE while a leader appears, hands calls to the
 * leadership, and its events and answers back. A call belongs to the subscription that it names, not to a connection.
 */
import type { Clock } from "../../util/async/clock.ts";
import { compareEpochs, type Epoch, epochText } from "../../util/base/epoch.ts";
import type { Random } from "../../util/base/random.ts";
import type { SubscriptionId, Token } from "../../core/master/step/input.ts";
import type { Output } from "../../core/master/step/output.ts";
import { type EdgeCaller, plainCaller } from "../../core/model/access/caller.ts";
import { limits } from "../../core/model/bounds/limits.ts";
import type { RateLimits } from "../../core/model/bounds/rate-limits.ts";
import { endCall, failure, type Span, type Telemetry } from "../../telemetry/telemetry.ts";
import type { BatchMark } from "../../wire/gen/mesarch/v1/registry.ts";
import type { Instance, InstanceStatus, StoreCall, StoreResult } from "../../wire/gen/mesarch/v1/store.ts";
import { TaskStatus_Reason as Reason } from "../../wire/gen/mesos/v1/mesos.ts";
import { type Call, Call_Type, type Event, Event_Type } from "../../wire/gen/mesos/v1/scheduler/scheduler.ts";
import { acceptOrigin, beginCall, type Origin } from "../call-traces.ts";
import type { LeaderHint, LeadershipAccess, Numbers } from "./leadership.ts";
import { Throttle } from "./throttle.ts";
import { type Consumer, Shares } from "../../util/base/shares.ts";
import { consumerOf } from "../../core/model/bounds/consumer.ts";
import { startTimeout } from "../../util/async/timeout.ts";

/** Where the events of a subscription go. They come once `subscribe` has returned what names it; its end may come before. */
export interface EventSink {
  event(event: Event): void;
  /** Absent where the transport cannot carry an instance. */
  instanceStatus?(status: InstanceStatus): void;
  /** This master does not lead; it ends after this. `leaderAddress`: empty when no leader is known. */
  notLeading(leaderAddress: string): void;
  /** Ends it after what was sent. The framework was removed, refused or failed over, and must not subscribe again. */
  close(): void;
  /** Ends it after what was sent, as a lost connection would, so that the scheduler subscribes again (Mesos 18). */
  abort(): void;
}

export interface Subscribe {
  readonly call: Call;
  /** The leadership that it is meant for. Absent: whichever it finds. */
  readonly epoch?: Epoch | undefined;
  /** The newest batch of which the client was told (9.6). */
  readonly told?: BatchMark | undefined;
  readonly instance?: Instance | undefined;
}

/** One that was opened; events come until it is closed, by whichever side. */
export interface OpenSubscription {
  readonly id: SubscriptionId;
  /** Its connection ended. `ours`: by our doing, so that it is not held against the framework (10.5). */
  closed(ours: boolean): void;
}

export interface SchedulerCall extends Origin {
  readonly call: Call;
  /** Undefined: its caller has none. */
  readonly subscription: SubscriptionId | undefined;
}

export type Answer =
  /** An HTTP status code. `revision`: at which all that the call wrote is durable; 0 where it wrote nothing. */
  | {
      readonly kind: "status";
      readonly code: number;
      readonly message: string;
      readonly revision: number;
      readonly epoch: Epoch | undefined;
      /** Names the newest batch, for those who keep it (9.6). */
      readonly mark: BatchMark | undefined;
      readonly store?: StoreResult;
    }
  | { readonly kind: "notLeading"; readonly leaderAddress: string }
  /** The leadership ended before it was answered: whether it took effect is not known (3.7). */
  | { readonly kind: "unknown" };

interface Subscription {
  readonly id: SubscriptionId;
  readonly sink: EventSink;
  readonly caller: EdgeCaller;
  readonly consumer: Consumer;
  /** The principal that it names itself. */
  readonly claimed: string;
  /** Present for an instance: when its latest heartbeat was passed on, and how many reads of its stream are deferred. */
  readonly liveness: { heartbeatAt: number; pauses: number } | undefined;
  /** The leadership has it. */
  subscribed: boolean;
  /** Events it was told. */
  events: number;
  /** A SUBSCRIBE that waits for a leader, and what ends the wait. */
  held: Subscribe | undefined;
  heldBytes: number;
  cancelHold: (() => void) | undefined;
  ended: boolean;
}

const HANDING_OVER = "the master is handing over; try again";
/** Heartbeats bypass the bounds on queued calls, so those that follow each other more closely are dropped. */
const HEARTBEAT_SPACING_MS = 100;
const NO_SUBSCRIPTION: SubscriptionId = "";
/** Calls that change or ask something beside ACCEPT; the rest comes too often to be told. */
const TRACED: ReadonlySet<number | undefined> = new Set([
  Call_Type.KILL,
  Call_Type.SHUTDOWN,
  Call_Type.RECONCILE,
  Call_Type.TEARDOWN,
  Call_Type.UPDATE_FRAMEWORK,
]);
const CALL_NAMES = new Map<number | undefined, string>(Object.entries(Call_Type).map(([name, type]) => [type, name]));
/** Calls that name what is no subscription of this master share one turn, whatever they name (3.17). */
const FOREIGN_SUBSCRIPTION: SubscriptionId = "foreign";

export class SchedulerSessions {
  readonly #numbers: Numbers;
  readonly #clock: Clock;
  readonly #random: Random;
  readonly #telemetry: Telemetry;
  readonly #subscriptions = new Map<SubscriptionId, Subscription>();
  readonly #unanswered = new Map<Token, (answer: Answer) => void>();
  readonly #held = new Set<Subscription>();
  readonly #heldCount = new Shares(limits.heldCalls);
  readonly #heldBytes = new Shares(limits.heldCallsBytes);
  readonly #throttle: Throttle | undefined;
  #leadership: LeadershipAccess | undefined;
  #hint: LeaderHint | undefined;

  constructor(numbers: Numbers, clock: Clock, random: Random, telemetry: Telemetry, rates?: RateLimits) {
    this.#numbers = numbers;
    this.#clock = clock;
    this.#random = random;
    this.#telemetry = telemetry;
    this.#throttle = rates && new Throttle(rates, clock);
  }

  /** Where frameworks have rates, these are theirs from now on. */
  changeRates(rates: RateLimits): void {
    this.#throttle?.change(rates);
  }

  /** `bytes`: what the call took on the wire. */
  subscribe(asked: Subscribe, caller: EdgeCaller, sink: EventSink, bytes = 0): OpenSubscription {
    const subscription: Subscription = {
      id: uuid(this.#random),
      sink,
      caller,
      consumer: consumerOf(caller),
      claimed: asked.call.subscribe?.frameworkInfo?.principal ?? "",
      liveness: asked.instance && { heartbeatAt: -Infinity, pauses: 0 },
      subscribed: false,
      events: 0,
      held: undefined,
      heldBytes: 0,
      cancelHold: undefined,
      ended: false,
    };
    this.#subscriptions.set(subscription.id, subscription);
    this.#begin(subscription, asked, bytes);
    // A client may close its stream after a rejected call, before the master does. That must not cost it its tasks (1.7).
    return { id: subscription.id, closed: (ours) => this.#forget(subscription, ours || caller.recheck?.() !== undefined) };
  }

  /** Any call but SUBSCRIBE. `answer` is called once, unless the caller is gone by then. */
  call({ call, subscription, ...given }: SchedulerCall, caller: EdgeCaller, bytes: number, answer: (answer: Answer) => void): void {
    const leadership = this.#leadership;
    if (leadership === undefined) return answer({ kind: "notLeading", leaderAddress: this.#hint?.address ?? "" });
    if (acceptItems(call) > limits.acceptItems) {
      return answer(this.refusal(400, `more than ${limits.acceptItems} tasks and operations in one ACCEPT`));
    }
    const origin = acceptOrigin(given);
    const token = this.#numbers.take();
    const traced = this.#traced(call, origin, leadership, audited(call, caller, answer));
    const receivedAt = this.#telemetry.enabled ? this.#clock.wall() : undefined;
    this.#unanswered.set(token, traced.answer);
    const refuse = (code: number, message: string): void => {
      this.#unanswered.delete(token);
      if (call.type === Call_Type.ACCEPT) endCall(this.#beginCall(call, origin, leadership), code, message);
      traced.answer(this.refusal(code, message));
    };
    const submit = (): void => {
      const { traceparent } = traced;
      const known = this.#known(subscription);
      const input = { kind: "call", subscription: known, caller: plainCaller(caller), call, token, ...origin, traceparent, receivedAt } as const;
      if (!leadership.submit(input, bytes)) refuse(503, HANDING_OVER);
    };
    if (this.#throttle === undefined) return submit();
    const tooMany = this.#throttle.submit(this.#ratedPrincipal(caller, subscription), bytes, submit);
    if (tooMany !== undefined) refuse(429, tooMany);
  }

  /** A call of an active instance to its store. Only a denial is audited, and never a key or a value (18.3). */
  callStore(request: StoreCall, subscription: SubscriptionId | undefined, caller: EdgeCaller, bytes: number, answer: (answer: Answer) => void): void {
    const leadership = this.#leadership;
    if (leadership === undefined) return answer({ kind: "notLeading", leaderAddress: this.#hint?.address ?? "" });
    const token = this.#numbers.take();
    this.#unanswered.set(token, (given) => {
      if (given.kind === "status" && given.code === 403) caller.audit?.("STORE", undefined, given.code, given.message);
      answer(given);
    });
    // Also when the rate limit refuses it: 429 would mean that the store is full.
    const retryLater = (message: string): void => this.say({ kind: "reply", token, code: 503, message }, 0);
    const submit = (): void => {
      const input = { kind: "storeCall", subscription: this.#known(subscription), caller: plainCaller(caller), request, token } as const;
      if (!leadership.submit(input, bytes)) retryLater(HANDING_OVER);
    };
    if (this.#throttle === undefined) return submit();
    const tooMany = this.#throttle.submit(this.#ratedPrincipal(caller, subscription), bytes, submit);
    if (tooMany !== undefined) retryLater(tooMany);
  }

  #ratedPrincipal(caller: EdgeCaller, subscription: SubscriptionId | undefined): string {
    return caller.principal || (this.#subscriptions.get(subscription ?? NO_SUBSCRIPTION)?.claimed ?? "");
  }

  /** The instance with this subscription is alive (18.6). */
  heartbeat(id: SubscriptionId | undefined): void {
    const liveness = this.#subscriptions.get(id ?? NO_SUBSCRIPTION)?.liveness;
    const now = this.#clock.now();
    if (liveness === undefined || now - liveness.heartbeatAt < HEARTBEAT_SPACING_MS) return;
    liveness.heartbeatAt = now;
    this.#leadership?.deliver({ kind: "instanceAlive", subscription: id!, isPaused: liveness.pauses > 0 });
  }

  /** The stream of this subscription is not read until `resumed` resolves, so its instance must not count as silent (18.6). */
  pausedUntil(id: SubscriptionId | undefined, resumed: Promise<void>): void {
    const liveness = this.#subscriptions.get(id ?? NO_SUBSCRIPTION)?.liveness;
    if (liveness === undefined) return;
    const report = (isPaused: boolean): void => this.#leadership?.deliver({ kind: "instanceAlive", subscription: id!, isPaused });
    if (++liveness.pauses === 1) report(true);
    void resumed.then(() => --liveness.pauses === 0 && report(false));
  }

  /** Ends a subscription at its framework's request (10.5). Only the principal that subscribed may do that. */
  closeExplicitly(id: SubscriptionId | undefined, caller: EdgeCaller): Answer {
    const subscription = this.#subscriptions.get(id ?? NO_SUBSCRIPTION);
    if (subscription === undefined || subscription.caller.principal !== caller.principal || subscription.caller.kind !== caller.kind) {
      return this.refusal(403, "Framework is not subscribed");
    }
    this.#forget(subscription, false, true);
    subscription.sink.close();
    return this.#status(202, "", 0);
  }

  /** Whoever decides an ACCEPT tells its span (5.7); that of any other call ends with its answer. */
  #traced(call: Call, origin: Origin, leadership: LeadershipAccess, answer: (answer: Answer) => void) {
    if (!this.#telemetry.enabled || !TRACED.has(call.type)) return { traceparent: origin.traceparent, answer };
    const span = this.#beginCall(call, origin, leadership);
    const end = (given: Answer): void => {
      if (given.kind === "status") endCall(span, given.code, given.message);
      else span.fail(failure(given.kind, "the leadership ended before it was answered"));
      answer(given);
    };
    return { traceparent: span.traceparent ?? "", answer: end };
  }

  #beginCall(call: Call, origin: Origin, { epoch }: LeadershipAccess): Span {
    const { taskId, agentId } = call.kill ?? {};
    return beginCall(this.#telemetry, `mesos.v1.scheduler.Call/${CALL_NAMES.get(call.type)}`, origin, {
      "mesos.framework.id": call.frameworkId?.value,
      "mesos.task.id": taskId?.value,
      "mesos.agent.id": agentId?.value,
      "mesarch.epoch": epochText(epoch),
    });
  }

  /** Of what is not for the leadership to decide. */
  refusal(code: number, message: string): Answer {
    return this.#status(code, message, 0);
  }

  /** To be asked after what a connection brought for these: resolves, if there is anything to wait for, when to read on (3.18). */
  room(subscriptions: Iterable<SubscriptionId>): Promise<void> | undefined {
    const named = new Set([...subscriptions].map((each) => this.#known(each)));
    const waits = [...named].flatMap((each) => this.#leadership?.room("calls", each) ?? []);
    return waits.length === 0 ? undefined : Promise.all(waits).then(() => {});
  }

  #known(subscription: SubscriptionId | undefined): SubscriptionId {
    if (subscription === undefined) return NO_SUBSCRIPTION;
    return this.#subscriptions.has(subscription) ? subscription : FOREIGN_SUBSCRIPTION;
  }

  /** This master leads now. */
  begin(leadership: LeadershipAccess): void {
    this.#leadership = leadership;
    for (const subscription of [...this.#held]) {
      const asked = subscription.held!;
      this.#release(subscription);
      this.#begin(subscription, asked, 0);
    }
  }

  /** This master leads no longer: subscriptions end, open calls are cut without a status (3.7). */
  end(): void {
    this.#leadership = undefined;
    for (const subscription of [...this.#subscriptions.values()]) if (subscription.subscribed) this.#refuse(subscription);
    this.#cutCalls();
  }

  /** Another master is known to lead; undefined while none is. */
  leaderIs(hint: LeaderHint | undefined): void {
    this.#hint = hint;
    if (hint !== undefined && this.#leadership === undefined) for (const subscription of [...this.#held]) this.#refuse(subscription);
  }

  /** Ends the subscriptions of this leadership, which goes on without them (3.5). */
  cut(): void {
    for (const subscription of [...this.#subscriptions.values()]) if (subscription.subscribed) this.#abort(subscription);
    this.#cutCalls();
  }

  say(output: Extract<Output, { kind: "event" | "closeScheduler" | "instanceStatus" | "operationAudit" | "reply" }>, revision: number): void {
    if (output.kind === "reply") {
      const answer = this.#unanswered.get(output.token);
      this.#unanswered.delete(output.token);
      return answer?.({ ...this.#status(output.code, output.message, revision), ...(output.store && { store: output.store }) });
    }
    const subscription = this.#subscriptions.get(output.subscription);
    if (subscription === undefined) return;
    if (output.kind === "operationAudit") return subscription.caller.audit?.(output.what, output.on, output.code, output.message);
    if (output.kind === "instanceStatus") return subscription.sink.instanceStatus?.(output.status);
    if (output.kind === "event") {
      const { event } = output;
      const { audit } = subscription.caller;
      if (event.type === Event_Type.SUBSCRIBED) audit?.("SUBSCRIBE", { frameworkId: event.subscribed?.frameworkId?.value }, 200);
      // Later it is the end of a subscription that was granted.
      if (event.type === Event_Type.ERROR && subscription.events === 0) audit?.("SUBSCRIBE", undefined, 403, event.error?.message);
      // The call was accepted: each of its tasks is answered for itself.
      const { status } = event.update ?? {};
      if (UNAUTHORIZED.has(status?.reason)) audit?.("LAUNCH", { taskId: status?.taskId?.value }, 403, status?.message);
      subscription.events += 1;
      subscription.sink.event(event);
    } else if (output.resubscribe === true) this.#abort(subscription);
    else this.#close(subscription);
  }

  /** How many events a subscription was told: for answers that do not come on its stream, and must not overtake them. */
  eventsOf(subscription: SubscriptionId): number {
    return this.#subscriptions.get(subscription)?.events ?? 0;
  }

  /** Frameworks that are subscribed. */
  get size(): number {
    let count = 0;
    for (const { subscribed } of this.#subscriptions.values()) if (subscribed) count += 1;
    return count;
  }

  #begin(subscription: Subscription, asked: Subscribe, bytes: number): void {
    const leadership = this.#leadership;
    if (leadership === undefined) return this.#hold(subscription, asked, bytes);
    // Meant for an earlier leadership: its sender may have left for another master since, and come back (10.1).
    if (asked.epoch !== undefined && compareEpochs(asked.epoch, leadership.epoch) < 0) return this.#abort(subscription);
    subscription.subscribed = true;
    const { id, caller } = subscription;
    const input = {
      kind: "subscribe",
      subscription: id,
      caller: plainCaller(caller),
      call: asked.call,
      told: asked.told,
      instance: asked.instance,
    } as const;
    if (!leadership.submit(input, bytes)) this.#refuse(subscription);
  }

  #hold(subscription: Subscription, asked: Subscribe, bytes: number): void {
    const { consumer } = subscription;
    if (this.#hint !== undefined || !this.#heldCount.tryAcquire(consumer)) return this.#refuse(subscription);
    this.#held.add(subscription);
    if (!this.#heldBytes.tryAcquire(consumer, Math.ceil(bytes))) return this.#refuse(subscription);
    subscription.held = asked;
    subscription.heldBytes = Math.ceil(bytes);
    subscription.cancelHold = startTimeout(limits.heldCallMs, () => this.#refuse(subscription), this.#clock);
  }

  #release(subscription: Subscription): void {
    subscription.cancelHold?.();
    subscription.cancelHold = undefined;
    subscription.held = undefined;
    this.#heldBytes.release(subscription.consumer, subscription.heldBytes);
    subscription.heldBytes = 0;
    if (this.#held.delete(subscription)) this.#heldCount.release(subscription.consumer);
  }

  /** Says where the leader is, if known, and ends it. */
  #refuse(subscription: Subscription): void {
    subscription.sink.notLeading(this.#hint?.address ?? "");
    this.#abort(subscription);
  }

  #abort(subscription: Subscription): void {
    this.#forget(subscription, true);
    subscription.sink.abort();
  }

  #close(subscription: Subscription): void {
    this.#forget(subscription, true);
    subscription.sink.close();
  }

  #forget(subscription: Subscription, ours: boolean, explicit?: true): void {
    if (subscription.ended) return;
    subscription.ended = true;
    this.#release(subscription);
    this.#subscriptions.delete(subscription.id);
    if (subscription.subscribed)
      this.#leadership?.deliver({ kind: "schedulerClosed", subscription: subscription.id, ours, ...(explicit && { explicit }) });
  }

  #cutCalls(): void {
    this.#throttle?.clear();
    const unanswered = [...this.#unanswered.values()];
    this.#unanswered.clear();
    for (const answer of unanswered) answer({ kind: "unknown" });
  }

  #status(code: number, message: string, revision: number): Extract<Answer, { kind: "status" }> {
    return { kind: "status", code, message, revision, epoch: this.#leadership?.epoch, mark: this.#leadership?.mark?.() };
  }
}

/** Calls that change something. Of an ACCEPT the operations are what is told. */
const CHANGES: ReadonlySet<number | undefined> = new Set([
  ...[Call_Type.ACCEPT, Call_Type.KILL, Call_Type.SHUTDOWN, Call_Type.TEARDOWN, Call_Type.UPDATE_FRAMEWORK],
]);

const UNAUTHORIZED: ReadonlySet<Reason | undefined> = new Set([Reason.REASON_TASK_UNAUTHORIZED, Reason.REASON_TASK_GROUP_UNAUTHORIZED]);

/** As other calls are answered then. */
const CUT_OFF = { code: 503, message: "the leader changed before the call was answered; it may have taken effect" };

function audited(call: Call, { audit }: EdgeCaller, answer: (answer: Answer) => void): typeof answer {
  if (audit === undefined) return answer;
  return (given) => {
    const isChange = CHANGES.has(call.type) && call.accept?.operations.length !== 0;
    const { code, message } = given.kind === "status" ? given : CUT_OFF;
    if (isChange || code === 403) audit(CALL_NAMES.get(call.type) ?? "", subjectOf(call), code, message);
    answer(given);
  };
}

function subjectOf({ frameworkId, accept, kill, shutdown }: Call): object {
  const tasks = (accept?.operations ?? []).flatMap(({ launch, launchGroup }) => [
    ...(launch?.taskInfos ?? []),
    ...(launchGroup?.taskGroup?.tasks ?? []),
  ]);
  return {
    frameworkId: frameworkId?.value,
    tasks: accept && tasks.map(({ taskId }) => taskId?.value),
    taskId: kill?.taskId?.value,
    executorId: shutdown?.executorId?.value,
  };
}

/** Clients of Mesos may read a stream's id as one. */
function uuid(random: Random): string {
  return random.hex(16).replace(/^(.{8})(.{4})(.{4})(.{4})/, "$1-$2-$3-$4-");
}

function acceptItems({ accept }: Call): number {
  const operations = accept?.operations ?? [];
  return operations.reduce(
    (sum, { launch, launchGroup }) => sum + (launch?.taskInfos.length ?? 0) + (launchGroup?.taskGroup?.tasks.length ?? 0),
    operations.length,
  );
}
