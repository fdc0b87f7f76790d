/**
 * A framework's session with the cluster. It follows the leader by itself: across a failover it subscribes again, repeats
 * what had no answer, and reports what became of the offers.
 */
import { onAbort } from "../../util/async/abort.ts";
import { systemClock, type Clock } from "../../util/async/clock.ts";
import { systemRandom } from "../../util/async/system-random.ts";
import { MesarchError } from "../../util/base/errors.ts";
import type { InverseOffer, Offer, Offer_Operation, OperationStatus, TaskInfo, TaskStatus } from "../../wire/gen/mesos/v1/mesos.ts";
import type { ChannelCredentials } from "@grpc/grpc-js";
import { StoredIdentity } from "../../security/stored-identity.ts";
import { defaultPorts, hostOf, hostPort } from "../../core/model/network/host-port.ts";
import { idOf, invalidArgument, listOf, numberOf, objectOf, optionsOf, stringOf, stringsOf } from "../arguments.ts";
import type { DeepPartial } from "../messages.ts";
import type { TaskGroup } from "../tasks/executors.ts";
import * as calls from "./calls.ts";
import { SchedulerConnection } from "./connection.ts";
import type { SchedulerEvent } from "./events.ts";
import type { FrameworkChanges, FrameworkOptions } from "./framework.ts";
import { HttpTransport } from "../transport/http-transport.ts";
import type { InstanceOptions } from "./instance.ts";
import type { Leader } from "../discovery/leader.ts";
import { grpcTransport } from "../transport/own-credentials.ts";
import { parseHttpMasters } from "../discovery/masters.ts";
import type { CallOptions } from "./pending-calls.ts";
import type { TraceHeaders } from "../tracing.ts";
import type { Outside } from "../transport/transport.ts";
import { type FeedbackOptions, type NewVolumeOptions, planDestroyVolume, planNewVolume, planOnVolume, type VolumeUse } from "../resources/volume-plans.ts";
import type { LaunchPlan } from "../tracker/types.ts";
import { principalOf } from "./principal.ts";
import { onReservations } from "./reserved-launches.ts";
import { type Claim, claimCall } from "./claims.ts";
import * as keys from "../option-keys.ts";
import { checkOptions, pickOptions } from "../unknown-options.ts";

/** Tasks in one RECONCILE: those of a large framework go in several. */
const RECONCILED_AT_ONCE = 25_000;

export interface SchedulerOptions {
  /**
   * Comma list or array of `host:port`; the port is 6050 unless named. With `http://` or `https://` before each, the HTTP API of Mesos is
   * used instead of gRPC, so that masters of Apache Mesos will do, too; the port is then 5050 unless named.
   */
  readonly masters: string | readonly string[];
  readonly framework: FrameworkOptions;
  /** Ends the session like `close` when it fires. */
  readonly signal?: AbortSignal | undefined;
  /**
   * Acknowledge each update, of a task or an operation, when the loop over `events` asks for the next event, so that one whose handling failed comes
   * again. Leaving the loop, by an error or by `break`, acknowledges nothing: before a `break` call `acknowledge`, or the
   * update comes once more. Default false: always call it.
   */
  readonly autoAcknowledge?: boolean;
  /** Asks for `hosts` events, which report a silent host within seconds. Older masters and Apache Mesos send none. Default false. */
  readonly watchHosts?: boolean | undefined;
  /** Asks for `agents` events, which also list the agents that have nothing to offer. Older masters and Apache Mesos send none. Default false. */
  readonly watchAgents?: boolean | undefined;
  /** Longest wait for the first subscription, in milliseconds. Default 30,000. */
  readonly connectTimeoutMs?: number;
  /** Longest wait for the answer to a call unless it says otherwise, in milliseconds. Default 30,000. */
  readonly timeoutMs?: number;
  /**
   * Events that may wait for the loop; beyond it those that come again are dropped, and asked for anew once it has read the rest. Default
   * 50,000.
   */
  readonly maxQueuedEvents?: number;
  /** Calls that may wait for their answers. Default 20,000. */
  readonly maxPendingCalls?: number;
  /** Their bytes. Default 64 MiB. */
  readonly maxPendingBytes?: number;
  /**
   * File of who this framework is, as `mesarch login` makes it, renewed by the masters in time; with `https://` at their port
   * 6050. Default: nobody in particular, over plain TCP.
   */
  readonly identity?: string | undefined;
  /** Header of each request over HTTP: `Basic …` or `Bearer …`. */
  readonly authorization?: string | undefined;
  /** Of gRPC, in place of an identity. */
  readonly credentials?: ChannelCredentials | undefined;
  /** A file of its own, where masters that are learned of are kept for the next start. Default: none. Its directory has to exist. */
  readonly mastersFile?: string | undefined;
  /** Called when no leader was found for a second, with what each master says, and again when that changes. */
  readonly onNoLeader?: ((said: string) => void) | undefined;
  /** What calls belong to that neither say so nor are made in an active span: that of a program's environment, for example. */
  readonly trace?: TraceHeaders | undefined;
  /** For tests. */
  readonly clock?: Clock;
}

