/** The probe of the path to the forwarder, with a scripted Unbound on loopback. */
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import ava from "ava";
import { PROBE_ROUNDS, reachesForwarder } from "../../../src/agent/names/container-path.ts";
import { IsolatedHost } from "../networks/isolated-host.ts";

const test = ava.skipIf(IsolatedHost.missing);
const ROUND_MS = 1;
/** Flags of a DNS response: the name does not exist. */
const NXDOMAIN = 0x8183;

async function scriptedUnbound(t, onCommand) {
  const unboundDirectory = mkdtempSync(join(tmpdir(), "mesarch-path-"));
  const control = createServer((socket) => socket.on("error", () => {}).once("data", () => onCommand(socket)));
  const udp = createSocket("udp4").bind(0, "127.0.0.1");
  t.teardown(() => {
    udp.close();
    control.close();
    rmSync(unboundDirectory, { recursive: true });
  });
  await Promise.all([once(udp, "listening"), once(control.listen(join(unboundDirectory, "control")), "listening")]);
  const path = { namespace: `/proc/${process.pid}/ns/net`, address: `127.0.0.1:${udp.address().port}`, unboundDirectory };
  return { udp, probe: () => reachesForwarder(path, new AbortController().signal, ROUND_MS) };
}

test("a stalled Unbound is not taken for a firewall", async (t) => {
  const { udp, probe } = await scriptedUnbound(t, () => {});
  let queries = 0;
  udp.on("message", (query, { port, address }) => {
    // The stall outlasts three attempts.
    if (++queries <= 3) return;
    query.writeUInt16BE(NXDOMAIN, 2);
    udp.send(query, port, address);
  });
  t.true(await probe());
});

test("the path is blocked if Unbound responds to commands, and not to the query", async (t) => {
  let commands = 0;
  const { probe } = await scriptedUnbound(t, (socket) => socket.end(`status ${++commands}`));
  t.false(await probe());
  t.is(commands, PROBE_ROUNDS);
});
