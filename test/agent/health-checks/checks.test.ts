import test, { type ExecutionContext } from "ava";
import { once } from "node:events";
import { mkdtemp, rm } from "node:fs/promises";
import { createServer, type RequestListener } from "node:http";
import { createServer as createTlsServer } from "node:https";
import { type AddressInfo, connect, createServer as createTcpServer, type Server } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { systemClock } from "../../../src/util/async/clock.ts";
import { MesarchError } from "../../../src/util/base/errors.ts";
import { HostChecks } from "../../../src/agent/health-checks/checks.ts";
import type { ProbeResult } from "../../../src/core/interfaces/checks.ts";
import type { InnerCommand, InnerEnd } from "../../../src/core/interfaces/containers.ts";
import { selfSigned } from "../../support/self-signed.ts";
import { Linux } from "../../support/prerequisites.ts";

const neverAborted = new AbortController().signal;
const command = { kind: "command", command: { name: "check" } as InnerCommand } as const;

function checks(execute: (command: InnerCommand, signal: AbortSignal) => Promise<InnerEnd> = () => Promise.reject(new Error("none"))): HostChecks {
  return new HostChecks({ commands: { execute }, clock: systemClock, namespaceOf: () => "" });
}

async function listening(t: ExecutionContext, server: Server, host = "127.0.0.1", port = 0): Promise<number> {
  t.teardown(() => {
    server.close();
    if ("closeAllConnections" in server) (server as unknown as { closeAllConnections: () => void }).closeAllConnections();
  });
  server.listen(port, host);
  await once(server, "listening");
  return (server.address() as AddressInfo).port;
}

const serving = (t: ExecutionContext, handler: RequestListener): Promise<number> => listening(t, createServer(handler));
const probe = (url: string, timeoutMs = 20_000): Promise<ProbeResult> => checks().run({ kind: "http", url }, timeoutMs, neverAborted);

test("Mesos 8.6: an HTTP check follows redirects and reports the status of the final response", async (t) => {
  const port = await serving(t, ({ url }, response) => {
    const [, status, location] = url!.split("/");
    response.writeHead(Number(status), location === undefined ? {} : { location: `/${location}` }).end("body");
  });
  const at = `http://127.0.0.1:${port}`;
  t.deepEqual(await probe(`${at}/200`), { kind: "answered", code: 200 });
  t.deepEqual(await probe(`${at}/503`), { kind: "answered", code: 503 });
  t.deepEqual(await probe(`${at}/302/204`), { kind: "answered", code: 204 });
  t.deepEqual(await probe(`${at}/304`), { kind: "answered", code: 304 });
  t.deepEqual(await probe(`${at}/302`), { kind: "answered", code: 302 }, "a redirect without a location is final");
});

test("Mesos 8.6: an HTTP check fails with a reason on a timeout, a missing response or a redirect loop", async (t) => {
  const port = await serving(t, ({ url }, response) => {
    if (url === "/circle") response.writeHead(302, { location: "/circle" }).end();
    else if (url === "/elsewhere") response.writeHead(302, { location: "ftp://127.0.0.1/" }).end();
    else if (url === "/broken") response.writeHead(200, { "content-length": 10 }).end("x", () => response.destroy());
    else if (url === "/endless") response.writeHead(200).write("x".repeat(2 * 1024 * 1024));
    else response.writeHead(200).write("x");
  });
  const at = `http://127.0.0.1:${port}`;
  t.like(await probe(`${at}/circle`), { kind: "failed", reason: `${at}/circle redirects more than 50 times` });
  t.regex(JSON.stringify(await probe(`${at}/elsewhere`)), /ftp: is not followed/);
  t.like(await probe(`${at}/broken`), { kind: "failed" });
  t.deepEqual(await probe(`${at}/silent`, 100), { kind: "failed", reason: "it took longer than 0.1 s" });
  t.deepEqual(await probe(`${at}/endless`), { kind: "answered", code: 200 }, "an endless body counts as a response");
  const closed = createTcpServer();
  const free = await listening(t, closed);
  closed.close();
  await once(closed, "close");
  t.regex(JSON.stringify(await probe(`http://127.0.0.1:${free}/?token=secret`)), /no answer from \S+\/\?…: .*ECONNREFUSED/);
});

test("Mesos 8.6: an HTTPS check accepts any certificate", async (t) => {
  const directory = await mkdtemp(join(tmpdir(), "mesarch-checks-"));
  t.teardown(() => rm(directory, { recursive: true }));
  const [cert, key] = await selfSigned(directory);
  const port = await listening(
    t,
    createTlsServer({ cert, key }, (_request, response) => void response.writeHead(200).end()),
  );
  t.deepEqual(await probe(`https://127.0.0.1:${port}/`), { kind: "answered", code: 200 });
});

test("Mesos 8.6: a TCP check reports whether the port accepts connections", async (t) => {
  const server = createTcpServer((socket) => socket.destroy());
  const port = await listening(t, server);
  const connect = (): Promise<ProbeResult> => checks().run({ kind: "tcp", host: "127.0.0.1", port }, 20_000, neverAborted);
  t.deepEqual(await connect(), { kind: "connected" });
  server.close();
  await once(server, "close");
  t.regex(JSON.stringify(await connect()), /"refused".*ECONNREFUSED/);
  t.deepEqual(await checks().run({ kind: "tcp", host: "127.0.0.1", port: 0 }, 20_000, neverAborted), {
    kind: "refused",
    reason: "there is no port 0",
  });
});

