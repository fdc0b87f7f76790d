/** The connections that the daemon itself opens to instances. */
import { once } from "node:events";
import { connect, type Socket } from "node:net";
import { setTimeout as delay } from "node:timers/promises";
import { type HostPort, hostPort } from "../core/model/network/host-port.ts";
import { withDeadline } from "../util/async/abort.ts";

/** "refused" may come from the instance's host or from a firewall. "blocked" means that the network has reported another error. */
export type ProbeResult = "reached" | "refused" | "silent" | "blocked";

/** It leaves time for one retransmission. */
const TIMEOUT_MS = 1_500;
const KEEP_ALIVE_TIMEOUT_MS = 5_000;
/** HAProxy closes an idle connection sooner than this. */
const IDLE_MS = 500;
export const KEEP_ALIVE_PATH = "/.well-known/mesarch-keep-alive";
/**
 * A server that leaves this body unread takes it for another request, and responds to it or closes the connection. Such a server must get
 * no write on a reused connection, because the write's body could be a request that no route's protection has seen (request smuggling).
 */
const BODY = "probe\r\n\r\n";

const open = ({ host, port }: HostPort): Socket => connect({ host, port });

/** Tests the network path to an instance with a TCP connection, on which it sends nothing. */
export async function probe(address: HostPort): Promise<ProbeResult> {
  using deadline = withDeadline(undefined, TIMEOUT_MS);
  const socket = open(address);
  try {
    await once(socket, "connect", { signal: deadline.signal });
    return "reached";
  } catch (error) {
    if (deadline.signal.aborted) return "silent";
    const { code } = error as NodeJS.ErrnoException;
    if (code === "ECONNREFUSED") return "refused";
    return code === "ECONNRESET" ? "reached" : "blocked";
  } finally {
    socket.destroy();
  }
}

/** Returns true if the instance gives one response to a request, and the same status to its repetition on that connection after a pause. */
export async function keepsConnections(address: HostPort, site = hostPort(address.host, address.port)): Promise<boolean> {
  const closed = new AbortController();
  using deadline = withDeadline(closed.signal, KEEP_ALIVE_TIMEOUT_MS);
  const { signal } = deadline;
  const socket = open(address);
  for (const event of ["error", "close"]) socket.on(event, () => closed.abort());
  let responses = 0;
  socket.on("data", (chunk: Buffer) => (responses += chunk.toString("latin1").match(/HTTP\/1\.\d \d{3}/g)?.length ?? 0));
  async function status(): Promise<string | undefined> {
    socket.write(`GET ${KEEP_ALIVE_PATH} HTTP/1.1\r\nhost: ${site}\r\nuser-agent: mesarch-ingress\r\ncontent-length: ${BODY.length}\r\n\r\n${BODY}`);
    const [chunk] = (await once(socket, "data", { signal })) as [Buffer];
    return /^HTTP\/1\.1 (\d{3})/.exec(chunk.toString("latin1", 0, 12))?.[1];
  }
  try {
    const first = await status();
    await delay(IDLE_MS, undefined, { signal });
    return first !== undefined && first !== "400" && responses === 1 && (await status()) === first;
  } catch {
    return false;
  } finally {
    socket.destroy();
  }
}
