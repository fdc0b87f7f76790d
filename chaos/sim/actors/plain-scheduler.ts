/**
 * A scheduler that knows nothing of the SDK: it asks one master after the other, goes where it is sent, and asks again on
 * the next stream what was not answered on the last. Some have a connection for events and one for calls, as over HTTP.
 */
import { MesarchError, type Offer, type TaskInfo, type TaskStatus } from "../../../src/sdk/index.ts";
import { epochText } from "../../../src/util/base/epoch.ts";
import * as calls from "../../../src/sdk/scheduler/calls.ts";
import { replyError } from "../../../src/sdk/errors.ts";
import { schedulerEvent } from "../../../src/sdk/scheduler/events.ts";
import { encoded } from "../../../src/wire/encoded.ts";
import { NumberedCall, SchedulerItem, type Reply } from "../../../src/wire/gen/mesarch/v1/scheduler.ts";
import { type ExecutorInfo, FrameworkInfo, FrameworkInfo_Capability_Type as Capability, type Offer_Operation, type OperationStatus } from "../../../src/wire/gen/mesos/v1/mesos.ts";
import {
  AttributeConstraint_Selector_PseudoattributeType as Pseudoattribute,
  Call_Type,
  Event_Type,
  type Event,
  type OfferConstraints,
} from "../../../src/wire/gen/mesos/v1/scheduler/scheduler.ts";
import type { OpenCall, Standpoint } from "../../history/recorder.ts";
import { Chance } from "../world/chance.ts";
import { doorOf } from "./masters.ts";
import type { Wire } from "../world/network.ts";
import { groupOperation, type SchedulerClient, type SchedulerLife } from "./schedulers.ts";
import { type Claim, claimCall } from "../../../src/sdk/scheduler/claims.ts";

interface Pending {
  readonly number: number;
  readonly kind: calls.SchedulerCall["kind"];
  readonly body: calls.SchedulerCall;
  readonly settle: (outcome: Standpoint | MesarchError) => void;
  /** Of a pause after which it is sent again. */
  cancelPause: () => void;
}

/** Share of those that make their calls on a connection of their own. */
const APART = 0.5;
const RECONNECT_MS = 60;
/** A master that does not answer SUBSCRIBE for this long is left. */
const SILENCE_MS = 10_000;
/** A call without an answer for this long is given up, unless it is the last one there is. */
const CALL_TIMEOUT_MS = 30_000;

export class PlainScheduler implements SchedulerClient {
  readonly #life: SchedulerLife;
  readonly #chance: Chance;
  readonly #pending = new Map<number, Pending>();
  readonly #isApart: boolean;
  #wire: Wire | undefined;
  /** For calls alone, which then name the subscription. */
  #callWire: Wire | undefined;
  #subscription: string | undefined;
  #subscribed = false;
  /** Each SUBSCRIBE replaces what was said before. */
  #suppressed: readonly string[] = [];
  #hint = "";
  #calls = 0;

  constructor(life: SchedulerLife) {
    this.#life = life;
    this.#chance = new Chance(life.seed, `scheduler/${life.framework}/${life.start}`);
    this.#isApart = new Chance(life.seed, `calls/${life.framework}/${life.start}`).happens(APART);
    void this.#live();
  }

  launch(offer: Offer, tasks: readonly TaskInfo[], executor?: ExecutorInfo): Promise<Standpoint> {
    const operation = executor === undefined ? calls.launchOperation(tasks) : groupOperation(tasks, executor);
    return this.accept(offer, [operation]);
  }

  accept(offer: Offer, operations: readonly Offer_Operation[]): Promise<Standpoint> {
    return this.#call(calls.acceptCall([offer.id?.value ?? ""], operations, { refuseSeconds: 1 }));
  }

  acknowledgeOperation(status: OperationStatus): Promise<Standpoint> {
    return this.#call(calls.acknowledgeOperationCall(status));
  }

  acceptInverseOffers(ids: readonly string[]): Promise<Standpoint> {
    return this.#call(calls.inverseOffersCall(true, ids, {}));
  }

  decline(offer: Offer, refuseSeconds: number): Promise<Standpoint> {
    return this.#call(calls.declineCall([offer.id?.value ?? ""], { refuseSeconds }));
  }

