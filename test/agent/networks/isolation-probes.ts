/** Servers and clients for the tests of isolation. Load this module in each network namespace, with `RemoteModule`. */
import { execFileSync } from "node:child_process";
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { connect, createServer, type Socket } from "node:net";
import { WAIT_TIMEOUT_MS } from "../../support/time/timeouts.ts";

export * from "../../support/hosts/port-probes.ts";
export * from "./redirecting-registry.ts";

const STREAM_PORT = 7;
let stream: Socket | undefined;
let received = "";

/** Returns the source address that the server saw, or the code of the error. */
export async function ask(address: string, port = 80): Promise<string> {
  const socket = connect(port, address);
  const answer = once(socket, "data", { signal: AbortSignal.timeout(WAIT_TIMEOUT_MS) });
  return answer.then(String, (error: NodeJS.ErrnoException) => error.code!).finally(() => socket.destroy());
}

export async function serve(port = 80): Promise<void> {
  await once(createServer((socket) => socket.on("error", () => {}).end(socket.remoteAddress!)).listen(port, "0.0.0.0"), "listening");
}

function follow(socket: Socket): Socket {
  socket.on("data", (data) => (received += String(data))).on("error", (error: NodeJS.ErrnoException) => (received += error.code));
  return (stream = socket);
}

/** A process has one stream. This resolves when the server listens. */
export async function acceptStream(): Promise<void> {
  await once(createServer(follow).listen(STREAM_PORT), "listening");
}

export async function openStream(address: string): Promise<void> {
  await once(follow(connect(STREAM_PORT, address)), "connect");
}

export const write = (text: string): void => void stream!.write(text);
export const textReceived = (): string => received;

/** Adds the datagrams for this port to the received text. */
export async function collect(port: number): Promise<void> {
  await once(createSocket("udp4", (data) => (received += String(data))).bind(port), "listening");
}

/** Returns the code of the error, if the host's own rules drop the datagram. */
export async function send(text: string, address: string, port: number, from: { port?: number; address?: string } = {}): Promise<string> {
  await using socket = createSocket("udp4").bind(from);
  await once(socket, "listening");
  return await new Promise((resolve) => socket.send(text, port, address, (error: NodeJS.ErrnoException | null) => resolve(error?.code ?? "sent")));
}

/** Sends the ICMP error "port unreachable" about a datagram that `to` has sent. Node has no raw sockets. */
export function reportUnreachable({ to, about }: { to: string; about: { from: number; address: string; port: number } }): void {
  const script = `my ($to, $from, $address, $port) = @ARGV;
    my $body = pack("CCnNCCna4a4n4", 0x45, 0, 28, 0, 64, 17, 0, inet_aton($to), inet_aton($address), $from, $port, 8, 0);
    my $sum = 0x0303 + unpack("%32n*", $body);
    socket(my $raw, PF_INET, SOCK_RAW, 1) or die $!;
    send($raw, pack("CCnN", 3, 3, 0xffff - $sum % 0xffff, 0) . $body, 0, pack_sockaddr_in(0, inet_aton($to))) or die $!;`;
  execFileSync("perl", ["-MSocket", "-e", script, to, String(about.from), about.address, String(about.port)]);
}

/** The number of ICMP errors "destination unreachable" that this network namespace has received. */
export function countUnreachable(): number {
  const [names, values] = readFileSync("/proc/net/snmp", "utf8").match(/^Icmp: .*/gm)!;
  return Number(values!.split(" ")[names.split(" ").indexOf("InDestUnreachs")]);
}
