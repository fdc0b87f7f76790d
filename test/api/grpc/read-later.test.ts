/** Who is asked to wait keeps what it has to say: over gRPC, at the door that masters open. */
import { credentials } from "@grpc/grpc-js";
import test from "ava";
import type { AgentSessions } from "../../../src/api/master/agent-sessions.ts";
import { systemClock } from "../../../src/util/async/clock.ts";
import { openMasterDoors } from "../../../src/api/grpc/master-doors.ts";
import { GrpcPeerLinks } from "../../../src/api/grpc/peer-links.ts";
import { TelemetryRecorder } from "../../../src/telemetry/recorder.ts";
import { AgentBatch, AgentMessage, AgentServiceClient } from "../../../src/wire/gen/mesarch/v1/agents.ts";
import { Arrivals } from "../../support/arrivals.ts";

const MESSAGES = 100;
const BYTES = 100_000;

async function openDoor(open: AgentSessions["open"]) {
  const door = await openMasterDoors({
    listen: "127.0.0.1:0",
    peers: new GrpcPeerLinks(systemClock),
    log: new TelemetryRecorder().log,
    doors: () => ({ agents: { open } }) as never,
  });
  const client = new AgentServiceClient(`127.0.0.1:${door.port}`, credentials.createInsecure());
  const close = (): void => {
    client.close();
    door.close();
  };
  return { client, close };
}

function batch(session: number): AgentBatch {
  const value = { frameworkId: "f", executorId: "e", data: new Uint8Array(BYTES) };
  return AgentBatch.fromPartial({ messages: [AgentMessage.fromPartial({ session, body: { $case: "frameworkMessage", value } })] });
}

test("3.18 a stream that has to wait is read no further, and loses nothing; others are read", async (t) => {
  const heard = [new Arrivals<number>(), new Arrivals<number>()];
  const room = Promise.withResolvers<void>();
  let streams = 0;
  let taken = 0;
  const open: AgentSessions["open"] = () => {
    const stream = streams++;
    return {
      messages: ([message]) => {
        heard[stream]!.push(message!.session);
        if (stream > 0) return undefined;
        taken += 1;
        return taken < MESSAGES ? room.promise : undefined;
      },
      closed: () => {},
    };
  };
  const { client, close } = await openDoor(open);
  const [busy, other] = [client.session(), client.session()];
  for (const stream of [busy, other]) stream.on("error", () => {});
  for (let i = 0; i < MESSAGES; i += 1) busy.write(batch(i));
  t.is(await heard[0]!.next(), 0);
  for (let i = 0; i < MESSAGES; i += 1) other.write(batch(i));
  for (let i = 0; i < MESSAGES; i += 1) t.is(await heard[1]!.next(), i);
  t.is(taken, 1);
  room.resolve();
  for (let i = 1; i < MESSAGES; i += 1) t.is(await heard[0]!.next(), i);
  close();
});

test("3.18 what waited for room is not heard when its stream is over", async (t) => {
  const heard = new Arrivals<number>();
  const closed = new Arrivals<true>();
  const room = Promise.withResolvers<void>();
  const { client, close } = await openDoor(() => ({
    messages: ([message]) => {
      heard.push(message!.session);
      return room.promise;
    },
    closed: () => closed.push(true),
  }));
  t.teardown(close);
  const stream = client.session().on("error", () => {});
  for (let i = 0; i < MESSAGES; i += 1) stream.write(batch(i));
  t.is(await heard.next(), 0);
  stream.cancel();
  await closed.next();
  room.resolve();
  const other = client.session().on("error", () => {});
  other.write(batch(MESSAGES));
  t.is(await heard.next(), MESSAGES);
});
