/** Servers and clients for tests of firewall rules. Load this module in each network namespace, with `RemoteModule`. */
import { execFileSync } from "node:child_process";
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { connect, createServer, isIPv6 } from "node:net";
import { eventually } from "../time/eventually.ts";
import { WAIT_TIMEOUT_MS } from "../time/timeouts.ts";

export type Protocol = "tcp" | "udp";

/** A dropped packet causes no event. A busy machine can make `isDropped` miss a response, but never report one. */
const SILENCE_MS = 400;

export const sh = (script: string): string => execFileSync("sh", ["-ec", script], { encoding: "utf8" }).trim();
export const pid = (): number => process.pid;
export const becomeUser = (uid: number): void => process.setuid!(uid);

/** Responds on the ports, with TCP and UDP, and IPv4 and IPv6. */
export function listen(...ports: readonly number[]): Promise<void> {
  return listenAt("::", ...ports);
}

export async function listenAt(address: string, ...ports: readonly number[]): Promise<void> {
  for (const port of ports) {
    const tcp = createServer((socket) => socket.on("error", () => {}).end("hello")).listen(port, address);
    const udp = createSocket(socketType(address), (_, sender) => udp.send("hello", sender.port, sender.address, () => {})).bind(port, address);
    await Promise.all([once(tcp, "listening"), once(udp, "listening")]);
  }
}

export async function reaches(address: string, port: number, protocol: Protocol = "tcp"): Promise<boolean> {
  return (await probe(address, port, protocol, WAIT_TIMEOUT_MS)) === "response";
}

/** It is false if the connection is refused, too. */
export async function isDropped(address: string, port: number, protocol: Protocol = "tcp"): Promise<boolean> {
  return (await probe(address, port, protocol, SILENCE_MS)) === "silence";
}

/** Connects to `port` every few milliseconds until `openPort` responds, and returns how often `port` responded. */
export async function responsesUntilOpen(address: string, port: number, openPort: number): Promise<number> {
  const attempts: Promise<string>[] = [];
  const timer = setInterval(() => attempts.push(probe(address, port, "tcp", SILENCE_MS)), 10);
  await eventually(`the port ${openPort}`, () => reaches(address, openPort)).finally(() => clearInterval(timer));
  return (await Promise.all(attempts)).filter((outcome) => outcome === "response").length;
}

async function probe(address: string, port: number, protocol: Protocol, timeoutMs: number): Promise<"response" | "error" | "silence"> {
  const signal = AbortSignal.timeout(timeoutMs);
  const outcome = (response: Promise<unknown>): Promise<"response" | "error" | "silence"> =>
    response.then(
      () => "response",
      () => (signal.aborted ? "silence" : "error"),
    );
  if (protocol === "tcp") {
    const socket = connect(port, address);
    return outcome(once(socket, "data", { signal })).finally(() => socket.destroy());
  }
  const socket = createSocket(socketType(address));
  socket.connect(port, address, () => socket.send("hello"));
  return outcome(once(socket, "message", { signal })).finally(() => socket.close());
}

function socketType(address: string): "udp4" | "udp6" {
  return isIPv6(address) ? "udp6" : "udp4";
}