/**
 * Subscribes a framework. Resolves when a leader has accepted it.
 *
 *     await using session = await connectScheduler({ masters: "127.0.0.1:6050", framework: { name: "hello" } });
 *     for await (const event of session.events) {
 *       if (event.type === "offers") await session.launch(event.offers[0], [commandTask({ command: "date" })]);
 *     }
 *
 * Rejects with `MesarchError` "no_leader" after `connectTimeoutMs`, "unauthenticated" when no master knows who asks, "invalid" when
 * masters take HTTPS only, "refused" when the master does not want this framework (`FrameworkRemovedError` when its id was torn
 * down), or with the signal's reason.
 */
export async function connectScheduler(options: SchedulerOptions): Promise<SchedulerSession> {
  checkOptions("connectScheduler", options, keys.SCHEDULER);
  optionsOf(options).signal?.throwIfAborted();
  const { authorization, identity, credentials } = options;
  const overHttp = parseHttpMasters(options.masters);
  if (overHttp === undefined) {
    if (authorization !== undefined) throw misplaced("the authorization option requires masters with https:// addresses");
    return openSession(options, { transport: grpcTransport(options), random: systemRandom });
  }
  const { addresses, isSecure } = overHttp;
  if (credentials !== undefined) throw misplaced(`the credentials option applies only to gRPC, but the masters' addresses begin with ${isSecure ? "https" : "http"}://`);
  if (identity !== undefined && !isSecure) throw misplaced("the identity option requires TLS, but the masters' addresses begin with http://");
  // Certificates are given out over gRPC only.
  const renewedBy = addresses.map((address) => hostPort(hostOf(address), defaultPorts.master));
  const stored = identity === undefined ? undefined : new StoredIdentity({ path: stringOf("identity", identity), masters: () => renewedBy });
  const transport = new HttpTransport({ server: isSecure ? "master" : undefined, material: stored?.material, authorization }, stored);
  return openSession({ ...options, masters: addresses }, { transport, random: systemRandom });
}

/** What would be ignored, so that the framework is nobody without knowing. */
function misplaced(why: string): MesarchError {
  return new MesarchError("invalid", why, { remedy: "Remove the option, or change the addresses." });
}

/** @internal The same over any transport, which ends with the session. */
export async function openSession(options: SchedulerOptions, outside: Outside): Promise<SchedulerSession> {
  const connectTimeoutMs = numberOf("connectTimeoutMs", options.connectTimeoutMs ?? 30_000);
  const connection = newConnection(options, outside);
  const session = new SchedulerSession(connection, options);
  try {
    await connection.subscribed(connectTimeoutMs, options.signal);
    return session;
  } catch (error) {
    await session.close({ timeoutMs: 0 });
    throw error;
  }
}

/** @internal Applies the defaults, and begins to subscribe. */
export function newConnection(options: SchedulerOptions, outside: Outside, instance?: InstanceOptions): SchedulerConnection {
  const clock = options.clock ?? systemClock;
  const timeoutMs = numberOf("timeoutMs", options.timeoutMs ?? 30_000);
  return new SchedulerConnection({
    instance,
    masters: options.masters,
    framework: options.framework,
    autoAcknowledge: options.autoAcknowledge ?? false,
    watchHosts: options.watchHosts,
    watchAgents: options.watchAgents,
    timeoutMs,
    maxQueuedEvents: options.maxQueuedEvents ?? 50_000,
    maxPendingCalls: options.maxPendingCalls ?? 20_000,
    maxPendingBytes: options.maxPendingBytes ?? 64 * 1024 * 1024,
    clock,
    onNoLeader: options.onNoLeader,
    mastersFile: options.mastersFile,
    trace: options.trace,
    ...outside,
  });
}

