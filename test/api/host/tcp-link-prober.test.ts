import { once } from "node:events";
import { createServer } from "node:net";
import test from "ava";
import { openServer } from "../../../src/api/grpc/listen.ts";
import { TcpLinkProber } from "../../../src/api/host/tcp-link-prober.ts";
import { eventually } from "../../support/time/eventually.ts";

/** The server closes a connection if it `answers` its first bytes. */
async function listen(t, answers) {
  const sockets = [];
  const server = createServer((socket) => {
    sockets.push(socket);
    socket.on("error", () => {}).once("data", (data) => answers(data) && socket.destroy());
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  t.teardown(() => void server.close());
  return { port: server.address().port, sockets };
}

test("29.1 a daemon's port is ok, and is refused once it has stopped", async (t) => {
  using prober = new TcpLinkProber();
  const server = await openServer("127.0.0.1:0", undefined, () => {});
  t.is(await prober.probe("127.0.0.1", server.port), "ok");
  server.close();
  t.is(await prober.probe("127.0.0.1", server.port), "refused");
});

test("29.1 a port that answers only small messages loses large packets", async (t) => {
  using prober = new TcpLinkProber(200);
  const { port } = await listen(t, (data) => data.length < 1_000);
  t.is(await prober.probe("127.0.0.1", port), "large");
});

test("29.1 a hung daemon is no failure, and gets no further connections until it continues", async (t) => {
  using prober = new TcpLinkProber(200);
  let isHung = true;
  const { port, sockets } = await listen(t, () => !isHung);
  for (let round = 0; round < 5; round += 1) t.is(await prober.probe("127.0.0.1", port), "unknown");
  t.is(sockets.length, 2);
  isHung = false;
  for (const socket of sockets) socket.destroy();
  await eventually("a passed test", async () => (await prober.probe("127.0.0.1", port)) === "ok");
});
