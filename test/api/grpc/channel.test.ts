/** How others are dialled. */
import { once } from "node:events";
import { type AddressInfo, createServer } from "node:net";
import test from "ava";
import { GrpcMasterDialer } from "../../../src/api/grpc/agent-link.ts";
import { Channels } from "../../../src/sdk/transport/channels.ts";
import { GrpcTransport } from "../../../src/sdk/transport/grpc-transport.ts";

test("a connection that says nothing is given up after a while, and dialled anew", async (t) => {
  // As a host whose packets are dropped on their way: whoever waits for it waits for the system's own patience.
  const server = createServer((socket) => void socket.resume().on("error", () => {}));
  server.listen(0, "127.0.0.1");
  await once(server, "listening");
  const address = `127.0.0.1:${(server.address() as AddressInfo).port}`;

  const transport = new GrpcTransport(new Channels());
  const ended = Promise.withResolvers<string>();
  transport.watch(address, { onItem: () => {}, onEnd: ({ reason }) => ended.resolve(reason) });
  await once(server, "connection");
  t.regex(await ended.promise, /cannot be reached/);

  const stop = new AbortController();
  const dialer = new GrpcMasterDialer();
  const link = dialer.dial(address, () => {}, stop.signal);
  // A bare one goes ahead of each.
  for (let connections = 0; connections < 4; connections += 1) await once(server, "connection");
  stop.abort(new Error("enough"));
  await t.throwsAsync(link, { message: "enough" });
  transport[Symbol.dispose]();
  dialer[Symbol.dispose]();
  // It is once no connection is left: what was given up is not the system's to end.
  await once(server.close(), "close");
});