  kill(task: string, agent: string | undefined): Promise<Standpoint> {
    return this.#call(calls.killCall(task, agent, undefined));
  }

  shutdown(agent: string, executor: string): Promise<Standpoint> {
    return this.#call(calls.shutdownCall(agent, executor));
  }

  message(agent: string, executor: string, text: string): Promise<Standpoint> {
    return this.#call(calls.messageCall(agent, executor, Buffer.from(text)));
  }

  acknowledge({ agentId, taskId, uuid }: TaskStatus): Promise<Standpoint> {
    return this.#call(calls.acknowledgeCall(agentId?.value ?? "", taskId?.value ?? "", uuid ?? new Uint8Array()));
  }

  reconcile(tasks: readonly calls.TaskReference[]): Promise<Standpoint> {
    return this.#call(calls.reconcileCall(tasks));
  }

  suppress(): Promise<Standpoint> {
    this.#suppressed = [this.#life.role];
    return this.#call(calls.suppressCall([]));
  }

  claim(claims: readonly Claim[]): Promise<Standpoint> {
    return this.#call(claimCall(claims));
  }

  revive(): Promise<Standpoint> {
    this.#suppressed = [];
    return this.#call(calls.reviveCall([]));
  }

  teardown(): Promise<Standpoint> {
    return this.#call(calls.teardownCall());
  }

