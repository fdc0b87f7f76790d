/**
 * What waits for the machine (13.4). Who can be asked to wait is not refused: beyond the bounds its stream is read no
 * further, and what it has still to say stays with it (3.18). Streams of frameworks and of agents have a share each.
 */
import { Mailbox, type MailboxOptions } from "../../util/async/mailbox.ts";
import type { Input, SessionId, SubscriptionId } from "../../core/master/step/input.ts";
import { Call_Type } from "../../wire/gen/mesos/v1/scheduler/scheduler.ts";
import * as turns from "./turns.ts";
import { type Consumer, Shares } from "../../util/base/shares.ts";
import { consumerOf } from "../../core/model/bounds/consumer.ts";
import { isCommand } from "../../core/views/queries.ts";

/** Whose inputs they are: an agent's stream, or a subscription. */
type Sender = SessionId | SubscriptionId;

const shares: { readonly [K in Input["kind"]]?: "calls" | "words" | "questions" } = {
  subscribe: "calls",
  call: "calls",
  storeCall: "calls",
  operator: "questions",
  mesosOrder: "questions",
  rowsWanted: "questions",
  agentReport: "words",
  agentUpdate: "words",
  agentForgot: "words",
  agentPong: "words",
  agentLeftovers: "words",
  agentPreemption: "words",
  agentNetworkClaim: "words",
  agentEpochRefused: "words",
  agentMessage: "words",
};

/** After a failover, reports arrive without a pause until all agents are confirmed. A call is served after every ten of them (3.17). */
const REPORT_WEIGHT = 100;

/** Inputs of one share. */
class Load {
  readonly #options: InboxOptions;
  #count = 0;
  #bytes = 0;
  /** What lets the connections of a sender be read on; who waits longest comes first. */
  readonly #held = new Map<Sender, (() => void)[]>();

  constructor(options: InboxOptions) {
    this.#options = options;
  }

  get full(): boolean {
    return this.#count >= this.#options.capacity || this.#bytes >= this.#options.maxBytes;
  }

  add(bytes: number): void {
    this.#count += 1;
    this.#bytes += bytes;
  }

