/** Connects one instance of a framework to the master of a `Scenario`, synchronously. The SDK translates its calls and events. */
import assert from "node:assert/strict";
import type { Call } from "../../../src/frameworks/common/machine-runner.ts";
import { makeCall, type Offer, type SchedulerEvent, type TaskStatus } from "../../../src/sdk/index.ts";
import { completeMessage } from "../../../src/sdk/messages.ts";
import { acknowledgeCall, type SchedulerCall, updateFrameworkCall } from "../../../src/sdk/scheduler/calls.ts";
import { schedulerEvent } from "../../../src/sdk/scheduler/events.ts";
import { SchedulerSession } from "../../../src/sdk/scheduler/scheduler.ts";
import { Call_Type, type Event } from "../../../src/wire/gen/mesos/v1/scheduler/scheduler.ts";
import { FrameworkDouble } from "../../core/master/kit/framework-double.ts";

const ACCEPTED = 202;
const UNAVAILABLE = 503;

export class DirectConnection extends FrameworkDouble {
  /** The events that the framework has not handled yet. */
  inbox: SchedulerEvent[] = [];
  watchesHosts = false;
  readonly #wantedRoles = new Set(["*"]);
  #suppressedRoles = new Set<string>();
  readonly #outbox: SchedulerCall[] = [];
  readonly #postponed: SchedulerCall[] = [];
  readonly #sdk = new SchedulerSession({
    call: (call: SchedulerCall) => this.#outbox.push(call),
    acknowledge: ({ agentId, taskId, uuid }: TaskStatus) => this.#outbox.push(acknowledgeCall(agentId!.value!, taskId!.value!, uuid!)),
    setSuppressed: (roles: readonly string[], isSuppressed: boolean) => {
      for (const role of roles.length === 0 ? this.info.roles : roles) this.#suppressedRoles[isSuppressed ? "add" : "delete"](role);
    },
  } as never);

  /** Undelivered events are lost. */
  override subscribe(): void {
    this.inbox = this.session === 0 ? [] : [{ type: "disconnected", leader: undefined as never, reason: "failover" }];
    const watches = { watchAgents: this.info.name === "services", ...(this.watchesHosts && { watchHosts: true }) };
    super.subscribe({ principal: this.info.principal!, ...watches, suppressedRoles: [...this.#suppressedRoles] });
  }

  override hear(event: Event): void {
    assert.equal(event.error, undefined);
    if (event.subscribed !== undefined) {
      const region = event.subscribed.masterInfo!.domain!.faultDomain!.region!.name!;
      this.inbox.push({ type: "subscribed", frameworkId: this.id, leader: undefined as never, resumed: true, region });
    }
    const translated = schedulerEvent(event);
    if (translated?.type === "offers") this.#addOffers(translated.offers);
    else if (translated !== undefined) this.inbox.push(translated);
  }

  send(call: Call): void {
    if (call.type === "removeRole") return void this.#wantedRoles.delete(call.role);
    if ("role" in call) this.#addRole(call.role);
    else if ("inverseOfferId" in call) void this.#sdk[call.type](call.inverseOfferId, { refuseSeconds: call.refuseSeconds });
    else if (call.type === "message") void this.#sdk.message(call.agentId, call.executorId, call.data);
    // `makeCall` would first await the replies to earlier launches, which have already arrived here.
    else if (call.type === "reconcile") void this.#sdk.reconcile(call.tasks);
    else void makeCall(this.#sdk, call);
    assert(this.#outbox.length > 0, `the SDK has not sent the call "${call.type}" synchronously`);
    for (const each of this.#outbox.splice(0)) this.#transmit(each);
  }

  /** Repeats the calls that the master could not handle yet, as after a restore. */
  retry(): void {
    for (const call of this.#postponed.splice(0)) this.#transmit(call);
  }

  /** One event for each, as in `MachineRunner`. They are sorted, so that tests do not depend on the allocator's order of agents. */
  #addOffers(offers: readonly Offer[]): void {
    for (const offer of offers.toSorted((a, b) => (a.hostname! < b.hostname! ? -1 : 1))) this.inbox.push({ type: "offers", offers: [offer] });
  }

  #addRole(role: string): void {
    this.info = { ...this.info, roles: [...this.#wantedRoles.add(role)] };
    this.#suppressedRoles = this.#suppressedRoles.intersection(this.#wantedRoles);
    this.#outbox.push(updateFrameworkCall({ frameworkInfo: this.info, suppressedRoles: [...this.#suppressedRoles] }));
    void this.#sdk.revive([role]);
  }

  #transmit(call: SchedulerCall): void {
    const message = { ...call.body, type: Call_Type[call.kind], frameworkId: this.info.id };
    const { code, message: error } = this.call(completeMessage("mesos.v1.scheduler.Call", message, ""), { principal: this.info.principal! });
    if (code === UNAVAILABLE) this.#postponed.push(call);
    else assert(code <= ACCEPTED, `${call.kind}: ${error}`);
  }
}
