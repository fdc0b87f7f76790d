import { once } from "node:events";
import { text } from "node:stream/consumers";
import test from "ava";
import { ServicesClient } from "../../../src/agent/services-api/services-client.ts";
import { type ApiServer, type ApiServerOptions, serveApi, Users } from "../../../src/sdk/index.ts";
import { AuthorizeResponse } from "../../../src/wire/gen/mesarch/v1/delegation.ts";

const { signal } = new AbortController();
const get = { method: "GET", path: "/agents", signal } as const;
const AGENT = { agent: "a1", unauthenticated: "an agent may not see the state of the cluster" };

function serve(handle: ApiServerOptions["handle"], caller: Partial<AuthorizeResponse> = AGENT): Promise<ApiServer> {
  const users = new Users({ operator: { authorize: async () => AuthorizeResponse.create(caller) } });
  return serveApi({ ip: "127.0.0.1", port: 0, users, agents: { users, hasPath: (path) => path === "/agents" }, handle });
}

function clientOf(...servers: ApiServer[]): ServicesClient {
  const client = new ServicesClient(() => undefined);
  client.announce(servers.map(({ url }, i) => ({ url, principal: "", isActive: i === 0 })));
  return client;
}

test("22.4 only agents may call an endpoint for agents, and they may call no other", async (t) => {
  const handle: ApiServerOptions["handle"] = async ({ user }) => ({ status: 200, body: JSON.stringify(user.principal) });
  await using asAgent = await serve(handle);
  await using asAdmin = await serve(handle, { principal: "admin" });
  t.is(await clientOf(asAgent).call(get), "a1");
  t.is(await text(clientOf(asAgent).read(asAgent.url, get)), '"a1"');
  await t.throwsAsync(clientOf(asAgent).call({ ...get, path: "/v2/apps" }), { code: "unauthenticated" });
  await t.throwsAsync(clientOf(asAdmin).call(get), { code: "refused" });
  await t.throwsAsync(text(clientOf(asAdmin).read(asAgent.url, get)), { message: /no longer lists/ });
});

test("a call goes to a standby if the active instance is down, and ends at a takeover", async (t) => {
  const stopped = await serve(async () => ({ status: 200 }));
  await stopped[Symbol.asyncDispose]();
  const received = Promise.withResolvers<void>();
  await using standby = await serve(async (request) => {
    received.resolve();
    await once(request.signal, "abort");
    return { status: 200 };
  });
  const client = clientOf(stopped, standby);
  const calling = client.call(get);
  await received.promise;
  client.announce([{ url: standby.url, principal: "", isActive: true }]);
  await t.throwsAsync(calling, { message: /has become active/ });
});

test("22.4 one agent has a bounded number of open requests", async (t) => {
  const released = Promise.withResolvers<void>();
  await using server = await serve(() => released.promise.then(() => ({ status: 200, body: "1" })));
  const calls = Array.from({ length: 33 }, () => clientOf(server).call(get));
  await t.throwsAsync(Promise.race(calls), { code: "exhausted" });
  released.resolve();
  t.is((await Promise.allSettled(calls)).filter(({ status }) => status === "fulfilled").length, 32);
});
