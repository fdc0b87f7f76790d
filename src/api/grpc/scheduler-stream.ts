/**
 * A stream of the scheduler service: calls with numbers of the client's, their replies, and the events of the subscription
 * that it may have. It knows no gRPC itself, so that the same protocol also runs over simulated connections.
 */
import { limits } from "../../core/model/bounds/limits.ts";
import type { Answer, EventSink, OpenSubscription, SchedulerSessions } from "../master/scheduler-sessions.ts";
import type { EdgeCaller } from "../../core/model/access/caller.ts";
import type { BatchMark } from "../../wire/gen/mesarch/v1/registry.ts";
import type { NumberedCall, SchedulerItem } from "../../wire/gen/mesarch/v1/scheduler.ts";
import { Call_Type, Event_Type } from "../../wire/gen/mesos/v1/scheduler/scheduler.ts";

/** The sending half. */
export interface ItemSink {
  send(item: SchedulerItem): void;
  /** Ends the stream after what was sent. */
  close(): void;
}

/** A call, or the answer to one that could not be read. */
export type ReceivedCall = NumberedCall | { readonly number: number; readonly code: number; readonly message: string };

export class SchedulerStream {
  readonly #schedulers: SchedulerSessions;
  readonly #sink: ItemSink;
  readonly #caller: EdgeCaller;
  readonly #events: EventSink = {
    event: (event) => {
      const names = event.type === Event_Type.SUBSCRIBED ? { subscription: this.#subscription?.id } : {};
      this.#send({ item: { $case: "event", value: event }, ...names });
    },
    instanceStatus: (status) => this.#send({ item: { $case: "instanceStatus", value: status } }),
    notLeading: (leaderAddress) => this.#send({ item: { $case: "notLeading", value: { leaderAddress } } }),
    close: () => this.#close(),
    // A gRPC client subscribes again after any end of the stream that no ERROR event precedes.
    abort: () => this.#close(),
  };
  #subscription: OpenSubscription | undefined;
  /** What the last reply could name (9.6). */
  #mark: BatchMark | undefined;
  #ended = false;

  constructor(schedulers: SchedulerSessions, sink: ItemSink, caller: EdgeCaller) {
    this.#schedulers = schedulers;
    this.#sink = sink;
    this.#caller = caller;
  }

  /**
   * `bytes`: what they took on the wire together. `retain` keeps their memory accounted for while a call waits for the leader.
   * Resolves, if there is anything to wait for, when to read on (3.18).
   */
  calls(calls: readonly ReceivedCall[], bytes = 0, retain?: () => () => void): Promise<void> | undefined {
    const named = new Set<string>();
    for (const call of calls) {
      if (this.#ended) return undefined;
      if ("code" in call) {
        this.#answer(call.number, this.#schedulers.refusal(call.code, call.message));
        continue;
      }
      const subscription = this.#receive(call, bytes / calls.length, retain);
      if (subscription !== undefined) named.add(subscription);
    }
    const room = this.#ended ? undefined : this.#schedulers.room(named);
    if (room !== undefined) this.#schedulers.pausedUntil(this.#subscription?.id, room);
    return room;
  }

  /** The connection ended. `ours`: by our doing (10.5). */
  closed(ours: boolean): void {
    this.#ended = true;
    this.#subscription?.closed(ours);
  }

  /** Returns the subscription that it was for. */
  #receive(
    { number, call, traceparent, traceBaggage, epoch, told, closing, instance, store, heartbeat, ...named }: NumberedCall,
    bytes: number,
    retain?: () => () => void,
  ): string | undefined {
    const own = this.#subscription?.id;
    if ((named.subscription?.length ?? 0) > limits.hashedLength)
      this.#answer(number, this.#schedulers.refusal(400, "the id of the subscription is too long"));
    else if (closing === true) this.#answer(number, this.#schedulers.closeExplicitly(named.subscription ?? own, this.#caller));
    else if (heartbeat === true) this.#schedulers.heartbeat(own);
    else if (call === undefined && store === undefined) this.#answer(number, this.#schedulers.refusal(400, "the message carries no call"));
    else if (call?.type !== Call_Type.SUBSCRIBE) {
      const subscription = named.subscription ?? own;
      const release = retain?.();
      const answered = (answer: Answer): void => {
        release?.();
        this.#answer(number, answer);
      };
      if (call === undefined) this.#schedulers.callStore(store!, subscription, this.#caller, bytes, answered);
      else this.#schedulers.call({ call, subscription, traceparent, traceBaggage }, this.#caller, bytes, answered);
      return subscription;
    } else if (own !== undefined) this.#answer(number, this.#schedulers.refusal(400, "this stream has subscribed already"));
    else {
      const opened = this.#schedulers.subscribe({ call, epoch, told, instance }, this.#caller, this.#events, bytes);
      // Nobody may lead here: then it is over by now.
      if (this.#ended) opened.closed(true);
      this.#subscription = opened;
      return opened.id;
    }
    return own;
  }

  #answer(number: number, answer: Answer): void {
    if (answer.kind === "status") {
      const { code, message, revision, epoch, mark, store } = answer;
      const news = mark === this.#mark ? undefined : mark;
      this.#mark = mark;
      return this.#send({ item: { $case: "reply", value: { number, code, message, epoch, revision, mark: news, ...(store && { store }) } } });
    }
    if (answer.kind === "notLeading") this.#events.notLeading(answer.leaderAddress);
    this.#close();
  }

  #close(): void {
    if (this.#ended) return;
    this.closed(true);
    this.#sink.close();
  }

  #send(item: SchedulerItem): void {
    if (!this.#ended) this.#sink.send(item);
  }
}