type SessionOptions = Partial<Pick<SchedulerOptions, "signal" | "framework" | "identity" | "authorization">>;

/** Offers are named by themselves or by their ids. */
export type OfferLike = Offer | string;
type InverseOfferLike = Pick<InverseOffer, "id"> | string;

/**
 * Made by `connectScheduler`. Every call resolves when the master has it durably, and rejects with `MesarchError`:
 * "invalid" or "refused" for a call the master will not take, "internal" when it failed in the master (outcome unknown),
 * "timed_out" (outcome unknown), "exhausted" when too many wait, "cancelled" after `close`. A failover is not an error:
 * the call waits for the next leader. Calls take effect in the order in which they were made: one that a master cannot take
 * now holds those behind it until its time is up, but neither acknowledgements nor kills of other tasks.
 */
export class SchedulerSession implements AsyncDisposable {
  readonly #connection: SchedulerConnection;
  readonly #release: () => void;
  readonly #options: SessionOptions;

  /** @internal */
  constructor(connection: SchedulerConnection, options: SessionOptions = {}) {
    const { signal } = options;
    this.#options = options;
    this.#connection = connection;
    this.#release = onAbort(signal, () => connection.close(signal!.reason));
  }

  /** Keep it to resume after a restart of this program. */
  get frameworkId(): string {
    return this.#connection.frameworkId;
  }

