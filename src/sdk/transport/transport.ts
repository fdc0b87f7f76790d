/** How streams reach masters. What is above it knows neither gRPC nor sockets, so that it runs over simulated ones, too. */
import type { MesarchError } from "../../util/base/errors.ts";
import type { Random } from "../../util/base/random.ts";
import type { LeaderView } from "../../wire/gen/mesarch/v1/cluster.ts";
import type { SchedulerItem } from "../../wire/gen/mesarch/v1/scheduler.ts";

export interface Ending {
  readonly reason: string;
  /** Neither side wanted it. */
  readonly broke: boolean;
  /** The master does not talk to who asks. */
  readonly refusal?: MesarchError | undefined;
  /** The master has a certificate of a CA that this client does not trust. */
  readonly hasOtherCa?: boolean;
}

/** Called later than the call that opens the stream. What still comes after we ended it means nothing. */
export interface StreamHandlers<Item> {
  readonly onItem: (item: Item) => void;
  /** Once, and last. */
  readonly onEnd: (ending: Ending) => void;
}

/** The scheduler's end of its stream. */
export interface SchedulerStream {
  /** There is a connection, so SUBSCRIBE is on its way: the master may hear it even if this is cancelled now. */
  readonly isConnected: boolean;
  /** `call`: an encoded NumberedCall. One that is urgent may go before others that wait for the master to read (3.17). */
  send(call: Uint8Array, urgent?: boolean): void;
  /** Answers on the spot what was sent and must not be sent again, where its master would not know it. */
  cancel(): void;
  /**
   * Like `cancel`, but first sends `notice`, an encoded NumberedCall with `closing` (10.5). Resolves when the master has received
   * it, or the stream has ended; never rejects. Absent: the transport can only cancel.
   */
  close?(notice: Uint8Array): Promise<void>;
}

export interface Transport extends Disposable {
  /** Opens a scheduler's stream to the master at `host:port`, beginning with `subscribe`, an encoded NumberedCall. */
  subscribe(address: string, subscribe: Uint8Array, handlers: StreamHandlers<SchedulerItem>): SchedulerStream;
  /** Has the master at `host:port` tell whom it takes for the leader, now and on each change. Returns what ends that. */
  watch(address: string, handlers: StreamHandlers<LeaderView>): () => void;
}

/** What a client takes from the world around it, besides time. */
export interface Outside {
  readonly transport: Transport;
  readonly random: Random;
}
