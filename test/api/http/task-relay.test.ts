/** A master's relay of task requests, against mock agents on loopback. test/ui/browser/task.test.ts runs it with a real one. */
import { once } from "node:events";
import { createServer, get } from "node:http";
import { createServer as createSecureServer } from "node:https";
import test from "ava";
import { openHttpServer } from "../../../src/api/http/server.ts";
import { TaskRelay } from "../../../src/api/http/task-relay/master-endpoint.ts";
import { TaskSites } from "../../../src/api/master/task-sites.ts";
import { ANONYMOUS, readGrant } from "../../../src/core/model/access/caller.ts";
import { pools } from "../../../src/core/model/bounds/pools.ts";
import { AGENT_HEADER, readTaskRequest, relayBounds, TASKS_PATH, taskTarget } from "../../../src/core/model/browser/task-relay.ts";
import { Authority } from "../../../src/security/authority.ts";
import { makeRequest } from "../../../src/security/certificates.ts";
import { agentTlsOptions } from "../../../src/security/channel-credentials.ts";
import { TelemetryRecorder } from "../../../src/telemetry/recorder.ts";
import { eventually } from "../../support/time/eventually.ts";

const LAUNCH = "a".repeat(32);
const OWN = { [AGENT_HEADER]: "a1" };
const BOB = "mesarch:framework/bob";
const KEY_FILE = "a file of many random digits";

async function materialOf(authority, kind: string, principal: string) {
  const { key, request } = await makeRequest();
  return { key, cert: await authority.issue(request, { kind, principal }, [], Date.now()), ca: authority.trusted };
}

/** Starts a mock agent and a master that relays bob's task to it. A bearer token is the caller's grant. */
async function relayTo(t, handle, { agentTls, principal, client = {} }: any = {}) {
  const requests: any[] = [];
  const listener = (request, response) => (requests.push(request), handle(request, response));
  const agent = agentTls ? createSecureServer({ ...agentTls, requestCert: true, rejectUnauthorized: false }, listener) : createServer(listener);
  await once(agent.listen(0, "127.0.0.1"), "listening");
  const endpoint = { id: "a1", host: "127.0.0.1", port: (agent.address() as any).port, principal };
  const sites = new TaskSites({}, (_caller, id) => (id === LAUNCH ? { target: { owner: "bob", roles: ["web"] }, agent: endpoint } : undefined));
  const relay = new TaskRelay(client);
  const master = await openHttpServer({
    listen: { host: "127.0.0.1", port: 0 },
    hostname: "127.0.0.1",
    daemon: "master",
    log: new TelemetryRecorder().log,
    security: { callerOf: ({ authorization }) => (authorization === undefined ? ANONYMOUS : readGrant(authorization.slice("Bearer ".length))!) },
    routes: [{ path: TASKS_PATH, handle: (exchange) => relay.handle(exchange, sites) }],
  });
  const closeAgent = () => (agent.close(), agent.closeAllConnections());
  t.teardown(() => (master.close(), closeAgent()));
  const url = (rest: string) => `http://127.0.0.1:${master.port}${TASKS_PATH}/${LAUNCH}/${rest}`;
  const call = (rest: string, grant?: string, init = {}) => fetch(url(rest), { headers: grant ? { authorization: `Bearer ${grant}` } : {}, ...init });
  return { requests, call, url, closeAgent, endpoint, sites, master };
}

