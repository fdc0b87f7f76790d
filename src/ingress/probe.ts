/** Tests the network path to an instance with a TCP connection, on which it sends nothing. */
import { once } from "node:events";
import { connect } from "node:net";
import type { HostPort } from "../core/model/host-port.ts";
import { withDeadline } from "../util/async/abort.ts";

/** "refused" may come from the instance's host or from a firewall. "blocked" means that the network has reported another error. */
export type ProbeResult = "reached" | "refused" | "silent" | "blocked";

/** It leaves time for one retransmission. */
const TIMEOUT_MS = 1_500;

export async function probe({ host, port }: HostPort): Promise<ProbeResult> {
  using deadline = withDeadline(undefined, TIMEOUT_MS);
  const socket = connect({ host, port });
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
