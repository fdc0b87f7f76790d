/** Servers and clients for the tests of isolation. Load this module in each network namespace, with `RemoteModule`. */
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { connect, createServer, type Socket } from "node:net";
import { WAIT_TIMEOUT_MS } from "../../support/timeouts.ts";

export * from "../../support/port-probes.ts";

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
