/** What keeps a scheduler subscribed: one stream after the other, over the calls and events that outlive each. */
import { onAbort, withDeadline } from "../../util/async/abort.ts";
import type { Clock } from "../../util/async/clock.ts";
import { compareEpochs, epochText, NO_EPOCH } from "../../util/base/epoch.ts";
import { MesarchError } from "../../util/base/errors.ts";
import { unchangeableUser } from "../../core/model/access/unchangeable-user.ts";
import { encoded } from "../../wire/encoded.ts";
import type { BatchMark } from "../../wire/gen/mesarch/v1/registry.ts";
import { NumberedCall, type Reply } from "../../wire/gen/mesarch/v1/scheduler.ts";
import type { Instance, InstanceStatus, StoreCall, StoreResult, TermId } from "../../wire/gen/mesarch/v1/store.ts";
import type { OperationStatus, TaskStatus } from "../../wire/gen/mesos/v1/mesos.ts";
import {
  type Call,
  Call_Subscribe_UserChoice as UserChoice,
  Call_Type,
  Event_Type,
  type Event,
} from "../../wire/gen/mesos/v1/scheduler/scheduler.ts";
import { optionsOf } from "../arguments.ts";
import { Backlog } from "./backlog.ts";
import { beyondBounds } from "./call-bounds.ts";
import { CallSender } from "./call-sender.ts";
import { acknowledgeCall, acknowledgeOperationCall, emptyRequestCall, subscribeCall, type SchedulerCall, updateFrameworkCall } from "./calls.ts";
import { FrameworkRemovedError, subscriptionError } from "../errors.ts";
import { completeMessage } from "../messages.ts";
import { EventQueue } from "./event-queue.ts";
import { isConnectionNews, isKeptBeyondBound, schedulerEvent, type SchedulerEvent } from "./events.ts";
import { type FrameworkChanges, frameworkInfo, type FrameworkOptions } from "./framework.ts";
import { type InstanceOptions, sendHeartbeats, storeRefusal } from "./instance.ts";
import { launchedBy, LaunchingTasks } from "./launching.ts";
import { LeaderTracker, type Leader } from "../discovery/leader.ts";
import { constraintsMessage } from "./offer-constraints.ts";
import { connectBackoff } from "../transport/connect-backoff.ts";
import { PendingCalls, type CallOptions } from "./pending-calls.ts";
import { Subscription } from "./subscription.ts";
import { type CallTrace, traceCall, type TraceHeaders, UpdateTraces } from "../tracing.ts";
import type { Ending, Outside } from "../transport/transport.ts";
import { startTimeout } from "../../util/async/timeout.ts";
import { AttemptTimeouts } from "../../util/async/attempt-timeouts.ts";

export interface ConnectionOptions extends Outside {
  readonly masters: string | readonly string[];
  readonly framework: FrameworkOptions;
  readonly autoAcknowledge: boolean;
  readonly watchHosts?: boolean | undefined;
  readonly watchAgents?: boolean | undefined;
  readonly timeoutMs: number;
  readonly maxQueuedEvents: number;
  readonly maxPendingCalls: number;
  readonly maxPendingBytes: number;
  readonly clock: Clock;
  readonly onNoLeader?: ((said: string) => void) | undefined;
  readonly mastersFile?: string | undefined;
  readonly trace?: TraceHeaders | undefined;
  /** Present: the connection waits as a standby until a master gives it a term, and ends with that term. */
  readonly instance?: InstanceOptions | undefined;
}

const CALL = "mesos.v1.scheduler.Call";
const CLOSED = "the session is closed";
/** A leader that does not answer SUBSCRIBE this long is asked again. */
const SUBSCRIBE_TIMEOUT_MS = 10_000;
/** The limit doubles up to this, because each attempt over HTTP needs a new connection. */
const MAX_SUBSCRIBE_TIMEOUT_MS = 40_000;
/** After a stream that lived for less the next one is waited for longer. */
const SHORT_LIFE_MS = 1_000;
/** A reader that fell behind and takes no event this long does not read. */
const READER_PAUSE_MS = 1_000;
/** What is kept beyond the bound may be as many again; from three times as many on nothing is launched. */
const MOST_KEPT = 2;
const MOST_UNREAD = 3;
/** Calls that masters tell, too; the rest comes all the time. */
const TRACED: ReadonlySet<SchedulerCall["kind"]> = new Set(["ACCEPT", "KILL", "SHUTDOWN", "RECONCILE", "TEARDOWN", "UPDATE_FRAMEWORK"]);

