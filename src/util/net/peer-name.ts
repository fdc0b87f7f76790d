/** Names the remote end of a TCP connection, so that sockets can be matched with the rows of `/proc/net/tcp`. */
import { endianness } from "node:os";

/** Returns a canonical `address:port` for any notation of the address. */
export function peerName(address: string, port: number): string {
  const [plain = ""] = address.split("%");
  return `${plain.includes(":") ? new URL(`http://[${plain}]`).hostname : plain}:${port}`;
}

/** The same for the kernel's notation, whose address has hexadecimal 32-bit words in host byte order. */
export function peerNameInTable(words: string, port: string): string {
  const bytes = Buffer.from(words, "hex");
  if (endianness() === "LE") bytes.swap32();
  const address = bytes.length === 4 ? bytes.join(".") : bytes.toString("hex").replace(/.{4}(?!$)/g, "$&:");
  return peerName(address, Number.parseInt(port, 16));
}
