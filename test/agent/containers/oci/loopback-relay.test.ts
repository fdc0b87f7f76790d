/** The relay of loopback ports, from a task's label to a real process. A shell stands for the container's runtime. */
import { spawn } from "node:child_process";
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { mkdtempSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { connect, createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import ava from "ava";
import { relayLines } from "../../../../src/agent/containers/oci/loopback-relay.ts";
import { withOwners } from "../../../../src/agent/containers/oci/loopback-owners.ts";
import { relayingRuns, withLoopbackRelay } from "../../../../src/agent/runs/loopback-ports.ts";
import { freePorts } from "../../../../src/cli/dev/free-ports.ts";
import { LOOPBACK_PORTS_LABEL } from "../../../../src/core/model/containers/loopback-ports.ts";
import { DNS_SEARCH_VARIABLE } from "../../../../src/core/model/network/service-dns.ts";
import { eventually } from "../../../support/time/eventually.ts";
import { Root } from "../../../support/prerequisites.ts";

const test = ava.serial.skipIf(Root.missing);
const LOOPBACK = "127.0.0.1";
const NOBODY = { uid: 65_534, gid: 65_534, groups: [] };

function relayOf(ports: unknown, nameserver = LOOPBACK, container = {}, domain = "shop.test") {
  const spec = {
    environment: { [DNS_SEARCH_VARIABLE]: domain },
    container: { nameFiles: { "resolv.conf": `nameserver ${LOOPBACK}\n` }, ...container },
  };
  const relay = withLoopbackRelay(spec, { labels: { labels: [{ key: LOOPBACK_PORTS_LABEL, value: JSON.stringify(ports) }] } }).container
    .loopbackRelay;
  return relay && { ...relay, nameservers: relay.nameservers.map(() => nameserver) };
}

/** Every name has two addresses, of which only 127.0.0.1 has a server. */
async function nameServer(t) {
  const socket = createSocket("udp4").bind(0, LOOPBACK);
  t.teardown(() => socket.close());
  socket.on("message", (query, { port }) => {
    const question = query.subarray(12, query.indexOf(0, 12) + 5).toString("hex");
    const answers = ["7f000001", "7f000002"].map((address) => `c00c00010001000000000004${address}`).join("");
    socket.send(Buffer.from(`${query.subarray(0, 2).toString("hex")}81800001000200000000${question}${answers}`, "hex"), port, LOOPBACK);
  });
  await once(socket, "listening");
  return `${LOOPBACK}:${socket.address().port}`;
}

/** Stands for a control group. */
function processesInSession(leader) {
  const sessionOf = (pid) => {
    try {
      return readFileSync(`/proc/${pid}/stat`, "latin1").split(") ").at(-1).split(" ")[3];
    } catch {
      return undefined;
    }
  };
  return readdirSync("/proc")
    .filter((pid) => sessionOf(pid) === String(leader))
    .map(Number);
}

function hostOf(t) {
  const keyDirectory = mkdtempSync(join(tmpdir(), "mesarch-relay-key"));
  t.teardown(() => rmSync(keyDirectory, { recursive: true }));
  const runs = new Map();
  return { runs, keyDirectory, processesIn: (runId) => processesInSession(runs.get(runId).pid) };
}

/** `errors` resolves when the shell and the relay have ended. Without `shares`, the relay binds as those of release 0.6.0 do. */
async function start(t, wanted, { principal = "ads", shares = true, beforeSpawn = async () => {} } = {}) {
  const host = (t.context.host ??= hostOf(t));
  const directory = mkdtempSync(join(tmpdir(), "mesarch-relay "));
  const task = {
    labels: { labels: [{ key: LOOPBACK_PORTS_LABEL, value: JSON.stringify(wanted.ports.map((entry) => ({ ...entry, service: "app" }))) }] },
    command: { environment: { variables: [{ name: DNS_SEARCH_VARIABLE, value: wanted.ports[0].name.replace(/^\w+\./, "") }] } },
  };
  const run = { id: directory, tasks: new Map([["task", { accepted: { task, framework: { principal } } }]]) };
  host.runs.set(run.id, run);
  const lines = relayLines(directory, shares ? await withOwners(wanted, run.id, { ...host, runs: relayingRuns(host) }) : wanted, NOBODY, true);
  await beforeSpawn();
  const shell = spawn("/bin/sh", ["-c", ["exec 8>&2", ...lines, "echo started", "exec cat"].join(" &&\n")], { detached: true });
  run.pid = shell.pid;
  const errors = text(shell.stderr);
  const stop = () => (shell.kill("SIGKILL"), errors);
  t.teardown(() => stop().then(() => rmSync(directory, { recursive: true })));
  const { done } = await shell.stdout[Symbol.asyncIterator]().next();
  const relayPid = host.processesIn(run.id).find((pid) => !done && readFileSync(`/proc/${pid}/cmdline`, "utf8").startsWith(process.execPath));
  return { hasStarted: !done, stop, errors, relayPid };
}

const hasDroppedRoot = ({ relayPid }) => /^Uid:(\t65534){4}$/m.test(readFileSync(`/proc/${relayPid}/status`, "latin1"));

/** Resolves with the result of a task's attempt to listen. It has the relay's user, and asks to share the port. */
async function intrude(t, port) {
  const script = `process.setuid(${NOBODY.uid});
    net.createServer().on("error", ({ code }) => console.log(code)).listen({ host: "${LOOPBACK}", port: ${port}, reusePort: true }, () => console.log("listening"))`;
  const child = spawn(process.execPath, ["-e", script]);
  t.teardown(() => child.kill());
  return String(await once(child.stdout, "data")).trim();
}

const exchange = (port, message) => text(connect({ host: LOOPBACK, port, allowHalfOpen: true }).end(message)).catch(() => "failed");

async function echoServer(t) {
  const server = createServer({ allowHalfOpen: true }, (socket) => socket.on("error", () => {}).pipe(socket));
  await once(server.listen(0, LOOPBACK), "listening");
  t.teardown(() => server.close());
  return server.address().port;
}

test("the port leads to an instance that accepts, for as long as one container of the group has it", async (t) => {
  const [port] = await freePorts(1);
  const relay = relayOf([{ port, service: "app", targetPort: await echoServer(t) }], await nameServer(t));
  const [first, second] = [await start(t, relay), await start(t, relay)];
  t.deepEqual([first.hasStarted, second.hasStarted, await exchange(port, "a"), await exchange(port, "b")], [true, true, "a", "b"]);
  t.is(await first.stop(), "");
  t.is(await exchange(port, "c"), "c", "the port is never free");
  t.true(hasDroppedRoot(second));
  await second.stop();
  t.is(await exchange(port, "d"), "failed");
});

test("a port of another program keeps the container from starting, unless it is optional", async (t) => {
  const port = await echoServer(t);
  for (const optional of [undefined, true]) {
    const { hasStarted, stop } = await start(t, relayOf([{ port, service: "app", targetPort: 1, optional }]));
    t.is(hasStarted, optional === true);
    t.regex(await stop(), /cannot lead to app: another program on this host has it/);
  }
});

test("a port that leads to another project keeps the container from starting, even if it is optional", async (t) => {
  const [port] = await freePorts(1);
  const entry = { port, targetPort: await echoServer(t), optional: true };
  t.true((await start(t, relayOf([{ ...entry, service: "first" }]))).hasStarted);
  const second = await start(t, relayOf([{ ...entry, service: "second" }], LOOPBACK, {}, "blog.test"));
  t.false(second.hasStarted);
  t.regex(await second.stop(), /cannot lead to second: it leads to another project/);
});

test("another tenant gets no share of a port, even with the same project name and the same user", async (t) => {
  const [port] = await freePorts(1);
  const relay = relayOf([{ port, service: "app", targetPort: await echoServer(t) }], await nameServer(t));
  await start(t, relay);
  t.false((await start(t, relay, { principal: "bob" })).hasStarted);
  t.deepEqual([await intrude(t, port), await exchange(port, "a")], ["EADDRINUSE", "a"]);
});

test("a task that takes the port while the relay is down keeps the next container from starting", async (t) => {
  const [port] = await freePorts(1);
  const relay = relayOf([{ port, service: "app", targetPort: 1 }]);
  await (await start(t, relay)).stop();
  t.is(await intrude(t, port), "listening");
  const next = await start(t, relay);
  t.false(next.hasStarted);
  t.regex(await next.stop(), /another program on this host has it/);
});

test("a task that takes the port after the agent has seen the project's relay there keeps the container from starting", async (t) => {
  const [port] = await freePorts(1);
  const relay = relayOf([{ port, service: "app", targetPort: 1 }]);
  const old = await start(t, relay);
  const beforeSpawn = async () => {
    await old.stop();
    t.is(await intrude(t, port), "listening");
  };
  t.false((await start(t, relay, { beforeSpawn })).hasStarted);
});

test("a container ends when its relay dies, and another of its project keeps the port", async (t) => {
  const [port] = await freePorts(1);
  const relay = relayOf([{ port, service: "app", targetPort: await echoServer(t) }], await nameServer(t));
  const [first] = await Promise.all([start(t, relay), start(t, relay)]);
  process.kill(first.relayPid, "SIGKILL");
  t.regex(await first.errors, /the relay of the loopback ports has died/);
  t.is(await exchange(port, "a"), "a");
});

test("a container starts beside a relay of its project that does not share the port, and shares it afterwards", async (t) => {
  const [port] = await freePorts(1);
  const relay = relayOf([{ port, service: "app", targetPort: await echoServer(t) }], await nameServer(t));
  const [old, next] = [await start(t, relay, { shares: false }), await start(t, relay)];
  t.deepEqual([old.hasStarted, next.hasStarted], [true, true]);
  await old.stop();
  await eventually("the takeover", async () => (await exchange(port, "a")) === "a");
  t.deepEqual([next, await start(t, relay)].map(hasDroppedRoot), [true, true]);
});

test("an instance with a new target starts beside the old one of its project, and then takes the port over", async (t) => {
  const [port] = await freePorts(1);
  const nameserver = await nameServer(t);
  const startWith = (targetPort) => start(t, relayOf([{ port, service: "app", targetPort }], nameserver));
  const [old, next] = [await startWith(port + 1), await startWith(await echoServer(t))];
  t.deepEqual([old.hasStarted, next.hasStarted], [true, true]);
  await old.stop();
  await eventually("the new target", async () => (await exchange(port, "a")) === "a");
});

test("a port that the relay may not bind does not keep the container from starting", async (t) => {
  t.true((await start(t, relayOf([{ port: 81, service: "app", targetPort: 80 }]))).hasStarted);
});

ava("only a container on the host's network gets a relay, and only on loopback", (t) => {
  const entry = { port: 1, service: "app", targetPort: 2 };
  t.like(relayOf([entry]).ports, [{ address: LOOPBACK, name: "app.shop.test" }]);
  t.is(relayOf([entry], LOOPBACK, { network: { namespace: "/own" } }), undefined);
  for (const ports of [[{ ...entry, address: "0.0.0.0" }], [{ ...entry, port: "/socket" }], [null], {}])
    t.throws(() => relayOf(ports), { code: "invalid" });
});