  async #live(): Promise<void> {
    const { process, network, masters, listener } = this.#life;
    for (let attempt = 0; process.alive && !listener.over; attempt += 1) {
      const address = this.#hint !== "" ? this.#hint : masters[attempt % masters.length]!;
      this.#hint = "";
      const wire = await network.connect(process, doorOf(address, "schedulers"));
      if (wire !== undefined) await this.#serve(wire, address);
      await new Promise<void>((resolve) => process.clock.after(this.#chance.between(0.5, 1.5) * RECONNECT_MS, resolve));
    }
  }

  /** One stream, to its end. */
  #serve(wire: Wire, address: string): Promise<void> {
    const { process, listener } = this.#life;
    return new Promise((resolve) => {
      this.#wire = wire;
      const asked = listener.asks();
      wire.onMessage = (bytes) => {
        const item = SchedulerItem.decode(bytes);
        this.#subscription = item.subscription ?? this.#subscription;
        this.#heard(item, asked);
        if (item.subscription !== undefined && this.#isApart) void this.#callApart(address, wire);
      };
      // Over another connection the answer to a launch may have come before.
      wire.onLost = (bytes) => {
        const { item } = SchedulerItem.decode(bytes);
        const lost = item?.$case === "event" ? schedulerEvent(item.value) : undefined;
        if (lost !== undefined) listener.unread(lost);
      };
      wire.onClose = (reason) => {
        asked.unknown(reason);
        this.#wire = undefined;
        this.#callWire?.close();
        this.#callWire = undefined;
        const wasSubscribed = this.#subscribed;
        this.#subscribed = false;
        if (wasSubscribed) listener.disconnected();
        resolve();
      };
      process.clock.after(SILENCE_MS, () => {
        if (this.#wire !== wire || this.#subscribed) return;
        wire.close("left");
        wire.onClose("left");
      });
      wire.send(this.#encode(0, this.#subscribeCall()));
    });
  }

  /** From now on calls go on another connection, for as long as both hold. */
  async #callApart(address: string, events: Wire): Promise<void> {
    const { process, network, mark } = this.#life;
    const wire = await network.connect(process, doorOf(address, "schedulers"));
    if (wire === undefined || this.#wire !== events) return wire?.close();
    this.#callWire = wire;
    wire.onMessage = (bytes) => {
      const { item } = SchedulerItem.decode(bytes);
      if (item?.$case !== "reply") return;
      mark("call on another connection than its subscription");
      this.#answered(item.value);
    };
    wire.onClose = () => {
      if (this.#callWire !== wire) return;
      this.#callWire = undefined;
      for (const pending of [...this.#pending.values()]) this.#send(pending);
    };
  }

  #subscribeCall(): calls.SchedulerCall {
    const { avoids } = this.#life;
    const offerConstraints = avoids === undefined ? undefined : not(avoids, this.#life.role);
    return calls.subscribeCall({ frameworkInfo: this.#info(), suppressedRoles: [...this.#suppressed], offerConstraints });
  }

  #info(): FrameworkInfo {
    const { framework, failoverTimeoutS, partitionAware, role } = this.#life;
    const capabilities = [Capability.MULTI_ROLE, Capability.SHARED_RESOURCES, ...(partitionAware ? [Capability.PARTITION_AWARE] : [])].map((type) => ({ type }));
    const labels = { labels: Object.entries(this.#life.labels).map(([key, value]) => ({ key, value })) };
    return FrameworkInfo.fromPartial({ id: { value: framework }, user: "root", name: framework, roles: [role], failoverTimeout: failoverTimeoutS, capabilities, labels });
  }

  #heard({ item }: SchedulerItem, asked: OpenCall): void {
    if (item?.$case === "notLeading") {
      this.#hint = item.value.leaderAddress;
      asked.fail("the master does not lead");
    } else if (item?.$case === "reply") this.#answered(item.value);
    else if (item?.$case === "event") this.#event(item.value, asked);
  }

  #answered({ number, code, message, epoch, revision }: Reply): void {
    const pending = this.#pending.get(number);
    if (pending === undefined) return;
    if (code === 503) return void (pending.cancelPause = this.#life.process.clock.after(this.#chance.between(50, 300), () => this.#send(pending)));
    const at = { ...(epoch !== undefined && { epoch: epochText(epoch) }), revision };
    pending.settle(code < 300 ? at : replyError(pending.kind, code, message));
  }

  #event(event: Event, asked: OpenCall): void {
    const { listener } = this.#life;
    if (event.type === Event_Type.ERROR) {
      const message = event.error?.message ?? "";
      asked.fail(message);
      return listener.refused(message);
    }
    if (event.type !== Event_Type.SUBSCRIBED) {
      const told = schedulerEvent(event);
      if (told !== undefined) listener.told(told);
      return;
    }
    this.#subscribed = true;
    asked.ok();
    for (const pending of [...this.#pending.values()]) {
      // What was not answered is asked again as it was, or with the next offer.
      if (pending.kind === "ACCEPT" && this.#chance.happens(0.5)) pending.settle(new MesarchError("cancelled", "given up with the last stream"));
      else this.#send(pending);
    }
    listener.subscribed();
  }

  #call(call: calls.SchedulerCall): Promise<Standpoint> {
    const number = (this.#calls += 1);
    const { promise, resolve, reject } = Promise.withResolvers<Standpoint>();
    const late = (): void => pending.settle(new MesarchError("timed_out", `no answer within ${CALL_TIMEOUT_MS} ms`));
    const cancelTimeout = call.kind === "TEARDOWN" ? () => {} : this.#life.process.clock.after(CALL_TIMEOUT_MS, late);
    const pending: Pending = {
      number,
      kind: call.kind,
      body: call,
      settle: (outcome) => {
        this.#pending.delete(number);
        cancelTimeout();
        if (outcome instanceof MesarchError) reject(outcome);
        else resolve(outcome);
      },
      cancelPause: () => {},
    };
    this.#pending.set(number, pending);
    this.#send(pending);
    return promise;
  }

  #send({ number, body, cancelPause }: Pending): void {
    cancelPause();
    if (!this.#subscribed || !this.#pending.has(number)) return;
    if (this.#callWire === undefined) this.#wire?.send(this.#encode(number, body));
    else this.#callWire.send(this.#encode(number, body, this.#subscription));
  }

  #encode(number: number, { kind, body }: calls.SchedulerCall, subscription?: string): Uint8Array {
    const call = { ...body, frameworkId: { value: this.#life.framework }, type: Call_Type[kind] };
    return encoded(NumberedCall, { number, call, traceparent: "", subscription });
  }
}

/** Any agent but this one. */
function not(hostname: string, role: string): OfferConstraints {
  const constraint = { selector: { pseudoattributeType: Pseudoattribute.HOSTNAME }, predicate: { textNotMatches: { regex: `(?:${hostname})+` } } };
  const groups = [{ attributeConstraints: [constraint] }];
  return { roleConstraints: { [role]: { groups } } };
}
