/** Requests that cannot go directly to the active instance of a framework (18.11). */
import { once } from "node:events";
import { createServer, type RequestListener } from "node:http";
import type { AddressInfo } from "node:net";
import test, { type ExecutionContext } from "ava";
import { ServicesClient } from "../../../src/agent/services-api/services-client.ts";
import { ApiClient, serveApi } from "../../../src/sdk/index.ts";
import { eventually } from "../../support/time/eventually.ts";
import { freePorts } from "../../../src/cli/dev/free-ports.ts";

const { signal } = new AbortController();
const post = { method: "POST", path: "/", signal } as const;
const users = { authenticate: async (): Promise<any> => ({ principal: "" }) };
const answers: RequestListener = (_request, response) => response.end("done");
const refuses: RequestListener = (_request, response) => response.writeHead(503, { "retry-after": "1" }).end();
const unreachable = async (): Promise<string> => `http://127.0.0.1:${(await freePorts(1))[0]}`;

async function instance(t: ExecutionContext, listener: RequestListener, port = 0) {
  const requests: any[] = [];
  const server = createServer(listener).on("request", ({ method, headers }) => method === "POST" && requests.push(headers));
  t.teardown(() => server.close().closeAllConnections());
  await once(server.listen(port, "127.0.0.1"), "listening");
  return { url: `http://127.0.0.1:${(server.address() as AddressInfo).port}`, requests };
}

function command(url: string, ...urls: string[]) {
  const operator = { findFramework: async (): Promise<any> => ({ url, principal: "", standbys: { urls } }) };
  return async (request = post) => (await new ApiClient({ name: "cron", operator }).call(request)).body;
}

function agent(...urls: string[]) {
  const client = new ServicesClient(() => undefined);
  client.announce(urls.map((url, i) => ({ url, principal: "", isActive: i === 0 })));
  return (request = post) => client.call(request);
}

for (const [caller, clientOf] of Object.entries({ "a command": command, "an agent": agent })) {
  test(`18.11 ${caller} passes a standby behind the same cut, keeps the one that works, and returns after the repair`, async (t) => {
    const [active, near, far] = [await unreachable(), await instance(t, refuses), await instance(t, answers)];
    const call = clientOf(active, near.url, far.url);
    t.deepEqual([await call(), await call()], ["done", "done"]);
    t.deepEqual([near.requests.length, far.requests.length], [1, 2]);
    await instance(t, (_request, response) => response.end("direct"), Number(new URL(active).port));
    await eventually("the direct link", async () => (await call()) === "direct");
  });

  const doubts: Record<string, RequestListener> = {
    "a lost reply": (request) => request.socket.destroy(),
    "a 503 without Retry-After": (_request, response) => response.writeHead(503).end(),
  };
  for (const [outcome, listener] of Object.entries(doubts)) {
    test(`18.11 ${caller} does not repeat a change after ${outcome}, and sends the next one elsewhere`, async (t) => {
      const [failing, working] = [await instance(t, listener), await instance(t, answers)];
      const call = clientOf(await unreachable(), failing.url, working.url);
      await t.throwsAsync(call(), { code: "unavailable" });
      t.is(working.requests.length, 0);
      t.is(await call(), "done");
      t.is(failing.requests.length, 1);
    });
  }

  test(`18.11 ${caller} avoids an instance whose poll has timed out`, async (t) => {
    const deadline = new AbortController();
    const silent = await instance(t, () => deadline.abort(new DOMException("late", "TimeoutError")));
    const call = clientOf(silent.url, (await instance(t, answers)).url);
    await t.throwsAsync(call({ ...post, signal: deadline.signal }), { name: "TimeoutError", any: true });
    t.is(await call(), "done");
  });
}

test("18.11 a replaced instance that still believes it is active does not answer for its successor", async (t) => {
  await using replaced = await serveApi({ ip: "127.0.0.1", port: 0, users, handle: async () => ({ status: 200, body: "outdated" }) });
  t.is(await command(await unreachable(), replaced.url, (await instance(t, answers)).url)(), "done");
});

test("18.11 a standby forwards through another standby, and two of them form no loop", async (t) => {
  const active = await unreachable();
  const urls: string[] = [];
  const options = { ip: "127.0.0.1", port: 0, users, handle: async () => t.fail(), forwardTo: () => active, otherStandbys: () => urls };
  await using first = await serveApi(options);
  await using second = await serveApi(options);
  urls.push(first.url, second.url);
  const refusal = await fetch(first.url, { method: "POST" });
  t.deepEqual([refusal.status, refusal.headers.get("retry-after")], [503, "1"]);
  const third = await instance(t, answers);
  urls.push(third.url);
  t.is(await (await fetch(first.url, { method: "POST" })).text(), "done");
  t.like(third.requests, [{ "mesarch-forward-to": active }]);
});

test("18.11 a change that waits at a standby during a takeover reaches the new instance once", async (t) => {
  const successor = await instance(t, answers);
  const noticed = Promise.withResolvers<void>();
  let url = await unreachable();
  const standby = await instance(t, (request, response) => {
    ({ url } = successor);
    void noticed.promise.then(() => refuses(request, response));
  });
  const findFramework = async (): Promise<any> => {
    if (url === successor.url) noticed.resolve();
    return { url, principal: "", standbys: { urls: [standby.url] } };
  };
  t.is((await new ApiClient({ name: "cron", operator: { findFramework } }).call(post)).body, "done");
  t.is(successor.requests.length, 1);
});
