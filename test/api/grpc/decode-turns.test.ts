/** What many send at once is decoded some at a time, over gRPC. */
import { type ClientHttp2Stream, connect } from "node:http2";
import { credentials, Server, ServerCredentials, type ServerDuplexStream, status } from "@grpc/grpc-js";
import test, { type ExecutionContext } from "ava";
import { type Clock, systemClock } from "../../../src/util/async/clock.ts";
import { decodeItems, type SizedItems } from "../../../src/api/grpc/bounded-decode.ts";
import { DecodeTurns, inTurns } from "../../../src/api/transport/decode-turns.ts";
import { bindServer } from "../../../src/api/grpc/listen.ts";
import { openMasterDoors } from "../../../src/api/grpc/master-doors.ts";
import { GrpcPeerLinks } from "../../../src/api/grpc/peer-links.ts";
import { flowControl } from "../../../src/api/grpc/read-later.ts";
import { limits } from "../../../src/core/model/bounds/limits.ts";
import { TelemetryRecorder } from "../../../src/telemetry/recorder.ts";
import { AgentBatch, AgentMessage, AgentServiceClient, AgentServiceService } from "../../../src/wire/gen/mesarch/v1/agents.ts";
import { Arrivals } from "../../support/arrivals.ts";
import { eventually } from "../../support/time/eventually.ts";
import { authenticationInterceptor } from "../../../src/api/grpc/authentication.ts";
import { ANONYMOUS } from "../../../src/core/model/access/caller.ts";

const STREAMS = 10;

/** A batch of one message, with a list of so many elements. */
function batch(session: number, elements: number): AgentBatch {
  const value = { launchIds: Array.from({ length: elements / 2 }, () => "") };
  return AgentBatch.fromPartial({ messages: [AgentMessage.fromPartial({ session, body: { $case: "forgotten", value } })] });
}

function framed(message: Uint8Array): Buffer {
  const frame = Buffer.alloc(5 + message.length);
  frame.writeUInt32BE(message.length, 1);
  frame.set(message, 5);
  return frame;
}

const write = (stream: ClientHttp2Stream, bytes: Buffer): Promise<void> => new Promise((resolve) => stream.write(bytes, () => resolve()));

test("13.8 of long messages that end on many streams at once, one is decoded before timers have their turn", async (t) => {
  const arrivals = new Arrivals<number>();
  let turn = 0;
  const open = () => ({ messages: () => arrivals.push(turn), closed: () => {} });
  const door = await openMasterDoors({
    listen: "127.0.0.1:0",
    peers: new GrpcPeerLinks(systemClock),
    log: new TelemetryRecorder().log,
    doors: () => ({ agents: { open } }) as never,
  });
  const sessions = Array.from({ length: STREAMS }, () => connect(`http://127.0.0.1:${door.port}`));
  t.teardown(() => {
    for (const session of sessions) session.destroy();
    door.close();
  });
  const headers = { ":method": "POST", ":path": AgentServiceService.session.path, "content-type": "application/grpc", te: "trailers" };
  const streams = sessions.map((session) => session.request(headers).on("error", () => {}));
  const message = framed(AgentBatch.encode(batch(1, limits.messageWords - 10)).finish());
  await Promise.all(streams.map((stream) => write(stream, message.subarray(0, -1))));
  let counting = true;
  const count = (): void => {
    turn += 1;
    if (counting) setImmediate(count);
  };
  count();
  for (const stream of streams) stream.write(message.subarray(-1));
  const turns: number[] = [];
  while (turns.length < STREAMS) turns.push(await arrivals.next());
  counting = false;
  t.is(new Set(turns).size, STREAMS, `in turns ${turns}`);
});

