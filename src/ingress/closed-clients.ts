/**
 * HAProxy does not notice that an HTTP/1 client has left while it waits for a response. The kernel does: after a close, the connection
 * is in CLOSE_WAIT, and after a reset it is no longer listed.
 */
import { open } from "node:fs/promises";

const TABLES = ["/proc/self/net/tcp", "/proc/self/net/tcp6"];
/** A row has a number, the local address and port, the remote ones, and the state. */
const ROW = /^ *\d+: \w+:(\w{4}) \S+ (\w\w) /;
const ESTABLISHED = "01";
const CLOSE_WAIT = "08";

/**
 * Counts the connections to these local ports whose clients have left, but which HAProxy has not closed. `held` is the number of
 * connections that its current worker has on them. Returns 0 except on Linux.
 */
export async function countClosedClients(ports: readonly (number | undefined)[], held: number): Promise<number> {
  let [isReadable, established, closed] = [false, 0, 0];
  for (const path of TABLES) {
    await using file = await open(path).catch(() => undefined);
    isReadable ||= file !== undefined;
    for await (const row of file?.readLines() ?? []) {
      const [, port = "", state] = ROW.exec(row) ?? [];
      if (!ports.includes(Number.parseInt(port, 16))) continue;
      if (state === ESTABLISHED) established++;
      if (state === CLOSE_WAIT) closed++;
    }
  }
  // The established connections include those of old workers, so the difference can be too small.
  return isReadable ? Math.max(closed, held - established) : 0;
}
