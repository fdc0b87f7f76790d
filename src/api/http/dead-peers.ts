/**
 * Finds dead TCP peers by their retransmission counts in `/proc/net/tcp`. TCP drops an unacknowledged connection only after about 15
 * minutes, and Node cannot shorten that. On systems other than Linux, no peer is found.
 */
import { createReadStream } from "node:fs";
import { endianness } from "node:os";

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
          if (hex(local) === port && hex(attempts) >= ATTEMPTS) found.add(peerName(addressOf(address), hex(peer)));
        }
      }
    } catch {
      // This system does not have the table.
    }
  }
  return found;
}

/** Returns a canonical `address:port` for any notation of the address. */
export function peerName(address: string, port: number): string {
  const [plain = ""] = address.split("%");
  return `${plain.includes(":") ? new URL(`http://[${plain}]`).hostname : plain}:${port}`;
}

const hex = (digits: string): number => Number.parseInt(digits, 16);

/** Parses an address given as hexadecimal 32-bit words in host byte order. */
function addressOf(words: string): string {
  const bytes = Buffer.from(words, "hex");
  if (endianness() === "LE") bytes.swap32();
  return bytes.length === 4 ? bytes.join(".") : bytes.toString("hex").replace(/.{4}(?!$)/g, "$&:");
}
