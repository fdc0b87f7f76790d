/** The transport that users have: gRPC, over one channel per master. */
import { connectivityState, status, type ServiceError } from "@grpc/grpc-js";
import { Writer } from "../../wire/protobuf/writer.ts";
import { Outbox } from "../../util/async/outbox.ts";
import type { RenewableIdentity } from "../../core/interfaces/identities.ts";
import { describeMasterError, isOtherCaError, withoutGrpcText } from "../../util/base/connection-errors.ts";
import { ClusterServiceClient, type LeaderView, type WatchRequest } from "../../wire/gen/mesarch/v1/cluster.ts";
import { SchedulerEvents, SchedulerServiceClient, SchedulerServiceService, type SchedulerItem } from "../../wire/gen/mesarch/v1/scheduler.ts";
import type { Channels } from "./channels.ts";
import { grpcRefusal } from "../errors.ts";
import { renewingWatch } from "./renewing-watch.ts";
import type { Ending, SchedulerStream, StreamHandlers, Transport } from "./transport.ts";

type Batch = readonly Uint8Array[];

const CLOSED: Ending = { reason: "the master closed the stream", broke: false };

/** How often the error of an unreachable master is refreshed. */
const REFRESH_ERROR_MS = 1_000;

const FIELD_CALLS = 10; // field 1 of SchedulerCalls, length-delimited

/** Calls are encoded once, when made; a batch only frames them. */
function serializeBatch(batch: Batch): Buffer {
  const writer = new Writer();
  for (const call of batch) writer.uint32(FIELD_CALLS).bytes(call);
  const bytes = writer.finish();
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength);
}

export class GrpcTransport implements Transport {
  readonly #channels: Channels;
  readonly #identity: RenewableIdentity | undefined;

  /** Takes the channels over: they are closed with it. */
  constructor(channels: Channels, identity?: RenewableIdentity) {
    this.#channels = channels;
    this.#identity = identity;
  }

  subscribe(address: string, subscribe: Uint8Array, { onItem, onEnd }: StreamHandlers<SchedulerItem>): SchedulerStream {
    const channel = this.#channels.to(address);
    const client = this.#channels.client(SchedulerServiceClient, address);
    const stream = client.makeBidiStreamRequest(SchedulerServiceService.session.path, serializeBatch, SchedulerEvents.decode);
    // Calls of one event loop turn leave together.
    const outbox = new Outbox<Uint8Array>({
      sink: {
        write: (batch) => stream.write(batch),
        onDrain: (callback) => stream.on("drain", callback),
      },
      sizeOf: (bytes) => bytes.length,
      // What waits here is bounded by the session's unanswered calls.
      maxBytes: Infinity,
      onSlowPeer: () => {},
    });
    const ended = Promise.withResolvers<void>();
    const end = once((ending) => {
      outbox.close();
      ended.resolve();
      onEnd(ending);
    });
    stream.on("data", ({ items }: SchedulerEvents) => items.forEach(onItem));
    stream.on("error", (error: ServiceError) => {
      end({ reason: withoutGrpcText(error.details || error.message), broke: true, refusal: grpcRefusal(error, address) });
    });
    stream.on("end", () => end(CLOSED));
    stream.write([subscribe]);
    return {
      get isConnected() {
        return channel.getConnectivityState(false) === connectivityState.READY;
      },
      send: (call, urgent) => void outbox.push(call, urgent),
      cancel: () => {
        outbox.close();
        stream.cancel();
      },
      close: async (notice) => {
        outbox.close();
        stream.end([notice]);
        await ended.promise;
        stream.cancel();
      },
    };
  }

  /** While the channel cannot connect, calls fail immediately. The stream then opens when the channel connects, or to refresh the error. */
  watch(address: string, handlers: StreamHandlers<LeaderView>): () => void {
    const channel = this.#channels.to(address);
    if (channel.getConnectivityState(false) !== connectivityState.TRANSIENT_FAILURE) return this.#openWatch(address, handlers);
    let isCancelled = false;
    let cancelStream: (() => void) | undefined;
    channel.watchConnectivityState(connectivityState.TRANSIENT_FAILURE, Date.now() + REFRESH_ERROR_MS, () => {
      if (!isCancelled) cancelStream = this.#openWatch(address, handlers);
    });
    return () => {
      isCancelled = true;
      cancelStream?.();
    };
  }

  #openWatch(address: string, handlers: StreamHandlers<LeaderView>): () => void {
    return renewingWatch((request, inner) => this.#callWatch(address, request, inner), handlers, this.#identity, address);
  }

  #callWatch(address: string, request: WatchRequest, { onItem, onEnd }: StreamHandlers<LeaderView>): () => void {
    const stream = this.#channels.client(ClusterServiceClient, address).watch(request);
    const end = once(onEnd);
    stream.on("data", onItem);
    stream.on("error", (error: ServiceError) =>
      end({ reason: describe(error), broke: true, refusal: grpcRefusal(error, address), hasOtherCa: isOtherCaError(error.details) }),
    );
    stream.on("end", () => end(CLOSED));
    return () => stream.cancel();
  }

  [Symbol.dispose](): void {
    this.#channels[Symbol.dispose]();
  }
}

/** A stream that fails may tell of it twice. */
function once(end: (ending: Ending) => void): (ending: Ending) => void {
  let ended = false;
  return (ending) => {
    if (ended) return;
    ended = true;
    end(ending);
  };
}

function describe(error: ServiceError): string {
  if (error.code !== status.UNAVAILABLE) return `answers with an error (${withoutGrpcText(error.details)})`;
  return describeMasterError(error.details) ?? `cannot be reached (${error.details})`;
}
