import { EventEmitter } from "node:events";
import test from "ava";
import { ManualClock } from "../../support/time/manual-clock.ts";
import type { Exchange } from "../../../src/api/http/exchange.ts";
import { RecordStream } from "../../../src/api/http/record-stream.ts";
import { openHttpServer } from "../../../src/api/http/server.ts";
import { TelemetryRecorder } from "../../../src/telemetry/recorder.ts";
import { rawRequest } from "./raw-client.ts";

const LAST_CHUNK = "\r\n0\r\n\r\n";
/** More than the outbox writes in one batch, so that some records are still queued when the stream ends. */
const RECORDS = 300;

for (const ending of ["close", "abort"] as const) {
  test(`${ending} delivers each queued record as one chunk, and ${ending === "close" ? "sends" : "omits"} the last chunk`, async (t) => {
    const handle = (exchange: Exchange): void => {
      const stream = exchange.records({}, () => {});
      for (let i = 0; i < RECORDS; i++) stream.send(Buffer.from(`<${i}>`.padEnd(1_000)));
      stream[ending]();
      stream.send(Buffer.from("<-1>"));
    };
    const { log } = new TelemetryRecorder();
    const listen = { host: "127.0.0.1", port: 0 };
    const server = await openHttpServer({ listen, hostname: "127.0.0.1", daemon: "master", routes: [{ path: "/stream", handle }], log });
    t.teardown(server.close);
    const text = await rawRequest(server.port, "GET /stream");
    t.deepEqual(
      text.match(/<.*?>/g),
      Array.from({ length: RECORDS }, (_, i) => `<${i}>`),
    );
    t.is(text.match(/\r\n3e8\r\n</g)?.length, RECORDS);
    t.is(text.endsWith(LAST_CHUNK), ending === "close");
  });
}

test("an aborted stream waits 2 s at most for a client that does not read", (t) => {
  const clock = new ManualClock();
  let isDestroyed = false;
  const response = Object.assign(new EventEmitter(), { write: () => false, destroy: () => (isDestroyed = true) });
  const stream = new RecordStream(response as never, () => {}, clock);
  for (let i = 0; i < RECORDS; i++) stream.send(Buffer.from("record"));
  stream.abort();
  clock.advance(1_999);
  t.false(isDestroyed);
  clock.advance(1);
  t.true(isDestroyed);
});