test("Mesos 8.6: a command check reports its exit status; a launch error fails the check only if it is permanent", async (t) => {
  const run = (execute: () => Promise<InnerEnd>): Promise<ProbeResult> => checks(execute).run(command, 20_000, neverAborted);
  t.deepEqual(await run(async () => ({ status: 3, signal: undefined })), { kind: "exited", status: 3 });
  t.deepEqual(await run(async () => ({ status: undefined, signal: "SIGSEGV" })), { kind: "failed", reason: "its command was ended by SIGSEGV" });
  t.like(await run(() => Promise.reject(new MesarchError("invalid", "a NUL byte"))), { kind: "failed" });
  t.like(await run(() => Promise.reject(new MesarchError("exhausted", "no process left"))), { kind: "undone" });
});

test("7.7 a host's failure to run checks is reported once, and again only after a check has run", async (t) => {
  const reported: string[] = [];
  const ends: (() => Promise<InnerEnd>)[] = [];
  const exhausted = (): Promise<InnerEnd> => Promise.reject(new MesarchError("exhausted", "no process left"));
  const cancelled = (): Promise<InnerEnd> => Promise.reject(new MesarchError("cancelled", "the run has ended"));
  const host = new HostChecks({
    commands: { execute: () => ends.shift()!() },
    clock: systemClock,
    onTrouble: (error) => reported.push((error as Error).message),
  });
  for (const [end, times] of [
    [cancelled, 0],
    [exhausted, 1],
    [exhausted, 1],
    [async () => ({ status: 0, signal: undefined }), 1],
    [exhausted, 2],
  ] as const) {
    ends.push(end);
    await host.run(command, 20_000, neverAborted);
    t.is(reported.length, times);
  }
});

test("7.7 concurrent check starts are bounded, and hanging checks delay others only briefly", async (t) => {
  let begun = 0;
  const stop = new AbortController();
  const hanging = checks((_command, signal) => {
    begun += 1;
    return new Promise((_resolve, reject) => signal.addEventListener("abort", () => reject(signal.reason as Error)));
  });
  const all = Array.from({ length: 40 }, () => hanging.run(command, Infinity, stop.signal));
  await new Promise((resolve) => setImmediate(resolve));
  t.is(begun, 32);
  while (begun < 40) await new Promise((resolve) => setTimeout(resolve, 10));
  stop.abort();
  t.true((await Promise.all(all)).every(({ kind }) => kind === "undone"));
});

/** Only Linux has more than one IPv4 loopback address by default. */
const AGENT_IP = "127.0.0.2";

const advertising = (...agentHosts: string[]): HostChecks => new HostChecks({ clock: systemClock, agentHosts, namespaceOf: () => "/nonexistent" });

/** A port that stays closed on 127.0.0.1: a connected socket holds it, so no other test can listen there. */
async function closedPort(t: ExecutionContext): Promise<number> {
  const socket = connect({ host: "127.0.0.1", port: await listening(t, createTcpServer()), localAddress: "127.0.0.1" });
  t.teardown(() => socket.destroy());
  await once(socket, "connect");
  return socket.localPort!;
}

test.skipIf(Linux.missing)("Mesos 8.6: HTTP and TCP checks reach a server that listens only on the agent's address, from that address", async (t) => {
  const requests: unknown[] = [];
  const server = createServer(({ url, headers, socket }, response) => {
    requests.push([url, headers.host, socket.remoteAddress]);
    response.writeHead(url === "/" ? 302 : 204, { location: "/next" }).end();
  });
  const port = await listening(t, server, AGENT_IP, await closedPort(t));
  const host = advertising("localhost", "::1", AGENT_IP);
  t.deepEqual(await host.run({ kind: "tcp", host: "127.0.0.1", port }, Infinity, neverAborted), { kind: "connected" });
  t.deepEqual(await host.run({ kind: "http", url: `http://127.0.0.1:${port}/` }, Infinity, neverAborted), { kind: "answered", code: 204 });
  t.deepEqual(requests, [
    ["/", `${AGENT_IP}:${port}`, AGENT_IP],
    ["/next", `${AGENT_IP}:${port}`, AGENT_IP],
  ]);
});

test.skipIf(Linux.missing)("Mesos 8.6: the response of a server on loopback is final, even if one on the agent's address is healthy", async (t) => {
  const port = await serving(t, (_, response) => response.writeHead(503).end());
  await listening(
    t,
    createServer((_, response) => response.end()),
    AGENT_IP,
    port,
  );
  t.deepEqual(await advertising(AGENT_IP).run({ kind: "http", url: `http://127.0.0.1:${port}/` }, Infinity, neverAborted), {
    kind: "answered",
    code: 503,
  });
});

test.skipIf(Linux.missing)("Mesos 8.6: the check of a task with its own network does not fall back to the agent's address", async (t) => {
  const port = await listening(t, createTcpServer(), AGENT_IP, await closedPort(t));
  const network = { runId: "run", addresses: [] };
  t.like(await advertising(AGENT_IP).run({ kind: "tcp", host: "127.0.0.1", port, network }, Infinity, neverAborted), { kind: "undone" });
});

test.skipIf(Linux.missing)("Mesos 8.6: a check that finds no server on either address reports the error of the loopback address", async (t) => {
  const port = await closedPort(t);
  t.deepEqual(await advertising(AGENT_IP).run({ kind: "tcp", host: "127.0.0.1", port }, Infinity, neverAborted), {
    kind: "refused",
    reason: `no connection to port ${port}: connect ECONNREFUSED 127.0.0.1:${port}`,
  });
});