  /**
   * The name that its reservations and volumes must carry on a secured cluster: `framework.principal`, or else the name in its identity
   * or its Basic authorization. A framework that authenticates in another way has to set `framework.principal`.
   */
  get principal(): string | undefined {
    return principalOf(this.#options);
  }

  /** Whom the session is subscribed with; undefined during a failover. */
  get leader(): Leader | undefined {
    return this.#connection.leader;
  }

  /**
   * What happens, in order, for one loop. Ends after `close` and `teardown`; throws `FrameworkFailedOverError` when
   * another process took the framework over, `FrameworkRemovedError` when it was removed.
   */
  get events(): AsyncIterable<SchedulerEvent> {
    return this.#connection.events;
  }

  /**
   * Launches tasks on the offers of one agent. What is left over is declined. `agentId` is filled in from the offer. If the
   * unreserved resources do not suffice, tasks that name no reservation get those of the offer, as `fits` counts them.
   *
   *     await session.launch(offer, [commandTask({ name: "web", command: "./serve", cpus: 1, mem: 256 })]);
   *
   * How each task fares is told by `update` events: also when its offer was gone (TASK_DROPPED) or it was invalid. Rejects
   * with "invalid" when one call cannot hold that many, or that large tasks (about 7,000 small ones, or 16 MiB); the offer
   * can still be used.
   */
  async launch(
    offers: OfferLike | readonly OfferLike[],
    tasks: readonly DeepPartial<TaskInfo>[],
    options: CallOptions & calls.FilterOptions = {},
  ): Promise<void> {
    checkOptions("SchedulerSession.launch", options, keys.OFFER_CALL);
    return this.#accept(offers, onReservations(offers, [calls.launchOperation(this.#placed(offers, "tasks", tasks))]), options);
  }

  /**
   * Like `launch`, for one or more task groups.
   *
   *     await session.launchGroup(offer, taskGroup({ tasks: [commandTask({ command: "./serve" }), commandTask({ command: "./ship-logs" })] }));
   */
  async launchGroup(
    offers: OfferLike | readonly OfferLike[],
    groups: DeepPartial<TaskGroup> | readonly DeepPartial<TaskGroup>[],
    options: CallOptions & calls.FilterOptions = {},
  ): Promise<void> {
    checkOptions("SchedulerSession.launchGroup", options, keys.OFFER_CALL);
    const operations = [groups].flat().map((group) => {
      const { executor, taskGroup } = objectOf("group", group);
      const tasks = this.#placed(offers, "group.taskGroup.tasks", taskGroup?.tasks);
      const owned = { frameworkId: { value: this.frameworkId }, ...objectOf("group.executor", executor) } as TaskGroup["executor"];
      return calls.launchGroupOperation({ executor: owned, taskGroup: { tasks } });
    });
    return this.#accept(offers, onReservations(offers, operations), options);
  }

  /**
   * Reserves the task's resources and a disk, creates a persistent volume on that, and launches the task, all in one call. Resolves with
   * false, and leaves the offer unused, if they do not fit.
   *
   *     await session.launchOnNewVolume(offer, commandTask({ command: "./db data" }), { id: "db-1", size: 1024, path: "data" });
   *
   * Store the offer's agent first: an offer without the volume does not show that the volume does not exist.
   */
  async launchOnNewVolume(offer: Offer, task: DeepPartial<TaskInfo>, volume: NewVolumeOptions, options: CallOptions & calls.FilterOptions = {}): Promise<boolean> {
    checkOptions("SchedulerSession.launchOnNewVolume", volume, keys.NEW_VOLUME);
    checkOptions("SchedulerSession.launchOnNewVolume", options, keys.OFFER_CALL);
    return this.#launchPlan(offer, planNewVolume(offer, task, { principal: this.principal, ...pickOptions(objectOf("volume", volume), keys.NEW_VOLUME) }), options);
  }

  /** Launches a task on existing volumes. Resolves with false, and leaves the offer unused, if it lacks one or the task does not fit. */
  async launchOnVolume(offer: Offer, task: DeepPartial<TaskInfo>, volumes: VolumeUse | readonly VolumeUse[], options: CallOptions & calls.FilterOptions = {}): Promise<boolean> {
    checkOptions("SchedulerSession.launchOnVolume", volumes, keys.VOLUME_USE);
    checkOptions("SchedulerSession.launchOnVolume", options, keys.OFFER_CALL);
    return this.#launchPlan(offer, planOnVolume(offer, task, [volumes].flat().map((use) => pickOptions(objectOf("volume", use), keys.VOLUME_USE))), options);
  }

  /** Destroys a volume and releases what was reserved with it. Resolves with false, and leaves the offer unused, if it has neither. */
  async destroyVolume(offer: Offer, id: string, options: CallOptions & calls.FilterOptions & FeedbackOptions = {}): Promise<boolean> {
    checkOptions("SchedulerSession.destroyVolume", options, keys.DESTROY_VOLUME);
    const operations = planDestroyVolume(offer, id, pickOptions(objectOf("options", options), keys.FEEDBACK));
    if (operations !== undefined) await this.#accept(offer, operations, options);
    return operations !== undefined;
  }

  async #launchPlan(offer: Offer, plan: LaunchPlan | undefined, options: CallOptions & calls.FilterOptions): Promise<boolean> {
    if (plan !== undefined) await this.#accept(offer, [...plan.operations, calls.launchOperation(this.#placed(offer, "task", [plan.task]))], options);
    return plan !== undefined;
  }

