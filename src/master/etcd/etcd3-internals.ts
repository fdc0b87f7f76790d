/** The private members of etcd3 that we use. `test/package-internals.test.ts` fails if an upgrade removes one. */
import type { ChannelCredentials, ClientReadableStream } from "@grpc/grpc-js";
import type { Etcd3, ICallable, IRangeRequest } from "etcd3";

/** Returns the connections behind a service, for calls that we name or decode ourselves. */
export function poolOf(service: Etcd3["kv" | "maintenance"]): ICallable<unknown> {
  return (service as unknown as { readonly client: ICallable<unknown> }).client;
}

interface PoolOwner {
  readonly pool: { readonly hosts: readonly { channelCredentials: ChannelCredentials }[] };
}

/** etcd3 has no option for ready-made credentials. Call this before the client's first use. */
export function wrapCredentials(etcd: Etcd3, wrap: (credentials: ChannelCredentials) => ChannelCredentials): void {
  for (const host of (etcd as unknown as PoolOwner).pool.hosts) host.channelCredentials = wrap(host.channelCredentials);
}

interface RangeMethod {
  readonly path: string;
  readonly requestSerialize: (request: IRangeRequest) => Buffer;
}

/** `client` is the pool's connection to the KV service. */
export function rangeMethodOf(client: object): RangeMethod {
  return (client as { readonly range: RangeMethod }).range;
}

/** etcd3 returns the streams of grpc-js, but declares only a part of their methods. */
export function grpcStreamOf(stream: object): ClientReadableStream<unknown> {
  return stream as ClientReadableStream<unknown>;
}
