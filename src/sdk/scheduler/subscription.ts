/** One scheduler stream to one leader, from SUBSCRIBE to whatever ends it. */
import type { Clock } from "../../util/async/clock.ts";
import type { Reply, SchedulerItem } from "../../wire/gen/mesarch/v1/scheduler.ts";
import type { InstanceStatus } from "../../wire/gen/mesarch/v1/store.ts";
import type { Event } from "../../wire/gen/mesos/v1/scheduler/scheduler.ts";
import type { Ending, SchedulerStream, Transport } from "../transport/transport.ts";
import { startTimeout } from "../../util/async/timeout.ts";

/** How long a master has to receive the notice of a close. Without the notice, it sees a stream that broke. */
export const CLOSE_TIMEOUT_MS = 1_000;

export interface SubscriptionHandlers {
  readonly onEvent: (event: Event) => void;
  readonly onReply: (reply: Reply) => void;
  readonly onInstanceStatus: (status: InstanceStatus) => void;
  /** The master does not lead; the address is empty when it knows no leader. The stream ends by itself. */
  readonly onNotLeading: (leaderAddress: string) => void;
}

export class Subscription {
  /** Resolves, never rejects, once the stream has ended. Nothing is handed out after that. */
  readonly ended: Promise<Ending>;
  readonly #stream: SchedulerStream;
  readonly #end: (ending: Ending) => void;
  #open = true;
  #isClosing = false;

  /** Opens the stream to the master at `address` and sends `subscribe`, an encoded NumberedCall. */
  constructor(transport: Transport, address: string, subscribe: Uint8Array, handlers: SubscriptionHandlers) {
    const { promise, resolve } = Promise.withResolvers<Ending>();
    this.ended = promise;
    this.#end = resolve;
    this.#stream = transport.subscribe(address, subscribe, {
      onItem: (item) => this.#open && take(item, handlers),
      onEnd: (ending) => {
        this.#open = false;
        if (!this.#isClosing) resolve(ending);
      },
    });
  }

  get isOpen(): boolean {
    return this.#open;
  }

  /** SUBSCRIBE is on its way, for good. */
  get isConnected(): boolean {
    return this.#stream.isConnected;
  }

  /** Queues an encoded NumberedCall; what is urgent before what is not. */
  send(call: Uint8Array, urgent?: boolean): void {
    if (this.#open) this.#stream.send(call, urgent);
  }

  /** Ends the stream from our side. */
  cancel(reason: string): void {
    if (this.#isClosing) return;
    this.#end({ reason, broke: false });
    this.#stream.cancel();
    this.#open = false;
  }

  /** Like `cancel`, but the master first gets `notice`, an encoded NumberedCall with `closing` (10.5). */
  close(reason: string, notice: Uint8Array, clock: Clock): void {
    if (!this.#open || this.#stream.close === undefined) return this.cancel(reason);
    this.#open = false;
    this.#isClosing = true;
    const cancelTimeout = startTimeout(
      CLOSE_TIMEOUT_MS,
      () => {
        this.#stream.cancel();
        this.#end({ reason, broke: false });
      },
      clock,
    );
    void this.#stream.close(notice).then(() => {
      cancelTimeout();
      this.#end({ reason, broke: false });
    });
  }
}

function take({ item }: SchedulerItem, handlers: SubscriptionHandlers): void {
  if (item?.$case === "event") handlers.onEvent(item.value);
  else if (item?.$case === "reply") handlers.onReply(item.value);
  else if (item?.$case === "instanceStatus") handlers.onInstanceStatus(item.value);
  else if (item?.$case === "notLeading") handlers.onNotLeading(item.value.leaderAddress);
}
