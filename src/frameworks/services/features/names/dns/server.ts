/** An authoritative DNS server over UDP and TCP. It forwards nothing, so it cannot be used as an open resolver. */
import { once } from "node:events";
import { createServer, type Socket } from "node:net";
import { MesarchError } from "../../../../../sdk/index.ts";
import { type Resolve, respond, UDP_BYTES } from "./messages.ts";
import { uint16 } from "./response-encoder.ts";
import { addressesOf, serveUdp } from "./udp-sockets.ts";
import { ownAddressesOf } from "../../../../../util/net/host-address.ts";

export interface DnsServerOptions {
  readonly ip: string;
  readonly port: number;
  /** The name or address by which clients find the server. */
  readonly advertiseHost?: string;
  readonly resolve: Resolve;
  /** Other clients get no response. Default: all are allowed. */
  readonly allows?: (client: string) => boolean;
}

/** Queries that wait for their answer. Further ones are dropped, and their clients repeat them. */
const MAX_PENDING = 1_000;
const MAX_CONNECTIONS = 256;
const MAX_CONNECTIONS_PER_ADDRESS = 32;
/** A connection is closed this long after it was opened, however it is used. */
const CONNECTION_MS = 10_000;

/** Rejects with "conflict" if the port cannot be used. */
export async function serveDns({ ip, port, advertiseHost, resolve, allows = () => true }: DnsServerOptions): Promise<Disposable> {
  let pending = 0;
  const answer = async (message: Buffer, isTcp: boolean): Promise<Buffer | undefined> => {
    if (pending >= MAX_PENDING || message.length > UDP_BYTES.extended) return undefined;
    pending += 1;
    const response = await respond(message, isTcp, resolve).catch(() => undefined);
    pending -= 1;
    return response;
  };
  let udp: Disposable | undefined;
  const connections = new Set<Socket>();
  // A client may close its side as soon as it has sent its query.
  const tcp = createServer({ allowHalfOpen: true }, (socket) => {
    if (socket.remoteAddress === undefined || !allows(socket.remoteAddress)) return void socket.destroy();
    const others = connections.values().filter(({ remoteAddress }) => remoteAddress === socket.remoteAddress);
    if (others.toArray().length >= MAX_CONNECTIONS_PER_ADDRESS) return void socket.destroy();
    const timer = setTimeout(() => socket.destroy(), CONNECTION_MS);
    connections.add(socket.on("error", () => {}));
    socket.once("close", () => {
      clearTimeout(timer);
      connections.delete(socket);
    });
    serveConnection(socket, (message) => answer(message, true)).catch(() => socket.destroy());
  });
  tcp.maxConnections = MAX_CONNECTIONS;
  const close = (): void => {
    udp?.[Symbol.dispose]();
    tcp.close();
    for (const socket of connections) socket.destroy();
  };
  const advertised = advertiseHost === undefined ? [] : await ownAddressesOf(advertiseHost);
  try {
    await once(tcp.listen(port, ip), "listening");
    udp = await serveUdp(
      () => addressesOf(ip, advertised),
      port,
      async (message, client) => (allows(client) ? answer(message, false) : undefined),
    );
  } catch (cause) {
    close();
    throw new MesarchError("conflict", `cannot serve DNS on port ${port} of ${ip}: ${(cause as Error).message}`, {
      remedy: "Choose another port with --dns-port, or switch DNS off with --dns-port 0. A port below 1024 needs the capability NET_BIND_SERVICE.",
    });
  }
  return { [Symbol.dispose]: close };
}

/** Each message follows its length in two bytes. The next query is read only when the last response has been sent. */
async function serveConnection(socket: Socket, answer: (message: Buffer) => Promise<Buffer | undefined>): Promise<void> {
  let received = Buffer.alloc(0);
  for await (const chunk of socket as AsyncIterable<Buffer>) {
    received = Buffer.concat([received, chunk]);
    while (received.length >= 2 && received.length >= 2 + received.readUInt16BE()) {
      const end = 2 + received.readUInt16BE();
      const response = await answer(received.subarray(2, end));
      if (response === undefined) return;
      received = received.subarray(end);
      await new Promise((sent) => socket.write(Buffer.concat([uint16(response.length), response]), sent));
    }
  }
}
