/** What a long poll costs while nothing changes, and how soon it notices a takeover, a revocation or a dead connection (18.12). */
import { once } from "node:events";
import { createServer } from "node:http";
import { connect, createServer as createTcpServer } from "node:net";
import test from "ava";
import { ServicesClient } from "../../../src/agent/services-api/services-client.ts";
import { OperatorCalls } from "../../../src/api/master/operator-calls.ts";
import { ApiClient, MesarchError, serveApi } from "../../../src/sdk/index.ts";
import { TelemetryRecorder } from "../../../src/telemetry/recorder.ts";
import { abortable } from "../../../src/util/async/abort.ts";
import { systemClock } from "../../../src/util/async/clock.ts";
import { OperatorRequest } from "../../../src/wire/gen/mesarch/v1/operator.ts";
import { eventually } from "../../support/time/eventually.ts";

const users = { authenticate: async () => ({ principal: "" }), authenticateAgent: async () => ({ principal: "agent" }) };
const serve = (handle, more = {}) => serveApi({ ip: "127.0.0.1", port: 0, users, handle, ...more });
const answer = (body) => async () => ({ status: 200, body });
const hang = ({ signal }) => abortable(new Promise(() => {}), signal);
const poll = { method: "POST", path: "/", body: {}, reusesConnection: true, signal: new AbortController().signal } as const;

/** The leader's clock stands still, so no hold ends by its age. A leader of 0.7.0 ignores `waitsWhile`. */
function leaderWith(url, { holds }) {
  const leader = { url, asked: 0, answered: 0, findFramework };
  const answerStale = async () => ({ answer: { $case: "frameworkAddress", value: { url: leader.url, principal: "" } } });
  const clock = { ...systemClock, now: () => 0, after: (ms, run) => clearTimeout.bind(null, setTimeout(() => run(), ms).unref()) };
  const calls = new OperatorCalls({}, clock, { answerStale, complete: (response) => response }, new TelemetryRecorder());
  calls.begin({ settledRevision: () => 1 });
  async function findFramework(name, { waitsWhile }) {
    leader.asked += 1;
    const value = { name, ...(holds && { waitsWhile }) };
    const response = await calls.call(OperatorRequest.fromPartial({ allowStale: true, call: { $case: "findFramework", value } }), { principal: "" });
    leader.answered += 1;
    return response.answer.value;
  }
  return leader;
}

test("18.12 a call that waits at a frozen instance moves at the takeover, which one held lookup reports", async (t) => {
  await using frozen = await serve(hang);
  await using successor = await serve(answer("new"));
  const leader = leaderWith(frozen.url, { holds: true });
  const reply = new ApiClient({ name: "services", operator: leader, timeoutMs: 60_000 }).call({ path: "/" });
  await eventually("the held lookup", () => leader.asked === 2);
  t.is(leader.answered, 1);
  leader.url = successor.url;
  t.like(await reply, { body: "new" });
});

test("18.12 a leader that does not hold lookups is asked once a second", async (t) => {
  await using frozen = await serve(hang);
  await using successor = await serve(answer("new"));
  const leader = leaderWith(frozen.url, { holds: false });
  const startedAt = performance.now();
  const reply = new ApiClient({ name: "services", operator: leader, timeoutMs: 60_000 }).call({ path: "/" });
  await eventually("two more lookups", () => leader.answered >= 3);
  t.true(leader.asked <= 1 + (performance.now() - startedAt) / 1_000);
  leader.url = successor.url;
  t.like(await reply, { body: "new" });
});

test("18.12 a caller that is revoked during its long poll does not get the change, however soon that comes", async (t) => {
  let isRevoked = false;
  const authenticate = async () => (isRevoked ? Promise.reject(new MesarchError("unauthenticated", "revoked")) : { principal: "ingress" });
  const handle = async ({ query }) => ((isRevoked = query.has("revoke")), { status: 200, body: "private keys" });
  await using server = await serve(handle, { users: { authenticate }, isLongPoll: () => true });
  const client = new ApiClient({ name: "services", operator: leaderWith(server.url, { holds: true }) });
  t.like(await client.call({ path: "/" }), { body: "private keys" });
  await t.throwsAsync(client.call({ path: "/?revoke" }), { code: "unauthenticated" });
});

