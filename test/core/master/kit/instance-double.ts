/** One instance of a framework with a store, as the master sees it. It subscribes again only when the test says so. */
import type { Caller } from "../../../../src/core/model/access/caller.ts";
import type { Instance, InstanceStatus, StoreCall, StoreChange, StoreResult } from "../../../../src/wire/gen/mesarch/v1/store.ts";
import type { FrameworkInfo } from "../../../../src/wire/gen/mesos/v1/mesos.ts";
import { Call_Type } from "../../../../src/wire/gen/mesos/v1/scheduler/scheduler.ts";
import { FrameworkDouble } from "./framework-double.ts";
import type { Scenario } from "./scenario.ts";

export const TAKEOVER_MS = 4_000;

export interface InstanceOptions {
  readonly info?: Partial<FrameworkInfo>;
  readonly caller?: Caller;
  readonly instance?: Partial<Instance>;
}

export interface StoreReply {
  readonly code: number;
  readonly message: string;
  readonly store?: StoreResult;
}

export class InstanceDouble extends FrameworkDouble {
  /** The response to the latest SUBSCRIBE, if any. */
  status: InstanceStatus | undefined;
  caller: Caller;
  sequence = 0;
  readonly #scenario: Scenario;
  #instance: Instance;

  /** Subscribes immediately. It proposes the framework id `f-<id>`, and its address is `<id>:80`. */
  constructor(scenario: Scenario, id: string, { info, caller = { principal: "" }, instance }: InstanceOptions = {}) {
    const defaults = { id: { value: `f-${id}` }, user: "nobody", name: "web", failoverTimeout: 3600, capabilities: [], roles: [], offerFilters: {} };
    super(scenario, { ...defaults, ...info });
    this.#scenario = scenario;
    this.caller = caller;
    this.#instance = { id, address: `${id}:80`, takeoverAfterMs: TAKEOVER_MS, ...instance };
    this.subscribe();
  }

  /** "active 2", "standby of a:80", the message of an ERROR event, or "disconnected". */
  get role(): string {
    const error = this.events.at(-1)?.error?.message;
    if (!this.open || this.status === undefined) return error ?? "disconnected";
    return this.status.term === undefined ? `standby of ${this.status.activeAddress}` : `active ${this.status.term.number}`;
  }

  override subscribe(): void {
    const { info, caller } = this;
    this.session = this.#scenario.newSession(this);
    this.offers.clear();
    const call = { type: Call_Type.SUBSCRIBE, frameworkId: info.id, subscribe: { frameworkInfo: info, suppressedRoles: [] } };
    const outputs = this.#scenario.step({ kind: "subscribe", subscription: String(this.session), caller, call, instance: this.#instance });
    // The scenario also reports the end of an older stream to this double.
    this.open = !outputs.some((output) => output.kind === "closeScheduler" && output.subscription === String(this.session));
    this.status = outputs.find((output) => output.kind === "instanceStatus")?.status;
    this.#instance = { ...this.#instance, term: this.status?.term ?? this.#instance.term };
    this.#scenario.settle();
  }

  /** As if the response to the latest SUBSCRIBE had been lost. */
  forgetTerm(): void {
    this.#instance = { ...this.#instance, term: undefined };
  }

  heartbeat(isPaused = false): void {
    this.#scenario.step({ kind: "instanceAlive", subscription: String(this.session), isPaused });
  }

  store(call: StoreCall["call"]): StoreReply {
    const input = { subscription: String(this.session), caller: this.caller, request: { call }, token: this.#scenario.token() };
    return this.#scenario.step({ kind: "storeCall", ...input }).find((output) => output.kind === "reply")!;
  }

  write(changes: readonly StoreChange[], sequence = ++this.sequence): StoreReply {
    return this.store({ $case: "write", value: { sequence, changes: [...changes] } });
  }

  /** Returns the value as text. */
  get(key: string): string | undefined {
    const [entry] = this.store({ $case: "get", value: { key } }).store!.entries;
    return entry && Buffer.from(entry.value).toString();
  }
}

export function put(key: string, value: string | Uint8Array = "v", more: Partial<StoreChange> = {}): StoreChange {
  return { key, value: typeof value === "string" ? new TextEncoder().encode(value) : value, secret: false, ...more };
}

export function remove(key: string): StoreChange {
  return { key, secret: false };
}
