/** 13.12: neither end of a wire takes compressed messages. */
import { createServer, type Http2Server, type IncomingHttpHeaders } from "node:http2";
import { once } from "node:events";
import type { AddressInfo } from "node:net";
import { gzipSync } from "node:zlib";
import { Client, compressionAlgorithms, credentials, status } from "@grpc/grpc-js";
import test from "ava";
import { systemClock } from "../../../src/util/async/clock.ts";
import { GrpcMasterDialer } from "../../../src/api/grpc/agent-link.ts";
import { openMasterDoors } from "../../../src/api/grpc/master-doors.ts";
import { GrpcPeerLinks } from "../../../src/api/grpc/peer-links.ts";
import { Channels } from "../../../src/sdk/transport/channels.ts";
import { TelemetryRecorder } from "../../../src/telemetry/recorder.ts";
import { OperatorRequest, OperatorServiceClient, OperatorServiceService } from "../../../src/wire/gen/mesarch/v1/operator.ts";

const MASTER = "a master answered";

test("13.12 a master takes no compressed message, and reads nothing of it", async (t) => {
  const door = await openMasterDoors({ listen: "127.0.0.1:0", peers: new GrpcPeerLinks(systemClock), log: new TelemetryRecorder().log, doors: () => undefined });
  t.teardown(door.close);
  let read = 0;
  const ask = (algorithm: compressionAlgorithms): Promise<number | undefined> => {
    const client = new Client(`127.0.0.1:${door.port}`, credentials.createInsecure(), { "grpc.default_compression_algorithm": algorithm, "grpc.use_local_subchannel_pool": 1 });
    t.teardown(() => client.close());
    const encode = (): Buffer => Buffer.from(OperatorRequest.encode({ allowStale: true, call: undefined }).finish());
    return new Promise((resolve) => client.makeUnaryRequest(OperatorServiceService.call.path, encode, () => (read += 1), {}, (error) => resolve(error?.code)));
  };
  t.is(await ask(compressionAlgorithms.gzip), status.UNIMPLEMENTED);
  t.is(await ask(compressionAlgorithms.deflate), status.UNIMPLEMENTED);
  t.is(await ask(compressionAlgorithms.identity), status.UNAVAILABLE, "it is starting, and says so");
  t.is(read, 0);
});

/** Answers every call with one message of 16 KiB that would become 16 MiB. */
async function bomber(heard: IncomingHttpHeaders[]): Promise<Http2Server> {
  const message = gzipSync(Buffer.alloc(16 * 1024 * 1024 - 1024));
  const head = Buffer.alloc(5);
  head[0] = 1;
  head.writeUInt32BE(message.length, 1);
  const server = createServer();
  server.on("stream", (stream, headers) => {
    heard.push(headers);
    stream.on("error", () => {});
    stream.respond({ ":status": 200, "content-type": "application/grpc", "grpc-encoding": "gzip" });
    stream.write(Buffer.concat([head, message]));
  });
  server.listen(0, "127.0.0.1");
  await once(server, "listening");
  return server;
}

test("13.12 nor do clients of the SDK, and agents", async (t) => {
  const heard: IncomingHttpHeaders[] = [];
  const server = await bomber(heard);
  t.teardown(() => server.close());
  const address = `127.0.0.1:${(server.address() as AddressInfo).port}`;
  using channels = new Channels();
  const error = await new Promise<{ code: number; details: string }>((resolve, reject) => {
    channels.client(OperatorServiceClient, address).call({ allowStale: true, call: undefined }, (failure) => (failure ? resolve(failure) : reject(new Error(MASTER))));
  });
  t.is(error.code, status.UNIMPLEMENTED);
  using dialer = new GrpcMasterDialer();
  const link = await dialer.dial(address, () => t.fail(MASTER), new AbortController().signal);
  t.regex(await link.closed, /compressed messages are not supported/);
  t.deepEqual([...new Set(heard.map((headers) => headers["grpc-accept-encoding"]))], ["identity"]);
});
