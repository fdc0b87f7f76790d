/** The agent's door against readers of logs who do not read, and many of them. */
import { connect, constants } from "node:http2";
import test, { type ExecutionContext } from "ava";
import { ManualClock } from "../../support/time/manual-clock.ts";
import { openAgentDoor } from "../../../src/api/grpc/agent-operator-door.ts";
import { LogReaders } from "../../../src/api/agent/log-readers.ts";
import { limits } from "../../../src/core/model/bounds/limits.ts";
import type { TaskLogs } from "../../../src/core/interfaces/task-logs.ts";
import { AgentOperatorServiceService, ReadLogRequest } from "../../../src/wire/gen/mesarch/v1/agent_operator.ts";
import { eventually } from "../../support/time/eventually.ts";

const CHUNK = Buffer.alloc(64 * 1024);

/** A door to a log without end, and how many are being read. */
async function world(t: ExecutionContext) {
  const clock = new ManualClock();
  const reading = { now: 0, chunks: 0 };
  const logs: TaskLogs = {
    async *read() {
      reading.now += 1;
      try {
        for (let offset = 0; ; offset += CHUNK.length) {
          reading.chunks += 1;
          yield { data: CHUNK, offset, rotated: false };
        }
      } finally {
        reading.now -= 1;
      }
    },
  };
  const door = await openAgentDoor({ host: "127.0.0.1", port: 0, logs, drills: undefined, clock });
  // gRPC's own client reads ahead, whoever reads there.
  const client = connect(`http://127.0.0.1:${door.port}`);
  t.teardown(async () => {
    client.destroy();
    await door[Symbol.asyncDispose]();
  });
  const read = () => {
    const stream = client.request({
      ":method": "POST",
      ":path": AgentOperatorServiceService.readLog.path,
      "content-type": "application/grpc",
      te: "trailers",
    });
    const request = ReadLogRequest.encode({ launchId: "l", stream: "stdout", offset: 0, follow: true }).finish();
    stream.end(Buffer.concat([Buffer.from([0, 0, 0, 0, request.length]), request]));
    stream.on("error", () => {});
    return new Promise<number | undefined>((resolve) => stream.once("close", () => resolve(stream.rstCode)));
  };
  return { clock, reading, read };
}

test("13.12 who does not read a log is waited for, then cut off, and little waits for it meanwhile", async (t) => {
  const w = await world(t);
  const unread = Array.from({ length: 10 }, w.read);
  await eventually("all are served", () => w.reading.now === unread.length || undefined);
  // Its own buffers and the flow control's window, and then nothing more is read for it.
  let before = -1;
  await eventually("nothing more is read", async () => {
    const same = w.reading.chunks === before;
    before = w.reading.chunks;
    await new Promise((resolve) => setTimeout(resolve, 50));
    return same || undefined;
  });
  t.true(w.reading.chunks < 20 * unread.length, `${w.reading.chunks} chunks`);
  w.clock.advance(limits.streamPatienceMs - 1);
  t.is(w.reading.now, unread.length);
  w.clock.advance(1);
  await eventually("nobody is served", () => w.reading.now === 0 || undefined);
  w.clock.advance(limits.streamPatienceMs);
  for (const code of await Promise.all(unread)) t.is(code, constants.NGHTTP2_REFUSED_STREAM, "which gRPC's client tells as UNAVAILABLE");
});

test("13.12 of too many readers the one that has read longest makes room", (t) => {
  const readers = new LogReaders(new ManualClock());
  const all = Array.from({ length: limits.logReaders + 2 }, () => readers.admit({ key: "a", tier: "open" }));
  t.deepEqual(
    all.flatMap(({ signal }, i) => (signal.aborted ? [[i, (signal.reason as { code: string }).code]] : [])),
    [
      [0, "unavailable"],
      [1, "unavailable"],
    ],
  );
  all[5]![Symbol.dispose]();
  readers.admit({ key: "a", tier: "open" });
  t.false(readers.admit({ key: "b", tier: "user" }).signal.aborted, "another caller has its own share");
  t.false(all[2]!.signal.aborted);
});
