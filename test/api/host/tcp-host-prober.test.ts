import { once } from "node:events";
import { createServer } from "node:net";
import test from "ava";
import { TcpHostProber } from "../../../src/api/host/tcp-host-prober.ts";

const { signal } = new AbortController();
const LONG_MS = 60_000;

/** Listens on 127.0.0.1 only, so that the same port refuses connections at other loopback addresses. */
async function listen(t) {
  const server = createServer((socket) => socket.destroy()).listen(0, "127.0.0.1");
  t.teardown(() => server.close());
  await once(server, "listening");
  return server.address().port;
}

const resolvingTo = (...addresses) =>
  new TcpHostProber((_name, _options, done) =>
    setImmediate(
      done,
      null,
      addresses.map((address) => ({ address, family: 4 })),
    ),
  );

test("5.8 a probe distinguishes a listening port from a closed one, at any address of a name", async (t) => {
  const port = await listen(t);
  t.is(await new TcpHostProber().connect(`127.0.0.1:${port}`, LONG_MS, signal), "accepted");
  t.is(await new TcpHostProber().connect(`127.0.0.2:${port}`, LONG_MS, signal), "refused");
  t.is(await resolvingTo("127.0.0.2", "127.0.0.1").connect(`agent:${port}`, LONG_MS, signal), "accepted");
  t.is(await resolvingTo("127.0.0.2", "127.0.0.3").connect(`agent:${port}`, LONG_MS, signal), "refused");
});

test("5.8 a failed or slow lookup, an invalid address and an abort show nothing about the host", async (t) => {
  const failing = new TcpHostProber((_name, _options, done) => setImmediate(done, Object.assign(new Error("no name"), { code: "ENOTFOUND" })));
  t.is(await failing.connect("agent:1", LONG_MS, signal), "unknown");
  t.is(await failing.connect("", LONG_MS, signal), "unknown");
  const hanging = new TcpHostProber(() => {});
  t.is(await hanging.connect("agent:1", 10, signal), "unknown");
  const abort = new AbortController();
  const outcome = hanging.connect("agent:1", 10 * LONG_MS, abort.signal);
  abort.abort();
  t.is(await outcome, "unknown");
});

test("5.8 lookups that hang are bounded, and do not block probes of IP addresses", async (t) => {
  let lookups = 0;
  const prober = new TcpHostProber(() => void (lookups += 1));
  await Promise.all(Array.from({ length: 100 }, () => prober.connect("agent:1", 10, new AbortController().signal)));
  t.is(lookups, 64);
  t.is(await prober.connect(`127.0.0.1:${await listen(t)}`, LONG_MS, signal), "accepted");
});