test("a request is rebuilt from its parsed parameters, and a path cannot leave the sandbox", (t) => {
  const read = (rest: string, query = "") => readTaskRequest(rest, (name) => new URLSearchParams(query).get(name));
  const request: any = read(`${LAUNCH}/file`, "path=a%20b%0D%0AHost:x%26agent=other&offset=7&extra=1");
  t.is(taskTarget(request.value, "a1"), `${TASKS_PATH}/${LAUNCH}/file?path=a%20b%0D%0AHost%3Ax%26agent%3Dother&offset=7&agent=a1`);
  for (const [rest, query] of [
    ["../log", ""],
    [`${LAUNCH}/constructor`, ""],
    [`${LAUNCH}/log/more`, ""],
    [`${LAUNCH}/log`, "stream=../x"],
    [`${LAUNCH}/log`, "offset=1e9"],
    [`${LAUNCH}/files`, "path=a/../../b"],
    [`${LAUNCH}/download`, "path=a%00"],
    [`${LAUNCH}/file`, "offset=-1"],
    [`${LAUNCH}/terminal`, "rows=0"],
    [`${LAUNCH}/input`, "session=a.b"],
  ])
    t.false(read(rest!, query).ok, `${rest}?${query}`);
});

test("a file is never served as a page, whatever headers its agent sends", async (t) => {
  const headers = { ...OWN, "content-type": "text/html", "content-disposition": "inline", "set-cookie": "a=b", refresh: "0" };
  const { call } = await relayTo(t, (_request, response) => response.writeHead(200, headers).end("<script>1</script>"));
  const response = await call("download?path=index.html");
  t.is(await response.text(), "<script>1</script>");
  t.like(Object.fromEntries(response.headers), {
    "content-type": "application/octet-stream",
    "content-disposition": "attachment",
    "content-security-policy": "sandbox; default-src 'none'",
    "x-content-type-options": "nosniff",
    "set-cookie": undefined,
    refresh: undefined,
  });
});

test("a server that is not the agent looks exactly like a closed port, and its redirect is not followed", async (t) => {
  const replies = [[200], [404], [302, { location: "/elsewhere" }], [200, { [AGENT_HEADER]: "a2" }], [101, { upgrade: "x", connection: "upgrade" }]];
  const { call, requests, closeAgent } = await relayTo(t, (_request, response) =>
    response.writeHead(...replies[requests.length - 1]!).end("private"),
  );
  const outcome = async () => call("usage").then(async (response) => [response.status, await response.text()]);
  const outcomes: any[] = [];
  for (const _reply of replies) outcomes.push(await outcome());
  closeAgent();
  const closed = await outcome();
  t.is(closed[0], 502);
  t.deepEqual(outcomes, Array(replies.length).fill(closed));
  t.is(requests.length, replies.length);
});

test("an agent that advertises a master's address does not make the master relay in a loop", async (t) => {
  const { call, endpoint, sites, master } = await relayTo(t, () => {});
  endpoint.port = master.port;
  let relays = 0;
  const authorize = sites.authorize.bind(sites);
  sites.authorize = (...args) => (relays++, authorize(...args));
  t.is((await call("usage")).status, 502);
  t.is(relays, 1);
});

test("a caller without permission is refused by the master, which does not call the agent", async (t) => {
  const { call, requests } = await relayTo(t, (_request, response) => response.writeHead(200, OWN).end("{}"));
  const session = `session=${"b".repeat(32)}`;
  for (const grant of ["mesarch:framework/eve", "mesarch:viewer/vic?role=other", "mesarch:agent/a2", "mesarch:master/m2"]) {
    for (const rest of ["log", "files", "file?path=a", "download?path=a"]) t.is((await call(rest, grant)).status, 403, `${grant} ${rest}`);
    for (const rest of ["terminal", `input?${session}`, `resume?${session}`, `close?${session}`])
      t.is((await call(rest, grant, { method: "POST" })).status, 403, `${grant} ${rest}`);
  }
  t.is((await call("terminal", BOB)).status, 400, "a GET must not start a shell");
  t.is(requests.length, 0);
  t.deepEqual(Object.keys((await (await call("access", "mesarch:viewer/vic")).json()) as any), ["logs", "sandbox", "terminal", "kill"]);
  t.deepEqual(await (await call("access", BOB)).json(), {});
  t.is((await call("files", "mesarch:viewer/vic?role=web")).status, 200);
});