test("13.17 a caller's long polls on one path leave its share of other requests free", async (t) => {
  const handle = (request) => (request.path === "/full" ? hang(request) : answer("ok")());
  const ingresses = { authenticate: async () => ({ principal: "ingress" }) };
  await using server = await serve(handle, { users: ingresses, isLongPoll: (path) => path !== "/plain" });
  const stop = new AbortController();
  t.teardown(() => stop.abort());
  const statusOf = async (path) => (await fetch(server.url + path, { signal: stop.signal })).status;
  t.is(await Promise.any(Array.from({ length: 400 }, () => statusOf("/full"))), 429);
  t.deepEqual([await statusOf("/other"), await statusOf("/plain")], [200, 200]);
});

/** A link to a server, which counts its connections. `onData` replaces the forwarding of requests on those that exist now. */
async function linkTo(t, url) {
  const sockets = [];
  const relay = createTcpServer((socket) => {
    const far = connect(Number(new URL(url).port), "127.0.0.1").on("error", () => {});
    sockets.push(socket.on("error", () => {}).on("close", () => far.destroy()));
    socket.pipe(far).pipe(socket);
  });
  await once(relay.listen(0, "127.0.0.1"), "listening");
  t.teardown(() => (relay.close(), sockets.forEach((socket) => socket.destroy())));
  const damage = (onData) =>
    sockets.forEach((socket) =>
      socket
        .unpipe()
        .on("data", () => onData(socket))
        .resume(),
    );
  return { url: `http://127.0.0.1:${relay.address().port}`, sockets, damage };
}

function agentOf(...urls) {
  const client = new ServicesClient(() => undefined);
  client.announce(urls.map((url, i) => ({ url, principal: "", isActive: i === 0 })));
  return client;
}

test("18.12 an agent's polls share a connection, are each authenticated, and survive its reset", async (t) => {
  let authentications = 0;
  const authenticateAgent = async () => ((authentications += 1), { principal: "agent" });
  await using server = await serve(answer("done"), { agents: { hasPath: () => true, users: { authenticateAgent } } });
  const link = await linkTo(t, server.url);
  const agent = agentOf(link.url);
  for (let i = 0; i < 3; i += 1) t.is(await agent.call(poll), "done");
  t.deepEqual([link.sockets.length, authentications], [1, 3]);
  link.damage((socket) => socket.resetAndDestroy());
  t.is(await agent.call(poll), "done");
  t.is(link.sockets.length, 2);
});

test("18.12 a poll on a connection that has died silently goes to a standby", async (t) => {
  await using active = await serve(answer("direct"));
  await using standby = await serve(answer("forwarded"));
  const link = await linkTo(t, active.url);
  const agent = agentOf(link.url, standby.url);
  t.is(await agent.call(poll), "direct");
  link.damage(() => {});
  t.is(await agent.call(poll), "forwarded");
});

test("18.12 polls reach a server that closes each connection, as 0.7.0 does for agents", async (t) => {
  const server = createServer((request, response) => request.pipe(response.setHeader("connection", "close")));
  t.teardown(() => server.close());
  await once(server.listen(0, "127.0.0.1"), "listening");
  const agent = agentOf(`http://127.0.0.1:${server.address().port}`);
  for (const body of [{ text: "ä" }, {}]) t.deepEqual(await agent.call({ ...poll, body }), body);
});

test("13.17 an agent keeps only a few connections between its requests", async (t) => {
  const { promise: allArrived, resolve } = Promise.withResolvers();
  let arrived = 0;
  const handle = async () => (++arrived === 8 && resolve(), await allArrived, { status: 200 });
  await using server = await serve(handle, { agents: { hasPath: () => true, users } });
  const client = new ApiClient({ name: "services", operator: leaderWith(server.url, { holds: true }) });
  const replies = await Promise.all(Array.from({ length: 8 }, () => client.call(poll)));
  t.is(replies.filter(({ headers }) => headers.connection !== "close").length, 4);
});
