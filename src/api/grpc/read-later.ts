/**
 * Receives the messages of a call, with backpressure (3.18). A message waits for its caller's share of memory (13.17), for room
 * in the leader's inbox and for its turn to be decoded (13.8). Meanwhile its stream is not read, so the rest stays with the sender.
 */
import { type Metadata, ResponderBuilder, type ServerInterceptor, ServerInterceptingCall, ServerListenerBuilder, type StatusObject } from "@grpc/grpc-js";
import { type DecodeTurns, Undecoded } from "../transport/decode-turns.ts";
import { type MemoryLease, MemoryPool } from "../transport/memory-pool.ts";
import { MesarchError } from "../../util/base/errors.ts";
import type { Consumer } from "../../util/base/shares.ts";
import { consumerOf } from "../../core/model/bounds/consumer.ts";
import { limits } from "../../core/model/bounds/limits.ts";
import { pools } from "../../core/model/bounds/pools.ts";
import { TooManyWords } from "../../wire/counting-reader.ts";
import { callerOrUnauthenticated } from "./authentication.ts";
import { methodLimits } from "./limits.ts";
import { MessageFrames } from "./message-frames.ts";
import { toStatus } from "./status.ts";
import { transportCallOf } from "../../wire/grpc-internals.ts";

interface Call {
  readonly metadata: Metadata;
}

/** The interceptor and the handler of a call have its metadata in common. */
const rooms = new WeakMap<Metadata, Promise<void>>();
/** The memory of the message that the handler received last. */
const received = new WeakMap<Metadata, MessageMemory>();
const NEVER = (): Promise<void> => new Promise(() => {});

/** Two pools, so that messages that wait to be decoded cannot hold the memory that decoding needs. */
interface MessageMemory {
  readonly bytes: MemoryLease;
  readonly elements: MemoryLease;
}

/** `room`: resolves when to read on; undefined: now. The last message stays accounted for until then. */
export function readAfter(room: Promise<void> | undefined, call: Call): void {
  if (room === undefined) return void rooms.delete(call.metadata);
  rooms.set(call.metadata, room);
  void room.then(retainMessage(call));
}

/** Keeps the last message accounted for until the returned function is called, even if the client cancels the call. */
export function retainMessage({ metadata }: Call): () => void {
  const memory = received.get(metadata);
  const [bytes, elements] = [memory?.bytes.retain(), memory?.elements.retain()];
  return () => {
    bytes?.();
    elements?.();
  };
}

/** Returns the interceptor of one server. It must come after `authenticating`. */
export function flowControl(turns: DecodeTurns): ServerInterceptor {
  const [bytePool, elementPool] = [new MemoryPool(pools.requestMemory), new MemoryPool(pools.requestMemory)];
  return ({ path, requestStream, requestDeserialize }, call) => {
    const { maxBytes, maxWords, openTier } = methodLimits(path);
    let metadata: Metadata;
    let consumer: Consumer;
    /** The memory of the message that is being received or decoded. */
    let memory: MessageMemory | undefined;
    /** The message that waits. It is dropped when the call ends. */
    let pending: Buffer | undefined;
    let refused = false;
    const refuse = (error: unknown): void => {
      refused = true;
      call.sendStatus(toStatus(error) as StatusObject);
    };
    const reserve = (lease: MemoryLease, bytes: number): Promise<void> | undefined =>
      lease.tryGrow(bytes) ? undefined : lease.grow(bytes).catch((error: unknown) => (refuse(error), NEVER()));
    const release = (ended: MessageMemory | undefined): void => {
      ended?.bytes.release();
      ended?.elements.release();
    };
    const deliver = (message: unknown, next: (message: unknown) => void): void => {
      const delivered = memory!;
      memory = undefined;
      // The decoders of batches count their elements.
      const { size } = message as { readonly size?: number };
      if (requestStream && size !== undefined) delivered.elements.shrinkTo(size);
      const before = received.get(metadata);
      received.set(metadata, delivered);
      release(before);
      next(message);
      // A single request stays in memory until its call ends.
      if (requestStream) release(delivered);
    };
    const decode = (next: (message: unknown) => void): void => {
      const bytes = pending;
      pending = undefined;
      if (bytes === undefined) return;
      let message: unknown;
      try {
        message = requestDeserialize(bytes);
      } catch (error) {
        return refuse(unreadable(error));
      }
      if (!(message instanceof Undecoded)) return deliver(message, next);
      turns.add(call, message, (decoded) => deliver(decoded, next), (error) => refuse(unreadable(error)), consumer.key);
    };
    const reserveAndDecode = (next: (message: unknown) => void): void => {
      if (pending === undefined) return;
      // Each element takes at least one byte on the wire.
      const reserved = reserve(memory!.elements, Math.min(pending.length, maxWords) * limits.wordBytes);
      if (reserved === undefined) decode(next);
      else void reserved.then(() => decode(next));
    };
    const transport = transportCallOf(call);
    // grpc-js would answer every error of a deserializer with INTERNAL.
    transport.handler = { ...transport.handler, deserialize: (bytes) => bytes };
    transport.decoder = new MessageFrames(transport.stream, maxBytes, (bytes) => {
      memory = { bytes: bytePool.lease(consumer), elements: elementPool.lease(consumer) };
      return reserve(memory.bytes, bytes === 0 ? 0 : bytes + (requestStream ? 0 : pools.requestOverheadBytes));
    });
    const listener = new ServerListenerBuilder()
      .withOnReceiveMetadata((given, next) => {
        metadata = given;
        consumer = consumerOf(callerOrUnauthenticated({ metadata }));
        if (consumer.tier === "open" && openTier !== undefined) consumer = { key: `${openTier} ${consumer.key}`, tier: openTier, isGroup: true };
        next(given);
      })
      .withOnReceiveMessage((bytes: Buffer, next) => {
        if (memory === undefined) return; // The call has ended.
        pending = bytes;
        const room = rooms.get(metadata);
        if (room === undefined) reserveAndDecode(next);
        else void room.then(() => reserveAndDecode(next));
      })
      .withOnCancel(() => {
        turns.forget(call);
        release(memory);
        release(received.get(metadata));
        memory = pending = undefined;
      })
      .build();
    const responder = new ResponderBuilder()
      .withStart((next) => next(listener))
      // A message that the handler writes after the status would keep the stream from ending.
      .withSendMessage((message, next) => void (refused || next(message)))
      .withSendStatus((given, next) => void (refused || next(given)))
      .build();
    return new ServerInterceptingCall(call, responder);
  };
}

function unreadable(error: unknown): MesarchError {
  if (error instanceof TooManyWords) return new MesarchError("exhausted", `the request is too large: ${error.message}`, { remedy: "Split the request." });
  return new MesarchError("invalid", `the request cannot be decoded: ${(error as Error).message}`);
}