test("the agent gets the caller's grant and never its token, and the master's certificate never goes alone", async (t) => {
  const authority = await Authority.open(await Authority.next(undefined, KEY_FILE, Date.now()), KEY_FILE);
  const [own, agentTls] = await Promise.all([materialOf(authority, "master", "m1"), materialOf(authority, "agent", "host1")]);
  const client = { toAgent: agentTlsOptions(() => own) };
  const describe = ({ headers, socket }, response) =>
    response.writeHead(200, OWN).end(JSON.stringify([socket.authorized, headers["mesarch-caller"], headers.authorization]));
  const { call } = await relayTo(t, describe, { agentTls, principal: "host1", client });
  for (let round = 0; round < 2; round++) {
    t.deepEqual(await (await call("usage", BOB)).json(), [true, BOB, null]);
    t.deepEqual(await (await call("usage")).json(), [false, null, null]);
  }

  const other = await relayTo(t, describe, { agentTls, principal: "host2", client });
  t.is((await other.call("usage", BOB)).status, 502);
  const plain = await relayTo(t, describe, { client: { ...client, allowsPlaintext: false } });
  t.is((await plain.call("usage", BOB)).status, 409);
  t.deepEqual([other.requests, plain.requests], [[], []]);
});

test("an agent's error is relayed, but it cannot log the caller out", async (t) => {
  let code = "not_found";
  const { call } = await relayTo(t, (_request, response) => response.writeHead(404, OWN).end(JSON.stringify({ code, message: "no such file" })));
  t.deepEqual(await (await call("file?path=a")).json(), { code, message: "no such file" });
  code = "unauthenticated";
  t.is((await call("file?path=a")).status, 502);
});

test("a response is refused or cut off past its size limit, and when the agent stalls", async (t) => {
  const { call } = await relayTo(t, ({ url }, response) => {
    if (url.includes("/download")) response.writeHead(200, { ...OWN, "content-length": relayBounds.download.maxBytes + 1 }).flushHeaders();
    else response.writeHead(200, OWN).write(Buffer.alloc(2 * relayBounds.usage.maxBytes));
  });
  t.regex(((await (await call("download?path=big")).json()) as any).message, /a master relays at most 1073741824/);
  await t.throwsAsync(async () => (await call("usage")).arrayBuffer());

  const stalled = await relayTo(t, () => {}, { client: { idleMs: 20 } });
  t.is((await stalled.call("log")).status, 502);
});

test("13.17 a caller's open streams are limited, leave room for others, and end at the agent when the caller leaves", async (t) => {
  let open = 0;
  const { call } = await relayTo(t, (_request, response) => (open++, response.on("close", () => open--), response.writeHead(200, OWN).write("\n")), {
    client: { idleMs: 600_000 },
  });
  const leave = new AbortController();
  const follow = (grant: string) => call("log?follow=true", grant, { signal: leave.signal });
  const responses = await Promise.all(Array.from({ length: pools.taskRelaysPerConsumer + 1 }, () => follow(BOB)));
  t.deepEqual(responses.map(({ status }) => status).sort(), [...Array(pools.taskRelaysPerConsumer).fill(200), 429]);
  t.is((await follow("mesarch:operator/otto")).status, 200);
  leave.abort();
  await eventually("the agent's streams to close", () => open === 0);
  t.is((await call("log", BOB)).status, 200);
});

test("a caller that does not read stops the agent from sending", async (t) => {
  const chunk = Buffer.alloc(2 ** 20);
  let sent = 0;
  const ended = Promise.withResolvers<void>();
  const { url } = await relayTo(t, (_request, response) => {
    const send = () => (sent++, response.write(chunk));
    response.writeHead(200, OWN).on("drain", send).on("close", ended.resolve);
    send();
  });
  const [response] = await once(get(url("download?path=endless"), { agent: false }), "response");
  t.teardown(() => response.on("error", () => {}).destroy());
  // The master gives up on the caller long before the size limit.
  await ended.promise;
  t.true(sent < 100, `${sent} MiB were sent`);
});
