/**
 * Prints the targets that respond. It runs alone on a test host, so it imports only Node's modules.
 * Usage: node scanner.ts FILE, where FILE has a JSON list of `{ address, protocol, ports }`. Without `ports`, it tries all of them.
 */
import { createSocket } from "node:dgram";
import { readFileSync } from "node:fs";
import { connect, isIPv6 } from "node:net";

/** A dropped packet causes no event. A busy machine can make the scan miss a response, but never report one. */
const SILENCE_MS = 3_000;
const CONCURRENCY = 500;

function responds(address: string, protocol: string, port: number): Promise<boolean> {
  const { promise, resolve } = Promise.withResolvers<boolean>();
  // An event that is already pending takes precedence over the timeout.
  const timer = setTimeout(() => setImmediate(resolve, false), SILENCE_MS);
  const fail = () => resolve(false);
  if (protocol === "tcp") {
    const socket = connect(port, address, () => resolve(true)).on("error", fail);
    return promise.finally(() => clearTimeout(timer)).finally(() => socket.destroy());
  }
  const socket = createSocket(isIPv6(address) ? "udp6" : "udp4", () => resolve(true)).on("error", fail);
  socket.connect(port, address, () => socket.send("hello"));
  return promise.finally(() => clearTimeout(timer)).finally(() => socket.close());
}

function* probes(targets) {
  for (const { address, protocol, ports = Array.from({ length: 65_535 }, (_, index) => index + 1) } of targets) {
    for (const port of ports) yield [address, protocol, port];
  }
}

const pending = probes(JSON.parse(readFileSync(process.argv[2]!, "utf8")));
const open: unknown[] = [];
await Promise.all(
  Array.from({ length: CONCURRENCY }, async () => {
    for (const [address, protocol, port] of pending) if (await responds(address, protocol, port)) open.push({ address, protocol, port });
  }),
);
console.log(JSON.stringify(open));
