import test from "ava";
import { openHttpServer } from "../../../src/api/http/server.ts";
import type { Exchange } from "../../../src/api/http/exchange.ts";
import { TelemetryRecorder } from "../../../src/telemetry/recorder.ts";
import { rawRequest } from "./raw-client.ts";

test("the last line of a header that Mesos reads counts, and the lines of a list are combined", async (t) => {
  const handle = async (exchange: Exchange): Promise<void> => exchange.answer(200, `${exchange.header(exchange.rest)} ${await exchange.body()}`);
  const { log } = new TelemetryRecorder();
  const listen = { host: "127.0.0.1", port: 0 };
  const server = await openHttpServer({ listen, hostname: "127.0.0.1", daemon: "master", routes: [{ path: "/header", handle }], log });
  t.teardown(server.close);
  const valueOf = async (name: string): Promise<string> => {
    const headers = `${name}: gzip\r\n${name.toUpperCase()}: identity\r\nContent-Length: 4\r\n`;
    return (await rawRequest(server.port, `POST /header/${name}`, headers, "body")).split("\r\n\r\n")[1]!;
  };
  for (const name of ["accept", "message-accept", "content-type", "message-content-type", "content-encoding", "mesos-stream-id", "authorization"]) {
    t.is(await valueOf(name), "identity body", name);
  }
  for (const name of ["via", "baggage", "tracestate"]) t.is(await valueOf(name), "gzip, identity body", name);
});
