/** A gRPC server checks the caller, the size and the caller's share before it reads a message. */
import { once } from "node:events";
import { type ClientHttp2Stream, connect } from "node:http2";
import { type ServerDuplexStream, status } from "@grpc/grpc-js";
import test, { type ExecutionContext } from "ava";
import { openServer } from "../../../src/api/grpc/listen.ts";
import { STRANGER } from "../../../src/core/model/access/caller.ts";
import { limits } from "../../../src/core/model/bounds/limits.ts";
import type { ServerSecurity } from "../../../src/core/interfaces/server-security.ts";
import { OperatorServiceService } from "../../../src/wire/gen/mesarch/v1/operator.ts";
import { SchedulerServiceService } from "../../../src/wire/gen/mesarch/v1/scheduler.ts";
import { Arrivals } from "../../support/arrivals.ts";

const { call } = OperatorServiceService;
const session = { ...SchedulerServiceService.session, requestDeserialize: (bytes: Buffer) => ({ length: bytes.length }) };
const security: ServerSecurity = { callerOf: ({ authorization }) => (authorization ? { kind: "framework", principal: authorization } : STRANGER) };

async function serve(t: ExecutionContext) {
  const received = new Arrivals<number>();
  const receive = (stream: ServerDuplexStream<Buffer, unknown>): void =>
    void stream.on("error", () => {}).on("data", ({ length }) => received.push(length));
  const server = await openServer("127.0.0.1:0", security, (grpc) => grpc.addService({ call, session }, { call: () => t.fail(), session: receive }));
  const client = connect(`http://127.0.0.1:${server.port}`, { maxSessionMemory: 1_000 }).on("error", () => {});
  t.teardown(() => (client.destroy(), server.close()));
  const send = (path: string, authorization: string, length: number, body: Buffer = Buffer.alloc(0)): ClientHttp2Stream => {
    const stream = client.request({ ":method": "POST", ":path": path, "content-type": "application/grpc", ...(authorization && { authorization }) });
    const header = Buffer.alloc(5);
    header.writeUInt32BE(length, 1);
    stream.on("error", () => {}).write(Buffer.concat([header, body]));
    return stream;
  };
  return { received, send };
}

const codeOf = async (stream: ClientHttp2Stream): Promise<number> => Number((await once(stream, "response"))[0]["grpc-status"]);

test("13.12 a request without credentials, a large one and a malformed one each get their own status", async (t) => {
  const { send } = await serve(t);
  t.is(await codeOf(send(call.path, "", 100)), status.UNAUTHENTICATED);
  t.is(await codeOf(send(call.path, "ads", 1024 * 1024)), status.RESOURCE_EXHAUSTED);
  t.is(await codeOf(send(call.path, "ads", 3, Buffer.alloc(3, 0xff))), status.INVALID_ARGUMENT);
});

test("13.17 a message past its caller's share waits and is not lost, while other callers are read", async (t) => {
  const { received, send } = await serve(t);
  const [held] = [1, 2].map(() => send(session.path, "greedy", limits.messageBytes));
  send(session.path, "modest", 1, Buffer.alloc(1));
  t.is(await received.next(), 1);
  send(session.path, "greedy", 45_000_000, Buffer.alloc(45_000_000));
  send(session.path, "modest", 50_000_000, Buffer.alloc(50_000_000));
  t.is(await received.next(), 50_000_000);
  held!.destroy();
  t.is(await received.next(), 45_000_000);
});

test("13.17 messages arrive in order however they are split, and calls that are cut off return their memory", async (t) => {
  const { received, send } = await serve(t);
  const lengths = Array.from({ length: 300 }, (_, index) => (index % 3 === 0 ? 0 : (index * 7_919) % 70_000));
  const frames = Buffer.concat(
    lengths.map((length) => {
      const frame = Buffer.alloc(5 + length);
      frame.writeUInt32BE(length, 1);
      return frame;
    }),
  );
  const stream = send(session.path, "ads", 0);
  t.is(await received.next(), 0);
  for (let [at, step] = [0, 0]; at < frames.length; step += 1) {
    const end = at + (step % 4 === 0 ? (step * 104_729) % 90_000 : step % 4);
    await new Promise((written) => stream.write(frames.subarray(at, end), written));
    at = end;
  }
  stream.end();
  for (const length of lengths) t.is(await received.next(), length);
  // Two of these fill the share, and the others wait for it.
  const cutOff = Array.from({ length: 20 }, () => send(session.path, "ads", limits.messageBytes, Buffer.alloc(1_000)));
  send(session.path, "web", 1, Buffer.alloc(1));
  t.is(await received.next(), 1);
  for (const each of cutOff) each.destroy();
  send(session.path, "ads", limits.messageBytes);
  send(session.path, "ads", 50_000_000, Buffer.alloc(50_000_000));
  t.is(await received.next(), 50_000_000);
});
