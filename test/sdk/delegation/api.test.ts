import { once } from "node:events";
import { get } from "node:http";
import { type AddressInfo, connect, createServer } from "node:net";
import test from "ava";
import { NotConnected, sendRequest } from "../../../src/security/api-connection.ts";
import { ApiClient, serveApi } from "../../../src/sdk/index.ts";
import { errorChain } from "../../../src/util/base/errors.ts";
import { eventually } from "../../support/time/eventually.ts";
import { Linux } from "../../support/prerequisites.ts";

const users = { authenticate: async (): Promise<any> => ({ principal: "" }) };
const serve = (body: string) => serveApi({ ip: "127.0.0.1", port: 0, users, handle: async () => ({ status: 200, body }) });

test("a client moves to the new active instance although the replaced one still answers", async (t) => {
  await using replaced = await serve("old");
  await using successor = await serve("new");
  let { url } = replaced;
  const client = new ApiClient({ name: "services", operator: { findFramework: async (): Promise<any> => ({ url, principal: "" }) } });
  t.is((await client.call({ path: "/" })).body, "old");
  ({ url } = successor);
  await eventually("the new instance", async () => (await client.call({ path: "/" })).body === "new");
});

test.skipIf(Linux.missing)("13.17 the idle connections of one address leave room for other clients", async (t) => {
  await using server = await serve("served");
  const port = Number(new URL(server.url).port);
  const sockets: any[] = [];
  t.teardown(() => sockets.forEach((socket) => socket.destroy()));
  let isRefused = false;
  while (!isRefused && sockets.length < 4_000) {
    sockets.push(connect({ port, host: "127.0.0.1", localAddress: "127.0.0.2" }).on("close", () => (isRefused = true)));
    await once(sockets.at(-1).resume(), "connect");
  }
  t.true(isRefused);
  const [response] = await once(get(server.url, { agent: false }), "response");
  t.is(response.resume().statusCode, 200);
});

test("an error of the API is printed with its status, and keeps the reply as its cause", async (t) => {
  await using server = await serveApi({ ip: "127.0.0.1", port: 0, users, handle: async () => ({ status: 404, body: '{"message":"no such job"}' }) });
  const client = new ApiClient({ name: "cron", operator: { findFramework: async (): Promise<any> => ({ url: server.url, principal: "" }) } });
  const error = await t.throwsAsync(client.call({ path: "/" }), { code: "not_found" });
  t.deepEqual(errorChain(error), ["no such job", "the API responded with status 404"]);
  t.like(error.cause, { status: 404 });
});

test("a takeover ends the attempt to connect to a frozen instance, and the request may be repeated", async (t) => {
  await using frozen = createServer((socket) => socket.on("error", () => {}).resume());
  await once(frozen.listen(0, "127.0.0.1"), "listening");
  const base = `https://127.0.0.1:${(frozen.address() as AddressInfo).port}`;
  const sending = sendRequest({ base, method: "POST", target: "/", headers: {}, material: {} as never, principal: "", isReplaced: () => true });
  const error = await t.throwsAsync(sending, { instanceOf: NotConnected, message: /was replaced/ });
  t.like(error.cause, { message: "the connection attempt was cancelled" });
});