export class SchedulerConnection {
  /** An instance gets it from the master, before its first subscription. */
  frameworkId: string;
  readonly events: EventQueue<SchedulerEvent>;
  /** Resolves when the session is over and everything is released. */
  readonly done: Promise<void>;
  readonly #options: ConnectionOptions;
  /** As the master has it. */
  #framework: FrameworkOptions;
  /** Of calls that are not answered yet, oldest first. */
  readonly #changes = new Set<FrameworkChanges>();
  readonly #tracker: LeaderTracker;
  readonly #pending: PendingCalls;
  readonly #calls: CallSender;
  readonly #launching = new LaunchingTasks();
  readonly #updates = new UpdateTraces();
  readonly #over = new AbortController();
  readonly #first = Promise.withResolvers<void>();
  readonly #suppressed = new Set<string>();
  /** Agents of the offers that were handed out and not used yet, by offer id. */
  readonly #offers = new Map<string, string>();
  #lastNumber = 0;
  /** Names the newest batch of the registry that anything told here rests on: one that lacks it was set back. */
  #told: BatchMark | undefined;
  #subscribedAt = 0;
  /** Only while it is subscribed. */
  #subscription: Subscription | undefined;
  /** The stream on which the latest `InstanceStatus` arrived. */
  #instanceStream: Subscription | undefined;
  #leader: Leader | undefined;
  #lastLeader: Leader | undefined;
  /** Why the last master that was asked to subscribe it does not talk to it, if so. */
  #refusal: MesarchError | undefined;
  /** Only after more events waited than may. */
  #behind: Backlog | undefined;
  /** Events that the reader took. */
  #taken = 0;
  /** A master has accepted the credentials, so a later refusal of them is retried. */
  #wasAdmitted: boolean;
  #term: TermId | undefined;
  /** The latest reply to each pending call to the store, by the call's number. */
  readonly #storeReplies = new Map<number, Reply | undefined>();

