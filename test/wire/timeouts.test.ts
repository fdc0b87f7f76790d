import { once } from "node:events";
import { createServer as createWebServer } from "node:http";
import { type AddressInfo, createServer, type Server } from "node:net";
import { status } from "@grpc/grpc-js";
import test, { type ExecutionContext } from "ava";
import { masterAt } from "../../src/api/grpc/agent-link.ts";
import { HttpClient, SilenceError } from "../../src/sdk/transport/http-client.ts";
import { openClient } from "../../src/wire/channel.ts";
import { WAIT_TIMEOUT_MS } from "../support/time/timeouts.ts";

async function listen(t: ExecutionContext, server: Server): Promise<string> {
  await once(server.listen(0, "127.0.0.1"), "listening");
  t.teardown(() => void server.close());
  return `127.0.0.1:${(server.address() as AddressInfo).port}`;
}

const silentServer = () => createServer((socket) => void socket.resume().on("error", () => {}));

function call(address: string, timeoutMs = WAIT_TIMEOUT_MS): Promise<string> {
  const client = openClient(address, { kind: "member" });
  return masterAt(client, timeoutMs).finally(() => client.close());
}

test("a new client waits longer for a server that left an earlier one unanswered, but not for one that refuses", async (t) => {
  const server = silentServer();
  const address = await listen(t, server);
  await t.throwsAsync(call(address), { message: /within 2000 ms/ });
  await t.throwsAsync(call(address), { message: /within 4000 ms/ });
  await once(server.close(), "close");
  await t.throwsAsync(call(address), { message: /ECONNREFUSED/ });
});

test("a gRPC call that times out fails with DEADLINE_EXCEEDED", async (t) => {
  await t.throwsAsync(call(await listen(t, silentServer()), 1), { code: status.DEADLINE_EXCEEDED });
});

test.serial("an HTTP request survives a stall of its process that is longer than its idle timeout", async (t) => {
  const silenceMs = 100;
  const server = createWebServer((request, response) => {
    if (request.url === "/silent") return;
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 2 * silenceMs);
    response.end("done");
  });
  const address = await listen(t, server);
  using client = new HttpClient();
  t.like(await client.request(address, { path: "/", silenceMs }), { text: "done" });
  await t.throwsAsync(client.request(address, { path: "/silent", silenceMs }), { instanceOf: SilenceError });
});
