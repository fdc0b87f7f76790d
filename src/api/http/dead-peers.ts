/**
 * Finds dead TCP peers by their retransmission counts in `/proc/net/tcp`. TCP drops an unacknowledged connection only after about 15
 * minutes, and Node cannot shorten that. On systems other than Linux, no peer is found.
 */
import { createReadStream } from "node:fs";
import { peerNameInTable } from "../../util/net/peer-name.ts";

/** Consecutive retransmissions of one packet, which take about ten seconds. */
const ATTEMPTS = 6;
/** Captures the local port, the peer's address and port, and the retransmission count. Timer 1 is the retransmission timer. */
const CONNECTION = /: \w+:(\w{4}) (\w+):(\w{4}) 01 \w+:\w+ 01:\w+ (\w+)/;

/** Returns the dead peers of connections to this local port, in the format of `peerName`. */
export async function deadPeers(port: number, tables: readonly string[] = ["/proc/net/tcp", "/proc/net/tcp6"]): Promise<Set<string>> {
  const found = new Set<string>();
  for (const table of tables) {
    try {
      let rest = "";
      for await (const part of createReadStream(table, "latin1") as AsyncIterable<string>) {
        const lines = (rest + part).split("\n");
        rest = lines.pop()!;
        for (const line of lines) {
          const [, local = "", address = "", peer = "", attempts = ""] = CONNECTION.exec(line) ?? [];
          if (hex(local) === port && hex(attempts) >= ATTEMPTS) found.add(peerNameInTable(address, peer));
        }
      }
    } catch {
      // This system does not have the table.
    }
  }
  return found;
}

const hex = (digits: string): number => Number.parseInt(digits, 16);
