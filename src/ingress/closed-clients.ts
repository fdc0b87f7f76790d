/**
 * HAProxy does not notice that an HTTP/1 client has left while it waits for a response. The kernel does: after a close, the connection
 * is in CLOSE_WAIT, and after a reset it is no longer listed.
 */
import { open } from "node:fs/promises";
import { systemClock } from "../util/async/clock.ts";
import { inTurns } from "../util/async/in-turns.ts";
import { peerNameInTable } from "../util/net/peer-name.ts";
import type { Stream } from "./haproxy/control.ts";
import { RETRY_SERVER } from "./haproxy/keep-alive-config.ts";
import { RELAY, SECOND_STEP, TERMINATION } from "./haproxy/names.ts";

const TABLES = ["/proc/self/net/tcp", "/proc/self/net/tcp6"];
/** Captures the local port, and the remote address and port, of an established connection. */
const ESTABLISHED = /^ *\d+: \w+:(\w{4}) (\w+):(\w{4}) 01 /;
/** These backends pass a request to another frontend of the same worker. */
const RELAYS: ReadonlySet<string> = new Set([SECOND_STEP, RELAY, TERMINATION]);
const TURN_MS = 5;

/** Returns the `peerName` of each client that is connected to these local ports, or undefined except on Linux. */
export async function connectedClients(ports: readonly (number | undefined)[]): Promise<Set<string> | undefined> {
  let clients: Set<string> | undefined;
  for (const path of TABLES) {
    await using file = await open(path).catch(() => undefined);
    if (file === undefined) continue;
    clients ??= new Set();
    for await (const row of file.readLines()) {
      const [, local = "", address = "", port = ""] = ESTABLISHED.exec(row) ?? [];
      if (ports.includes(Number.parseInt(local, 16))) clients.add(peerNameInTable(address, port));
    }
  }
  return clients;
}

/**
 * Returns, by service id, how many open requests have certainly lost their clients.
 *
 * A request that passes a relay has two streams, and nothing links them: the first shows the client, and the second the service. So a
 * service is charged only with those of their closed clients that the requests of all other services cannot explain.
 */
export async function countClosedClients(
  streams: readonly Stream[],
  connected: ReadonlySet<string>,
  serviceOf: (stream: Stream) => string | undefined,
): Promise<Map<string, number>> {
  const closed = new Map<string, number>();
  const relayed = new Map<string, number>();
  let [allRelayed, closedRelayed] = [0, 0];
  const increase = (counts: Map<string, number>, id: string | undefined, by = 1): void => {
    if (id !== undefined) counts.set(id, (counts.get(id) ?? 0) + by);
  };
  await inTurns(systemClock, TURN_MS, streams, (stream) => {
    const { client, backend, server } = stream;
    const isClosed = client !== undefined && !connected.has(client);
    if (RELAYS.has(backend) || server.startsWith(RETRY_SERVER)) {
      closedRelayed += Number(isClosed);
    } else if (client === undefined) {
      allRelayed++;
      increase(relayed, serviceOf(stream));
    } else if (isClosed) {
      increase(closed, serviceOf(stream));
    }
  });
  for (const [id, own] of relayed) {
    increase(closed, id, Math.min(own, Math.max(0, closedRelayed - (allRelayed - own))));
  }
  return closed;
}
