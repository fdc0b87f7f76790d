/** Fails when an upgrade removes a private member of a package that we use, or the package no longer acts on it. */
import { once } from "node:events";
import type { AddressInfo } from "node:net";
import { Readable } from "node:stream";
import * as grpc from "@grpc/grpc-js";
import test, { type ExecutionContext } from "ava";
import { trimGenerated } from "../scripts/build/trim-generated.ts";
import { bindServer } from "../src/api/grpc/listen.ts";
import { openEtcd } from "../src/master/etcd/endpoint.ts";
import { grpcStreamOf, poolOf } from "../src/master/etcd/etcd3-internals.ts";
import { readPage } from "../src/master/etcd/read-page.ts";
import {
  type ConnectorArguments,
  createConnector,
  http2StreamOf,
  incomingEncodingOf,
  listenersOf,
  transportCallOf,
  withConnector,
  withoutIpServername,
} from "../src/wire/grpc-internals.ts";
import { takeIdentityOnly } from "../src/wire/uncompressed.ts";

type Call = grpc.ServerUnaryCall<Buffer, Buffer>;

const METHOD = "/test/Method";
const same = (bytes: Buffer): Buffer => bytes;

/** Starts a server that answers the calls of each path with fixed bytes, and records them. */
async function serve(
  t: ExecutionContext,
  responses: Readonly<Record<string, readonly number[]>>,
  options: grpc.ServerOptions = {},
): Promise<{ server: grpc.Server; address: string; calls: Call[] }> {
  const server = new grpc.Server(options);
  const calls: Call[] = [];
  for (const [path, bytes] of Object.entries(responses)) {
    const handle: grpc.handleUnaryCall<Buffer, Buffer> = (call, respond) => {
      calls.push(call);
      respond(null, Buffer.from(bytes));
    };
    server.register(path, handle, same, same, "unary");
  }
  const bound = await bindServer(server, "127.0.0.1:0", grpc.ServerCredentials.createInsecure());
  t.teardown(() => bound.close());
  return { server, address: `127.0.0.1:${bound.port}`, calls };
}

function callAndClose(client: grpc.Client): Promise<void> {
  return new Promise<void>((resolve, reject) => {
    client.makeUnaryRequest(METHOD, same, same, Buffer.from("sent"), (error) => (error === null ? resolve() : reject(error)));
  }).finally(() => client.close());
}

const DIRECT: grpc.ChannelOptions = { "grpc.enable_http_proxy": 0, "grpc.use_local_subchannel_pool": 1 };

test("grpc-js: a channel uses our connector", async (t) => {
  const { address, calls } = await serve(t, { [METHOD]: [] });
  const plain = grpc.credentials.createInsecure();
  const used: (string | symbol)[] = [];
  const credentials = withConnector(plain, (...args) => {
    t.is(args[0].path, address);
    return new Proxy(createConnector(plain, args), {
      get(connector, key): unknown {
        used.push(key);
        return Reflect.get(connector, key);
      },
    });
  });
  await callAndClose(new grpc.Client(address, credentials, DIRECT));
  t.deepEqual(
    used.filter((key) => key === "waitForReady" || key === "connect"),
    ["waitForReady", "connect"],
  );
  t.is(calls.length, 1);
});

test("grpc-js: a TLS connector exposes its server name", (t) => {
  const args: ConnectorArguments = [{ scheme: "dns", path: "127.0.0.1:1" }, {}];
  const connector = withoutIpServername(createConnector(grpc.credentials.createSsl(Buffer.alloc(0)), args));
  t.like(connector.connectionOptions, { host: "127.0.0.1", servername: undefined });
  connector.destroy();
});

test("grpc-js: a server exposes its listener, and a channel's filter sets the headers that arrive there", async (t) => {
  const { server, address } = await serve(t, { [METHOD]: [] });
  const listeners = [...listenersOf(server)];
  t.deepEqual(
    listeners.map((listener) => `127.0.0.1:${(listener.address() as AddressInfo).port}`),
    [address],
  );
  const arrived = once(listeners[0]!, "stream");
  await callAndClose(takeIdentityOnly(new grpc.Client(address, grpc.credentials.createInsecure(), DIRECT)));
  t.like((await arrived)[1], { "grpc-accept-encoding": "identity" });
});

test("grpc-js: a server's call exposes its encoding and its stream, and uses our decoder and deserializer", async (t) => {
  let encoding: string | undefined;
  let stream: unknown;
  let frames = 0;
  const first: grpc.ServerInterceptor = (_method, call) => {
    encoding = incomingEncodingOf(call);
    return new grpc.ServerInterceptingCall(call);
  };
  const second: grpc.ServerInterceptor = (_method, call) => {
    const transport = transportCallOf(call);
    const { decoder } = transport;
    stream = transport.stream;
    transport.handler = { ...transport.handler, deserialize: (bytes) => Buffer.from(`${bytes.toString()} and replaced`) };
    transport.decoder = {
      write(data) {
        const complete = decoder.write(data);
        frames += complete.length;
        return complete;
      },
    };
    return new grpc.ServerInterceptingCall(call);
  };
  const { address, calls } = await serve(t, { [METHOD]: [] }, { interceptors: [first, second] });
  const options = { ...DIRECT, "grpc.default_compression_algorithm": grpc.compressionAlgorithms.gzip };
  await callAndClose(new grpc.Client(address, grpc.credentials.createInsecure(), options));
  t.deepEqual([encoding, frames, calls[0]!.request.toString()], ["gzip", 1, "sent and replaced"]);
  t.true(stream instanceof Readable);
  t.true(http2StreamOf(calls[0]!) === stream);
});

test("etcd3: the pool takes our calls and our credentials, and its streams are those of grpc-js", async (t) => {
  const { address, calls } = await serve(t, {
    "/etcdserverpb.KV/Range": [0x20, 7], // count: 7
    "/etcdserverpb.Maintenance/HashKV": [0x10, 9], // hash: 9
    "/etcdserverpb.Maintenance/Snapshot": [0x10, 5], // remaining_bytes: 5
    "/etcdserverpb.Watch/Watch": [0x18, 1], // created: true
  });
  let sockets = 0;
  const etcd = openEtcd(address, undefined, () => void (sockets += 1));
  t.teardown(() => etcd.close());
  t.like(await readPage(etcd, { key: Buffer.from("wanted") }, {}), { count: 7 });
  t.true(calls[0]!.request.includes("wanted"));
  t.is(sockets, 1);
  t.like(await poolOf(etcd.maintenance).exec("Maintenance", "HashKV", { revision: 0 }), { hash: 9 });
  const snapshot = grpcStreamOf(await etcd.maintenance.snapshot());
  t.like(await snapshot.toArray(), [{ remaining_bytes: "5" }]);
  snapshot.cancel();
  const watch = await etcd.watchClient.watch();
  watch.write({});
  watch.end();
  t.like(await grpcStreamOf(watch).toArray(), [{ created: true }]);
});

test("ts-proto: generation fails if its private helpers appear in a form that we do not rewrite", (t) => {
  t.is(trimGenerated("a.ts", "longToNumber(reader.int64())"), "reader.int64Number()");
  for (const changed of ["longToNumber(input.int64())", "reader.__tsProtoDecodeDepth += 1;", "message._unknownFields![tag] = [];"])
    t.throws(() => trimGenerated("a.ts", changed), { message: /adapt scripts\/build\/trim-generated\.ts/ });
});