  constructor(options: ConnectionOptions) {
    this.#options = options;
    this.frameworkId = frameworkInfo(options.framework).id?.value ?? "";
    this.#framework = { ...options.framework, id: this.frameworkId };
    // What is not valid is told at once.
    this.#presence(this.#framework);
    this.#tracker = new LeaderTracker(options, options);
    this.#wasAdmitted = options.instance?.wasAdmitted ?? false;
    for (const address of options.instance?.knownMasters ?? []) this.#tracker.learn(address);
    this.#pending = new PendingCalls({
      clock: options.clock,
      maxCalls: options.maxPendingCalls,
      maxBytes: options.maxPendingBytes,
      timeoutMs: options.timeoutMs,
      onTimeout: (kind, ms) => this.#timedOut(kind, ms),
      onSettled: (call) => {
        this.#launching.remove(call.launches);
        this.#calls.settled(call);
      },
    });
    this.#calls = new CallSender(this.#pending, options);
    this.events = new EventQueue<SchedulerEvent>({
      capacity: options.maxQueuedEvents,
      onTake: (event) => this.#handOut(event),
      onDone: (event) => {
        // A lost acknowledgement costs one repeated update, so nobody is told.
        if (options.autoAcknowledge && event.type === "update") this.acknowledge(event.status, {}).catch(() => {});
        if (options.autoAcknowledge && event.type === "operationUpdate") this.acknowledgeOperation(event.status, {}).catch(() => {});
      },
      onEmpty: () => this.#behind?.end(),
    });
    this.#first.promise.catch(() => {});
    this.done = this.#run()
      .catch((error: unknown) => this.end(error))
      .finally(() => this.#tracker[Symbol.dispose]());
  }

  /** Whom it is subscribed with. */
  get leader(): Leader | undefined {
    return this.#leader;
  }

  /** Whether a leader has accepted this instance, as the active one or as a standby, on a stream that is still open. */
  get isInstanceConnected(): boolean {
    return this.#instanceStream?.isOpen === true;
  }

  /** The addresses of all masters that it knows. */
  get masters(): readonly string[] {
    return this.#tracker.addresses;
  }

  /** Fires when the session is over. */
  get signal(): AbortSignal {
    return this.#over.signal;
  }

  /** Like `subscribed`, without a timeout. */
  get firstSubscription(): Promise<void> {
    return this.#first.promise;
  }

  /** Resolves with the first subscription. */
  async subscribed(timeoutMs: number, signal?: AbortSignal): Promise<void> {
    using deadline = withDeadline(signal, timeoutMs, this.#options.clock);
    onAbort(deadline.signal, () => this.#first.reject(signal?.aborted ? signal.reason : this.#tracker.noLeader(timeoutMs)));
    await this.#first.promise;
  }

  call(call: SchedulerCall, options: CallOptions): Promise<void> {
    if (this.#over.signal.aborted) return Promise.reject(this.#over.signal.reason);
    const number = ++this.#lastNumber;
    const { kind, repeatable } = call;
    optionsOf(options);
    const body = completeMessage<Call>(CALL, call.body, "");
    const killed = body.kill?.taskId?.value;
    const launches = launchedBy(body);
    const trace = TRACED.has(kind) ? this.#trace(kind, launches.length === 1 ? launches[0] : killed, options) : undefined;
    const headers = trace?.headers ?? options;
    const bytes = this.#encode(number, { ...call, body }, headers);
    const refusal = beyondBounds(kind, bytes) ?? (launches.length > 0 ? this.#unread(kind) : undefined);
    if (refusal !== undefined) {
      trace?.fail(refusal);
      return Promise.reject(refusal);
    }
    this.#updates.launched(launches, headers);
    const independent = call.independent ?? (killed !== undefined && !this.#launching.has(killed));
    const claimIds = body.request?.claims && new Set(body.request.claims.claims.flatMap(({ ids }) => ids));
    return this.#pending.add({ number, kind, bytes, repeatable, independent, claimIds, launches, trace }, options, (pending) => {
      for (const { value } of (body.accept ?? body.decline)?.offerIds ?? []) this.#offers.delete(value ?? "");
      this.#launching.add(launches);
      this.#calls.add(pending);
    });
  }

  /** Waits for the answer indefinitely. A write whose outcome is unknown ends the session, because its caller could not go on. */
  async callStore(store: StoreCall): Promise<StoreResult> {
    this.#over.signal.throwIfAborted();
    const number = ++this.#lastNumber;
    const bytes = encoded(NumberedCall, { number, traceparent: "", store });
    const call = { number, kind: "a call to the store", bytes, repeatable: true, independent: true, launches: [], trace: undefined };
    this.#storeReplies.set(number, undefined);
    try {
      await this.#pending.add(call, { timeoutMs: Infinity }, (pending) => this.#calls.add(pending));
      return this.#storeReplies.get(number)!.store!;
    } catch (error) {
      const reply = this.#storeReplies.get(number);
      if (store.call?.$case === "write" && error instanceof MesarchError && error.code === "internal") this.end(error);
      throw (reply && storeRefusal(reply)) ?? error;
    } finally {
      this.#storeReplies.delete(number);
    }
  }

  /** Each launch may be refused by an event, which is kept however many wait: so who reads none of them launches no more. */
  #unread(kind: string): MesarchError | undefined {
    if (this.events.size < MOST_UNREAD * this.#options.maxQueuedEvents) return undefined;
    return new MesarchError("exhausted", `${kind} was not sent: ${this.events.size} events wait to be read`, {
      remedy: "Read the events of the session before you launch more, or raise maxQueuedEvents.",
    });
  }

  #trace(kind: string, taskId: string | undefined, options: CallOptions): CallTrace {
    const attributes = { "mesos.framework.id": this.frameworkId, ...(taskId !== undefined && { "mesos.task.id": taskId }) };
    return traceCall(`mesos.v1.scheduler.Call/${kind}`, attributes, options, this.#options.trace);
  }

  acknowledge(status: TaskStatus, options: CallOptions): Promise<void> {
    if (status.uuid === undefined || status.uuid.length === 0) return Promise.resolve();
    this.#updates.acknowledged(status);
    return this.call(acknowledgeCall(status.agentId?.value ?? "", status.taskId?.value ?? "", status.uuid), options);
  }

  acknowledgeOperation(status: OperationStatus, options: CallOptions): Promise<void> {
    return (status.uuid?.value?.length ?? 0) === 0 ? Promise.resolve() : this.call(acknowledgeOperationCall(status), options);
  }

  /** Resolves when the master has it so; from then on later subscriptions say so, too. */
  async update(changes: FrameworkChanges, options: CallOptions): Promise<void> {
    const framework = [...this.#changes, changes].reduce((all: FrameworkOptions, some) => ({ ...all, ...some }), this.#framework);
    const call = updateFrameworkCall(this.#presence(framework));
    this.#changes.add(changes);
    try {
      await this.call(call, options);
      this.#framework = { ...this.#framework, ...changes };
    } finally {
      this.#changes.delete(changes);
    }
  }

  #presence(framework: FrameworkOptions): Parameters<typeof subscribeCall>[0] {
    const info = frameworkInfo(framework);
    const suppressedRoles = [...this.#suppressed].filter((role) => info.roles.includes(role));
    const presence = { frameworkInfo: info, suppressedRoles, offerConstraints: constraintsMessage(framework.offerConstraints) };
    return completeMessage(`${CALL}.UpdateFramework`, presence, "");
  }

  agentOfOffer(offerId: string): string | undefined {
    return this.#offers.get(offerId);
  }

  /** SUBSCRIBE replaces the set in the master, so it is kept here. No roles means all. */
  setSuppressed(roles: readonly string[], on: boolean): void {
    for (const role of roles.length === 0 ? frameworkInfo(this.#framework).roles : roles) {
      if (on) this.#suppressed.add(role);
      else this.#suppressed.delete(role);
    }
  }

  /** Resolves when no call waits, or after `ms`. */
  async settled(ms: number): Promise<void> {
    if (ms <= 0) return;
    using deadline = withDeadline(this.#over.signal, ms, this.#options.clock);
    await this.#pending.idle(deadline.signal);
  }

  /** Ends the session at the program's request. The leader is notified, so that it does not suspect an outage (10.5). */
  close(reason?: unknown): void {
    if (this.#over.signal.aborted) return;
    this.#subscription?.close(CLOSED, this.#encode(++this.#lastNumber, emptyRequestCall(), {}, { closing: true }), this.#options.clock);
    this.end(reason);
  }

  /** Ends the session, and the events with `error` if given. The first end counts. */
  end(error?: unknown): void {
    if (this.#over.signal.aborted) return;
    const reason = error ?? new MesarchError("cancelled", CLOSED);
    this.#over.abort(reason);
    this.#first.reject(reason);
    this.#pending.failAll(reason);
    this.#behind?.end();
    this.events.end(error);
  }

  async #run(): Promise<void> {
    const { signal } = this.#over;
    const { random } = this.#options;
    let pauses = connectBackoff(random);
    const timeouts = new AttemptTimeouts(SUBSCRIBE_TIMEOUT_MS, MAX_SUBSCRIBE_TIMEOUT_MS, this.#options.clock);
    try {
      for (;;) {
        // Whoever was let in once waits to be let in again.
        const leader = await this.#tracker.next(NO_EPOCH, signal, this.#wasAdmitted);
        if (await this.#serve(leader, timeouts)) pauses = connectBackoff(random);
        await this.#untilRead();
        await this.#tracker.pause(pauses.next().value, leader.epoch, signal);
      }
    } catch (error) {
      if (!signal.aborted) throw error;
    }
  }

  /** Nobody subscribes for a reader that does not read, unless it waits for the answer to a call. */
  async #untilRead(): Promise<void> {
    const behind = this.#behind;
    while (behind?.isOver === false && this.#pending.size === 0 && !this.#over.signal.aborted) await this.#pause(behind.over);
    this.#behind = undefined;
  }

  /** For a while, or until the promise resolves. */
  async #pause(promise: Promise<unknown>): Promise<void> {
    using pause = withDeadline(this.#over.signal, READER_PAUSE_MS, this.#options.clock);
    await Promise.race([promise, new Promise<void>((resolve) => onAbort(pause.signal, resolve))]);
  }

  /** Subscribes with one leader and stays until that ends. True if it was of use: subscribed for a while, or until a reader caught up. */
  async #serve(leader: Leader, timeouts: AttemptTimeouts): Promise<boolean> {
    const { clock, transport } = this.#options;
    const call = subscribeCall(this.#presence(this.#framework), this.#options.watchHosts, this.#options.watchAgents, this.#userChoice());
    const bytes = this.#encode(++this.#lastNumber, call, {}, { epoch: leader.epoch, told: this.#told, instance: this.#instance() });
    const tooLarge = beyondBounds(call.kind, bytes);
    if (tooLarge !== undefined) throw tooLarge;
    let isStandby = false;
    const subscription = new Subscription(transport, leader.address, bytes, {
      onEvent: (event) => this.#onEvent(event, leader, subscription),
      onReply: (reply) => {
        // Its calls have been told why, or are about to be.
        if (this.#over.signal.aborted) return;
        this.#told = reply.mark ?? this.#told;
        if (this.#storeReplies.has(reply.number)) this.#storeReplies.set(reply.number, reply);
        this.#calls.answered(reply);
      },
      onInstanceStatus: (status) => {
        isStandby = status.term === undefined;
        this.#instanceStream = subscription;
        this.#onInstanceStatus(status);
      },
      onNotLeading: (address) => {
        this.#tracker.learn(address);
        subscription.cancel(`${leader.address} does not lead`);
      },
    });
    const attempt = timeouts.begin(epochText(leader.epoch));
    const cancelTimeout = startTimeout(
      attempt.timeoutMs,
      () => {
        if (this.#subscription === subscription || isStandby) return;
        attempt.end({ timedOut: subscription.isConnected });
        subscription.cancel(`no answer to SUBSCRIBE for ${attempt.timeoutMs} ms`);
      },
      clock,
    );
    const stopWatching = this.#tracker.onLeader((next) => {
      const newer = compareEpochs(next.epoch, leader.epoch) > 0;
      const unanswered = this.#subscription !== subscription;
      // Whoever leads anew answers the SUBSCRIBE that is on its way to it, or has answered it before it was heard to lead: it
      // ended what it served before. Left and sent again SUBSCRIBE could arrive last, and the session be taken over by
      // itself (10.1); or be left right after it was taken, which ends a framework whose failover timeout is 0 (10.5).
      if (next.name === leader.name && subscription.isConnected) {
        leader = { ...next, address: leader.address };
        if (!unanswered) this.#servedBy(leader);
      }
      // The same leader may become known by an address that can be reached from here.
      else if (newer || (unanswered && next.address !== leader.address)) subscription.cancel(`${next.name} leads now`);
    });
    const stopListening = onAbort(this.#over.signal, () => subscription.cancel(CLOSED));
    const ending = await subscription.ended;
    stopListening();
    stopWatching();
    cancelTimeout();
    this.#refusal = ending.refusal;
    if (this.#refusal !== undefined && !this.#wasAdmitted) throw this.#refusal;
    if (this.#subscription !== subscription) return isStandby;
    this.#lost(leader, ending);
    return this.#behind?.isOver === true || clock.now() - this.#subscribedAt >= SHORT_LIFE_MS;
  }

  /** A program that has been admitted is not refused later. Nor is one with the empty user, which leaves the choice to each task. */
  #userChoice(): UserChoice {
    const { user } = this.#options.framework;
    if (user === undefined) return UserChoice.DEFAULT;
    return user === "" || this.#wasAdmitted ? UserChoice.PREFERRED : UserChoice.REQUIRED;
  }

  /** An update of the framework must repeat the stored user. */
  #adoptUser(stored: string): void {
    const wanted = this.#options.framework.user;
    if (wanted) process.emitWarning(unchangeableUser(this.frameworkId, stored, wanted), { type: "MesarchWarning", code: "MESARCH_USER_UNCHANGED" });
    this.#framework = { ...this.#framework, user: stored };
  }

  #instance(): Instance | undefined {
    if (this.#options.instance === undefined) return undefined;
    const { id, address, host, takeoverAfterMs } = this.#options.instance;
    return { id, address, host, takeoverAfterMs, term: this.#term };
  }

  #onInstanceStatus(status: InstanceStatus): void {
    this.#wasAdmitted = true;
    this.#term = status.term;
    this.frameworkId = status.frameworkId;
    this.#framework = { ...this.#framework, id: status.frameworkId };
    this.#options.instance?.onStatus(status);
  }

  #onEvent(event: Event, leader: Leader, subscription: Subscription): void {
    if (event.type === Event_Type.SUBSCRIBED) return this.#subscribedWith(leader, subscription, event);
    if (event.type === Event_Type.ERROR) return this.#refused(event.error?.message ?? "");
    const shown = schedulerEvent(event);
    if (shown?.type === "update") this.#updates.received(shown.status);
    if (shown === undefined || (this.#behind === undefined && this.events.push(shown))) return;
    if (this.#behind === undefined) void this.#fallBehind(subscription);
    if (!isKeptBeyondBound(shown)) return;
    // A launch that was refused counts as done once it is answered, so this is kept however many wait (see `#unread`).
    const isOfLaunch = shown.type === "update" && this.#launching.has(shown.status.taskId?.value ?? "");
    if (isOfLaunch || this.events.size < MOST_KEPT * this.#options.maxQueuedEvents) this.events.deliver(shown);
  }

  /**
   * From now on what is said again is dropped: agents repeat updates that are not acknowledged, and offers come anew. A new
   * subscription asks for it once the reader has read the rest. Until then it may wait for the answers to its calls, so the
   * stream stays, unless nobody reads.
   */
  async #fallBehind(subscription: Subscription): Promise<void> {
    const behind = (this.#behind = new Backlog());
    const over = Promise.race([behind.over, subscription.ended]);
    let taken: number;
    do {
      taken = this.#taken;
      await this.#pause(over);
    } while (!behind.isOver && subscription.isOpen && (this.#pending.size > 0 || this.#taken > taken));
    subscription.cancel(`${this.#options.maxQueuedEvents} events waited to be read`);
  }

  #subscribedWith(leader: Leader, subscription: Subscription, { subscribed }: Event): void {
    const region = subscribed?.masterInfo?.domain?.faultDomain?.region?.name;
    const resumed = this.#lastLeader !== undefined;
    const { instance, clock } = this.#options;
    if (instance !== undefined) sendHeartbeats(subscription, instance, clock);
    if (subscribed?.user !== undefined) this.#adoptUser(subscribed.user);
    this.#wasAdmitted = true;
    this.#subscription = subscription;
    this.#servedBy(leader);
    this.events.deliver({ type: "subscribed", frameworkId: this.frameworkId, leader, resumed, ...(region !== undefined && { region }) });
    this.#subscribedAt = this.#options.clock.now();
    this.#calls.open(subscription, leader.epoch);
    this.#first.resolve();
  }

  #servedBy(leader: Leader): void {
    const from = this.#lastLeader;
    this.#leader = this.#lastLeader = leader;
    if (from !== undefined && compareEpochs(from.epoch, leader.epoch) !== 0) {
      this.events.deliver({ type: "leaderChanged", from, to: leader });
    }
  }

  #refused(message: string): void {
    const error = subscriptionError(message);
    const teardowns = this.#pending.values().filter((call) => call.kind === "TEARDOWN");
    if (!(error instanceof FrameworkRemovedError) || teardowns.length === 0) return this.end(error);
    // Its answer was lost with a leader, and this is what it did.
    for (const call of teardowns) call.settle();
    this.end();
  }

  #lost(leader: Leader, { reason, broke }: Ending): void {
    this.#subscription = undefined;
    this.#leader = undefined;
    this.#calls.close(broke ? reason : undefined);
    this.events.drop((event) => event.type === "offers" || event.type === "inverseOffers");
    // However often that happens to a reader that does not read: the last news is enough.
    if (this.events.size + this.#offers.size >= this.#options.maxQueuedEvents) this.events.drop(isConnectionNews);
    const offerIds = [...this.#offers.keys()];
    this.#offers.clear();
    if (offerIds.length > 0) this.events.deliver({ type: "rescinded", offerIds, cause: "leader" });
    this.events.deliver({ type: "disconnected", leader, reason });
  }

  #handOut(event: SchedulerEvent): void {
    this.#taken += 1;
    if (event.type === "offers") {
      for (const offer of event.offers) this.#offers.set(offer.id?.value ?? "", offer.agentId?.value ?? "");
    } else if (event.type === "rescinded") for (const id of event.offerIds) this.#offers.delete(id);
  }

  /** `extra`: the fields that accompany a SUBSCRIBE or a close. */
  #encode(
    number: number,
    { kind, body }: SchedulerCall,
    headers: TraceHeaders,
    extra: Pick<NumberedCall, "epoch" | "told" | "closing" | "instance"> = {},
  ): Uint8Array {
    const call = { ...body, frameworkId: { value: this.frameworkId }, type: Call_Type[kind] };
    const { traceparent = "", tracestate = "", baggage = "" } = headers;
    const traceBaggage = tracestate === "" && baggage === "" ? undefined : { tracestate, baggage };
    return encoded(NumberedCall, { number, call, traceparent, traceBaggage, ...extra });
  }

  #timedOut(kind: string, ms: number): MesarchError {
    if (this.#leader === undefined) return this.#refusal ?? this.#tracker.noLeader(ms);
    return new MesarchError("timed_out", `${kind}: ${this.#leader.address} did not answer within ${ms} ms`, {
      remedy: "The call may still have taken effect: reconcile before you repeat it.",
    });
  }
}