/** Turns of an event loop that are taken by hand. */
class Turns implements Clock {
  ms = 0;
  #next: (() => void)[] = [];
  now = (): number => this.ms;
  wall = (): number => this.ms;
  after(_: number, callback: () => void): () => void {
    this.#next.push(callback);
    return () => {};
  }
  take(): void {
    for (const callback of this.#next.splice(0)) callback();
  }
}

test("13.8 a long message is decoded a few items in a turn, and short ones do not wait for it", (t) => {
  const clock = new Turns();
  const turns = new DecodeTurns(clock);
  let steps = 0;
  const done: string[] = [];
  const add = (name: string, bytes: number, items: number): void => {
    const decode = inTurns(function* () {
      for (let i = 0; i < items; i += 1, yield) {
        clock.ms += 1;
        steps += 1;
      }
      return name;
    });
    turns.add({}, decode(Buffer.alloc(bytes)), () => done.push(name), () => t.fail());
  };
  for (let i = 0; i < STREAMS; i += 1) add(`long ${i}`, 1_000_000, 100);
  t.is(steps, 0);
  for (let turn = 0; turns.size > 0; turn += 1) {
    steps = 0;
    add(`short ${turn}`, 100, 1);
    t.is(done.at(-1), `short ${turn}`);
    clock.take();
    t.true(steps <= 12, `${steps} in a turn`);
  }
  t.deepEqual(done.filter((name) => name.startsWith("long")), Array.from({ length: STREAMS }, (_, i) => `long ${i}`));
  for (let i = 0; i < 1_000; i += 1) add("one of many", 100, 1);
  t.true(turns.size > 980, "many short ones are a long one");
});

/** A server whose turns are taken by hand, and a client of it. */
async function world(t: ExecutionContext) {
  const clock = new Turns();
  const turns = new DecodeTurns(clock);
  const server = new Server({ interceptors: [authenticationInterceptor({ callerOf: () => ANONYMOUS }, () => undefined), flowControl(turns)] });
  const heard = new Arrivals<number>();
  const session = { ...AgentServiceService.session, requestDeserialize: inTurns((input) => decodeItems(AgentMessage, input)) };
  server.addService({ session }, {
    session: (stream: ServerDuplexStream<SizedItems<AgentMessage>, unknown>) => {
      stream.on("error", () => {});
      stream.on("data", ({ items }: SizedItems<AgentMessage>) => heard.push(items[0]!.session));
    },
  });
  const { port, close } = await bindServer(server, "127.0.0.1:0", ServerCredentials.createInsecure());
  const client = new AgentServiceClient(`127.0.0.1:${port}`, credentials.createInsecure());
  t.teardown(() => {
    client.close();
    close();
  });
  return { clock, turns, heard, client };
}

const LONG = 100_000;

test("13.8 nothing overtakes a long message of its own stream, and no stream has two that wait", async (t) => {
  const { clock, turns, heard, client } = await world(t);
  const stream = client.session().on("error", () => {});
  for (const [session, elements] of [[1, 2], [2, LONG], [3, LONG], [4, 2]] as const) stream.write(batch(session, elements));
  t.is(await heard.next(), 1);
  await eventually("the long one waits", () => turns.size === 1 || undefined);
  client.session().on("error", () => {}).write(batch(10, 2));
  t.is(await heard.next(), 10, "others are heard meanwhile");
  clock.take();
  t.is(await heard.next(), 2);
  await eventually("the next long one waits", () => turns.size === 1 || undefined);
  clock.take();
  await heard.next((session) => session === 4);
  t.deepEqual(heard.all.filter((session) => session < 10), [1, 2, 3, 4]);
});

test("13.8 a stream that ends leaves nothing that waits, and one that cannot be read is told so", async (t) => {
  const { clock, turns, heard, client } = await world(t);
  const gone = client.session().on("error", () => {});
  gone.write(batch(1, LONG));
  await eventually("it waits", () => turns.size === 1 || undefined);
  gone.cancel();
  await eventually("nothing waits", () => turns.size === 0 || undefined);
  const broken = client.session();
  const ended = new Promise<{ code: number; details: string }>((resolve) => broken.once("error", resolve as never));
  broken.write(batch(2, limits.messageWords + 10));
  await eventually("it waits", () => turns.size === 1 || undefined);
  clock.take();
  const { code, details } = await ended;
  t.deepEqual([code, details], [status.RESOURCE_EXHAUSTED, `the request is too large: more than ${limits.messageWords} elements in a message`]);
  t.is(turns.size, 0);
  t.deepEqual(heard.all, []);
});