  /** For each that is taken one stream is read on, and all once nothing is left. */
  remove(bytes: number): void {
    this.#count -= 1;
    this.#bytes -= bytes;
    if (this.#held.size === 0 || this.full) return;
    for (const sender of this.#held.keys()) {
      this.readOn(sender);
      if (this.#count > 0) return;
    }
  }

  hold(sender: Sender): Promise<void> {
    return new Promise((resolve) => {
      const others = this.#held.get(sender);
      if (others === undefined) this.#held.set(sender, [resolve]);
      else others.push(resolve);
    });
  }

  readOn(sender: Sender): void {
    const held = this.#held.get(sender);
    this.#held.delete(sender);
    for (const resolve of held ?? []) resolve();
  }

  end(): void {
    for (const sender of this.#held.keys()) this.readOn(sender);
  }
}

interface Waiting extends turns.Waiting {
  readonly input: Input;
  readonly bytes: number;
  readonly load: Load | undefined;
  /** Set for an operator's query, which holds a place in its caller's share until it is taken. */
  readonly consumer?: Consumer | undefined;
  /** Set for the continuation of an operator's query. */
  readonly isQuery?: boolean;
  readonly isHandshake?: boolean;
  readonly arrivedAt?: number | undefined;
}

export interface InboxOptions extends MailboxOptions {
  /** Bytes of one share that may wait, as they came. */
  readonly maxBytes: number;
  /** Whether new work may be taken now; to be woken when that changes. */
  readonly mayBegin: () => boolean;
  /** Whether calls would be refused: they may be taken in any case then. To be woken likewise. */
  readonly mayRefuse: () => boolean;
  readonly now: () => number;
}

export class Inbox {
  readonly #mailbox: Mailbox<Waiting>;
  readonly #turns: turns.Turns<Waiting>;
  readonly #loads: { readonly calls: Load; readonly words: Load };
  /** Calls of each framework that wait, also those that go first. */
  readonly #calls = new Map<SubscriptionId, number>();
  readonly #queries: Shares;
  readonly #now: () => number;
  /** Taken last. */
  #last: Waiting | undefined;
  #excessHandshakes = 0;
  /** The sessions whose first report has not arrived. */
  readonly #unreported = new Set<SessionId>();
  #closed = false;

  /** `capacity`: inputs of one share that may wait. */
  constructor(options: InboxOptions) {
    this.#turns = new turns.Turns(options.mayBegin, options.mayRefuse);
    this.#mailbox = new Mailbox({ ...options, capacity: Infinity }, this.#turns);
    this.#queries = new Shares(options.capacity);
    this.#now = options.now;
    this.#loads = { calls: new Load(options), words: new Load(options) };
  }

  get size(): number {
    return this.#turns.size;
  }

  /**
   * By how many the queued handshakes outnumber the other inputs that go first. The session queue keeps this small (5.3), so
   * handshakes delay those inputs little, and still get half of a busy leader's turns.
   */
  get handshakes(): number {
    return Math.max(0, this.#excessHandshakes);
  }

  /**
   * When the input that was taken last arrived, if its wait is that of any new caller (5.10). Undefined for the leader's own inputs, and
   * for those in a lane, which wait behind their sender's earlier calls.
   */
  get lastArrivedAt(): number | undefined {
    return this.#last?.arrivedAt;
  }

  /** `bytes`: what it took on the wire. False, and nothing happens, when too many queries of its caller wait, or all is over. */
  push(input: Input, bytes: number): boolean {
    const consumer = shares[input.kind] === "questions" && "caller" in input ? consumerOf(input.caller) : undefined;
    return (consumer === undefined || this.#queries.tryAcquire(consumer)) && this.deliver(input, bytes, consumer);
  }

  /** Takes it whatever waits; false only once all is over. */
  deliver(input: Input, bytes = 0, consumer?: Consumer): boolean {
    const share = shares[input.kind];
    const load = share === "questions" ? undefined : share && this.#loads[share];
    const lane = this.#laneOf(input);
    const party = lane !== undefined && "caller" in input ? consumerOf(input.caller).key : undefined;
    const isHandshake = this.#noteHandshake(input);
    const arrivedAt = share !== undefined && lane === undefined ? this.#now() : undefined;
    const waiting = { input, bytes, load, consumer, lane, party, isHandshake, arrivedAt, weight: input.kind === "agentReport" ? REPORT_WEIGHT : 1 };
    if (this.#closed) return false;
    this.#mailbox.deliver(waiting);
    this.#count(waiting, 1);
    if (input.kind === "schedulerClosed") this.#loads.calls.readOn(input.subscription);
    if (input.kind === "agentClosed") this.#loads.words.readOn(input.session);
    return true;
  }

  /**
   * To be asked after each message of a stream: undefined, or what resolves when more of it may be read. A framework of
   * which no call waits is read in any case, whatever others have sent.
   */
  room(share: "calls" | "words", sender: Sender): Promise<void> | undefined {
    const load = this.#loads[share];
    const isHeld = !this.#closed && load.full && (typeof sender === "number" || this.#calls.has(sender));
    return isHeld ? load.hold(sender) : undefined;
  }

  /**
   * A continuation keeps the position of its input, so calls of a framework take effect in their order (10.8). An operator's query
   * changes nothing, so it continues in a lane of its own, and a long search delays neither agents nor other callers.
   */
  putBack(of: Input, rest: Input): void {
    if (of.kind === "operator" && of.request.call !== undefined && !isCommand(of.request.call)) {
      const lane = `query ${of.token}`;
      return this.#mailbox.putBack({ input: rest, bytes: 0, load: undefined, lane, party: consumerOf(of.caller).key, isQuery: true });
    }
    // A query never counts as begun, so it also continues while the registry is stalled.
    if (this.#last?.input === of && this.#last.isQuery === true) return this.#mailbox.putBack({ ...this.#last, input: rest });
    const { bytes, load, lane, party } = this.#last?.input === of ? this.#last : { bytes: 0, load: undefined, lane: undefined, party: undefined };
    const waiting = { input: rest, bytes, load, lane, party, isBegun: true };
    this.#count(waiting, 1);
    this.#mailbox.putBack(waiting);
  }

  /** The next input, if one may be taken now. */
  take(): Input | undefined {
    const [taken] = this.#mailbox.take(1);
    if (taken === undefined) return undefined;
    this.#last = taken;
    if (taken.consumer !== undefined) this.#queries.release(taken.consumer);
    this.#count(taken, -1);
    return taken.input;
  }

  /** Returns whether the input opens a session or is its first report. An agent that repeats its report must not keep others out. */
  #noteHandshake(input: Input): boolean {
    if (input.kind === "agentOpened") this.#unreported.add(input.session);
    if (input.kind === "agentClosed") this.#unreported.delete(input.session);
    return input.kind === "agentOpened" || (input.kind === "agentReport" && this.#unreported.delete(input.session));
  }

  #count({ input, bytes, load, lane, isHandshake }: Waiting, change: 1 | -1): void {
    if (lane === undefined) this.#excessHandshakes += isHandshake === true ? change : -change;
    if (change === 1) load?.add(bytes);
    else load?.remove(bytes);
    const origin = input.kind === "rest" ? input.accept : input;
    if (load !== this.#loads.calls || origin === undefined || !("subscription" in origin)) return;
    const left = (this.#calls.get(origin.subscription) ?? 0) + change;
    if (left > 0) return void this.#calls.set(origin.subscription, left);
    this.#calls.delete(origin.subscription);
    load.readOn(origin.subscription);
  }

  /** As of a mailbox. */
  ready(): Promise<boolean> {
    return this.#mailbox.ready();
  }

  /** New work may be taken again. */
  wake(): void {
    this.#mailbox.wake();
  }

  close(): void {
    this.#closed = true;
    this.#mailbox.close();
    for (const load of Object.values(this.#loads)) load.end();
  }

  /** Calls wait for their framework's turn, but for those that end something and those that nobody waits for. */
  #laneOf(input: Input): SubscriptionId | undefined {
    if (input.kind === "storeCall") return input.subscription;
    if (input.kind === "call") {
      const { type } = input.call;
      return type === Call_Type.ACKNOWLEDGE || type === Call_Type.MESSAGE ? undefined : input.subscription;
    }
    // Whoever said its last word and left is still to be heard.
    return input.kind === "schedulerClosed" && this.#turns.has(input.subscription) ? input.subscription : undefined;
  }
}
