/** The internals of grpc-js that its options do not reach. `test/api/grpc/admission.test.ts` fails if they change. */
import type { Duplex } from "node:stream";

export interface Http2Session {
  close(): void;
  once(event: "close", listener: () => void): unknown;
}

export interface ServerHttp2Stream extends Duplex {
  readonly session: Http2Session | undefined;
  readonly state: { readonly localClose?: number };
  close(): void;
}

export interface TransportCall {
  readonly stream: ServerHttp2Stream;
  handler: { readonly deserialize: (bytes: Buffer) => unknown };
  decoder: { write(data: Buffer): Buffer[] };
}

/** Returns the call at the bottom of a chain of interceptors. */
export function transportCallOf(call: object): TransportCall {
  const { nextCall } = call as { readonly nextCall?: object };
  return nextCall === undefined ? (call as TransportCall) : transportCallOf(nextCall);
}
