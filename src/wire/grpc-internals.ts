/**
 * The private members of grpc-js that we use where it has no option. `test/package-internals.test.ts` fails if an upgrade removes one.
 * Importing this file does not load grpc-js.
 */
import type { Server as Listener, Socket } from "node:net";
import type { Duplex } from "node:stream";
import type { ChannelCredentials, Server } from "@grpc/grpc-js";
import { isIp } from "../core/model/network/host-port.ts";

/** Secures the connections of a channel. grpc-js calls `waitForReady` before each attempt, and passes each new socket to `connect`. */
export interface Connector {
  waitForReady(): Promise<void>;
  connect(socket: Socket): Promise<unknown>;
  destroy(): void;
  /** The TLS options. */
  readonly connectionOptions?: { servername?: string | undefined; host?: string | undefined };
}

export type ConnectorArguments = Parameters<ChannelCredentials["_createSecureConnector"]>;

export function createConnector(credentials: ChannelCredentials, args: ConnectorArguments): Connector {
  return credentials._createSecureConnector(...args);
}

/** Returns the same credentials, whose connectors come from `create`. */
export function withConnector(credentials: ChannelCredentials, create: (...args: ConnectorArguments) => object): ChannelCredentials {
  return Object.create(credentials, { _createSecureConnector: { value: create } }) as ChannelCredentials;
}

/** TLS does not allow an IP address as the server name (SNI). */
export function withoutIpServername(connector: Connector): Connector {
  const { connectionOptions: options } = connector;
  if (options?.servername !== undefined && isIp(options.servername)) Object.assign(options, { host: options.servername, servername: undefined });
  return connector;
}

/** Returns the same credentials, usable with an IP address. The address is still verified against the server's certificate. */
export function acceptingIps(credentials: ChannelCredentials, onSocket?: (socket: Socket) => void): ChannelCredentials {
  const create = (...args: ConnectorArguments): object => {
    const connector = withoutIpServername(createConnector(credentials, args));
    const secure = connector.connect.bind(connector);
    connector.connect = (socket) => {
      onSocket?.(socket);
      return secure(socket);
    };
    return connector;
  };
  return withConnector(credentials, create);
}

interface FilteredChannel {
  readonly internalChannel: { readonly filterStackFactory: { readonly factories: { createFilter(): object }[] } };
}

/** Adds a filter of metadata and frames to all calls of a channel. */
export function appendFilter(channel: object, filter: object): void {
  (channel as FilteredChannel).internalChannel.filterStackFactory.factories.push({ createFilter: () => filter });
}

export function listenersOf(server: Server): Iterable<Listener> {
  const { http2Servers } = server as unknown as { readonly http2Servers?: ReadonlyMap<Listener, unknown> };
  return http2Servers?.keys() ?? [];
}

/** `call` is what the first interceptor of a server receives. */
export function incomingEncodingOf(call: object): string {
  const { incomingEncoding = "identity" } = call as { readonly incomingEncoding?: string };
  return incomingEncoding;
}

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

interface ServerCall {
  readonly stream?: { close(code: number): void; readonly session?: { readonly socket: object; close(): void } };
  /** The call that an interceptor wraps. */
  readonly nextCall?: ServerCall;
}

/** grpc-js gives no access to the HTTP/2 stream of a server's call. `stream`: what a handler gets, or `{ call }` in an interceptor. */
export function http2StreamOf(stream: object): ServerCall["stream"] {
  let { call } = stream as { readonly call?: ServerCall };
  while (call?.nextCall !== undefined) call = call.nextCall;
  return call?.stream;
}