  /** Sets the offers' agent in the tasks that name none. The connection completes the messages. */
  #placed(offers: OfferLike | readonly OfferLike[], name: string, tasks: readonly DeepPartial<TaskInfo>[] | undefined): TaskInfo[] {
    const [firstId = ""] = offerIds(offers);
    const given = [offers].flat().find((offer) => typeof offer !== "string");
    const value = given?.agentId?.value ?? this.#connection.agentOfOffer(firstId);
    const agentId = value === undefined ? undefined : { value };
    return listOf(name, tasks).map((task, i) => ({ ...objectOf(`${name}[${i}]`, task), agentId: task.agentId ?? agentId }) as TaskInfo);
  }

  /** Accepts offers of one agent for operations of any kind, done in order. */
  async accept(
    offers: OfferLike | readonly OfferLike[],
    operations: readonly DeepPartial<Offer_Operation>[],
    options: CallOptions & calls.FilterOptions = {},
  ): Promise<void> {
    checkOptions("SchedulerSession.accept", options, keys.OFFER_CALL);
    return this.#accept(offers, operations, options);
  }

  #accept(offers: OfferLike | readonly OfferLike[], operations: readonly DeepPartial<Offer_Operation>[], options: CallOptions & calls.FilterOptions): Promise<void> {
    return this.#connection.call(calls.acceptCall(offerIds(offers), listOf("operations", operations) as Offer_Operation[], options), options);
  }

  async decline(offers: OfferLike | readonly OfferLike[], options: CallOptions & calls.FilterOptions = {}): Promise<void> {
    checkOptions("SchedulerSession.decline", options, keys.OFFER_CALL);
    return this.#connection.call(calls.declineCall(offerIds(offers), options), options);
  }

  /**
   * Responds that the framework will vacate these agents in time. Operators see the response, and it changes nothing else. While the
   * framework still has tasks on an agent, the inverse offer comes again after `refuseSeconds`.
   */
  async acceptInverseOffers(offers: InverseOfferLike | readonly InverseOfferLike[], options: CallOptions & calls.FilterOptions = {}): Promise<void> {
    checkOptions("SchedulerSession.acceptInverseOffers", options, keys.OFFER_CALL);
    return this.#connection.call(calls.inverseOffersCall(true, offerIds(offers), options), options);
  }

  /** Responds that the framework may be unable to vacate these agents. It does not prevent the maintenance. */
  async declineInverseOffers(offers: InverseOfferLike | readonly InverseOfferLike[], options: CallOptions & calls.FilterOptions = {}): Promise<void> {
    checkOptions("SchedulerSession.declineInverseOffers", options, keys.OFFER_CALL);
    return this.#connection.call(calls.inverseOffersCall(false, offerIds(offers), options), options);
  }

  /** Ends a task: TERM, and KILL after the grace. The order survives failovers until the task has ended. */
  async kill(taskId: string, options: CallOptions & { readonly agentId?: string; readonly graceMs?: number } = {}): Promise<void> {
    checkOptions("SchedulerSession.kill", options, keys.KILL);
    return this.#connection.call(calls.killCall(idOf("task", taskId), optionsOf(options).agentId, options.graceMs), options);
  }

  /** Confirms an update, so that it is not sent again. Does nothing for one without a uuid. */
  async acknowledge(status: TaskStatus, options: CallOptions = {}): Promise<void> {
    checkOptions("SchedulerSession.acknowledge", options, keys.CALL);
    const { uuid } = objectOf("status", status);
    if (uuid !== undefined && !(uuid instanceof Uint8Array)) throw invalidArgument("status.uuid", "a Uint8Array", uuid);
    return this.#connection.acknowledge(status, options);
  }

  /** Asks for the states of these tasks, or of all when none are named; they come as `update` events without uuid. */
  async reconcile(references: readonly calls.TaskReference[] = [], options: CallOptions = {}): Promise<void> {
    checkOptions("SchedulerSession.reconcile", options, keys.CALL);
    const tasks = listOf("tasks", references);
    for (const [i, task] of tasks.entries()) stringOf(`tasks[${i}].taskId`, task?.taskId);
    const parts = [tasks.slice(0, RECONCILED_AT_ONCE)];
    for (let at = RECONCILED_AT_ONCE; at < tasks.length; at += RECONCILED_AT_ONCE) parts.push(tasks.slice(at, at + RECONCILED_AT_ONCE));
    await Promise.all(parts.map((part) => this.#connection.call(calls.reconcileCall(part), options)));
  }

  /** Confirms the status of an `operationUpdate`, so that it is not sent again. Does nothing for one without a uuid. */
  async acknowledgeOperation(status: OperationStatus, options: CallOptions = {}): Promise<void> {
    checkOptions("SchedulerSession.acknowledgeOperation", options, keys.CALL);
    return this.#connection.acknowledgeOperation(objectOf("status", status), options);
  }

  /** Asks for the states of these operations, or of all unacknowledged ones; they come as `operationUpdate` events without uuid. */
  async reconcileOperations(references: readonly calls.OperationReference[] = [], options: CallOptions = {}): Promise<void> {
    checkOptions("SchedulerSession.reconcileOperations", options, keys.CALL);
    const operations = listOf("operations", references);
    for (const [i, operation] of operations.entries()) stringOf(`operations[${i}].operationId`, operation?.operationId);
    return this.#connection.call(calls.reconcileOperationsCall(operations), options);
  }

  /** Asks for offers again: ends filters and suppression of these roles, or of all when none are named. */
  async revive(roles: readonly string[] = [], options: CallOptions = {}): Promise<void> {
    checkOptions("SchedulerSession.revive", options, keys.CALL);
    const names = stringsOf("roles", roles);
    this.#connection.setSuppressed(names, false);
    return this.#connection.call(calls.reviveCall(names), options);
  }

  /**
   * Asks the master to make room for tasks that no offer fits, and replaces all earlier claims. Repeat it within 30 seconds, and after
   * each `subscribed` event. Leave a task out as soon as it has had its offer. A `TaskTracker` does all this by itself.
   */
  async claim(claims: readonly Claim[], options: CallOptions = {}): Promise<void> {
    checkOptions("SchedulerSession.claim", claims, keys.CLAIM);
    checkOptions("SchedulerSession.claim", options, keys.CALL);
    return this.#connection.call(claimCall(claims), options);
  }

  /** Asks for no more offers for these roles, or for all when none are named. Holds across failovers. */
  async suppress(roles: readonly string[] = [], options: CallOptions = {}): Promise<void> {
    checkOptions("SchedulerSession.suppress", options, keys.CALL);
    const names = stringsOf("roles", roles);
    this.#connection.setSuppressed(names, true);
    return this.#connection.call(calls.suppressCall(names), options);
  }

  /**
   * Changes what the framework says of itself, such as its roles or offer constraints; what is not named stays. Resolves when the
   * master has it, which then also holds across failovers. Offers in roles that were left are rescinded.
   *
   *     await session.update({ offerConstraints: { "*": [[{ of: "zone", differsFrom: "z1" }]] } });
   */
  async update(changes: FrameworkChanges, options: CallOptions = {}): Promise<void> {
    checkOptions("SchedulerSession.update", changes, keys.FRAMEWORK_CHANGES);
    checkOptions("SchedulerSession.update", options, keys.CALL);
    return this.#connection.update(objectOf("changes", changes), options);
  }

  /** Sends bytes to an executor. Best effort: it may be lost, also after this resolved, and is never repeated. */
  async message(agentId: string, executorId: string, data: Uint8Array, options: CallOptions = {}): Promise<void> {
    checkOptions("SchedulerSession.message", options, keys.CALL);
    return this.#connection.call(calls.messageCall(idOf("agent", agentId), idOf("executor", executorId), data), options);
  }

  /** Ends an executor and its tasks. */
  async shutdownExecutor(agentId: string, executorId: string, options: CallOptions = {}): Promise<void> {
    checkOptions("SchedulerSession.shutdownExecutor", options, keys.CALL);
    return this.#connection.call(calls.shutdownCall(idOf("agent", agentId), idOf("executor", executorId)), options);
  }

  /** Removes the framework for good and ends its tasks. The session is over once this resolves. */
  async teardown(options: CallOptions = {}): Promise<void> {
    checkOptions("SchedulerSession.teardown", options, keys.CALL);
    await this.#connection.call(calls.teardownCall(), options);
    this.#connection.end();
    await this.close({ timeoutMs: 0 });
  }

  /**
   * Ends the session; the tasks go on, for as long as the framework's failover timeout. Calls under way are waited for,
   * at most `timeoutMs` (default 1,000); those without an answer then reject with "cancelled". The leader is then notified,
   * which takes at most another second.
   */
  async close(options: { readonly timeoutMs?: number } = {}): Promise<void> {
    checkOptions("SchedulerSession.close", options, keys.CLOSE);
    this.#release();
    await this.#connection.settled(options?.timeoutMs ?? 1_000);
    this.#connection.close();
    await this.#connection.done;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.close();
  }
}

function offerIds(offers: InverseOfferLike | readonly InverseOfferLike[]): string[] {
  const list = (Array.isArray(offers) ? offers : [offers]) as readonly InverseOfferLike[];
  const ids = list.map((offer) => (typeof offer === "string" ? offer : (objectOf("offer", offer).id?.value ?? "")));
  if (ids.includes("")) throw new MesarchError("invalid", "an offer has no id");
  return ids;
}
