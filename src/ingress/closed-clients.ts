/** HAProxy does not notice that an HTTP/1 client has left while it waits for a response. The kernel does. */
import { open } from "node:fs/promises";

const TABLES = ["/proc/self/net/tcp", "/proc/self/net/tcp6"];
/** A row has a number, the local address and port, the remote ones, and the state, where 08 is CLOSE_WAIT. */
const CLOSED_ROW = /^ *\d+: \w+:(\w{4}) \S+ 08 /;

/** Counts the connections to these local ports that their clients have closed, but HAProxy has not. Returns 0 except on Linux. */
export async function countClosedClients(ports: readonly (number | undefined)[]): Promise<number> {
  let count = 0;
  for (const path of TABLES) {
    await using file = await open(path).catch(() => undefined);
    for await (const row of file?.readLines() ?? []) if (ports.includes(Number.parseInt(CLOSED_ROW.exec(row)?.[1] ?? "", 16))) count++;
  }
  return count;
}
