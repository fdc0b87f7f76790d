import { once } from "node:events";
import { connect } from "node:net";
import test from "ava";
import { LibprocessPeers } from "../../../src/api/http/libprocess-peers.ts";
import { openHttpServer } from "../../../src/api/http/server.ts";
import { ANONYMOUS } from "../../../src/core/model/access/caller.ts";
import { ManualClock } from "../../support/time/manual-clock.ts";

const TLS_ONLY = { tls: { material: () => undefined, isOptional: false }, callerOf: () => ANONYMOUS };

async function server(t, security) {
  const logged = [];
  const log = { warn: (message) => logged.push(message) };
  const clock = new ManualClock();
  const peers = new LibprocessPeers(log, clock);
  const listen = { host: "127.0.0.1", port: 0 };
  const { port, close } = await openHttpServer({
    listen,
    hostname: "127.0.0.1",
    daemon: "master",
    routes: [],
    log,
    security,
    libprocessPeers: peers,
  });
  t.teardown(close);
  const send = async (path, header) => {
    const socket = connect(port, "127.0.0.1");
    socket.write(`POST ${path} HTTP/1.1\r\n${header}\r\nContent-Length: 0\r\n\r\n`);
    await once(socket, "data");
    socket.destroy();
  };
  return { send, logged, clock, messages: () => peers.warnings().map(({ message }) => message) };
}

for (const [kind, security] of Object.entries({ "an open": undefined, "a TLS-only": TLS_ONLY })) {
  test(`${kind} server reports a framework that uses libmesos, until its attempts end`, async (t) => {
    const { send, logged, clock, messages } = await server(t, security);
    await send("/master/mesos.scheduler.Call", "User-Agent: curl");
    t.deepEqual(messages(), []);
    for (let attempt = 0; attempt < 3; attempt += 1) {
      await send("/master/mesos.scheduler.Call", "Libprocess-From: scheduler-1@<b>:41234");
      clock.advance(60_000);
    }
    t.deepEqual(messages(), ["a framework at 127.0.0.1:41234 uses the old protocol of libmesos, and cannot connect"]);
    t.deepEqual(logged, messages());
    clock.advance(60_000);
    t.deepEqual(messages(), []);
  });
}

test("agents and executors of Mesos are named as such, also if they send only a User-Agent", async (t) => {
  const { send, messages } = await server(t);
  await send("/master/mesos.internal.ReregisterSlaveMessage", "User-Agent: libprocess/slave(1)@127.0.0.1:5051");
  await send("/slave(1)/mesos.internal.RegisterExecutorMessage", "User-Agent: libprocess/executor(1)@127.0.0.1:4000");
  t.deepEqual(
    messages().map((message) => message.split(" uses")[0]),
    ["an agent of Apache Mesos at 127.0.0.1:5051", "an executor at 127.0.0.1:4000"],
  );
});

test("only a few senders are remembered", (t) => {
  const peers = new LibprocessPeers({ warn: () => {} }, new ManualClock());
  const request = (host) => ({ peer: `::ffff:10.0.0.${host}:9`, target: { path: "/master/mesos.scheduler.Call" }, header: () => "s@h:1" });
  for (let host = 0; host < 100; host += 1) peers.noteRequest(request(host));
  t.is(peers.warnings().length, 5);
  t.regex(peers.warnings()[0].message, / at 10\.0\.0\.0:1 /);
});
