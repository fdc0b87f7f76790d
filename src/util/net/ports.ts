/** Small checks of this machine's ports and routes. */
import { createSocket } from "node:dgram";
import { lookup } from "node:dns/promises";
import { once } from "node:events";
import { connect, createServer, type ListenOptions, type Server } from "node:net";
import { timeoutSignal } from "../async/abort.ts";
import { hostOf, type HostPort } from "../../core/model/network/host-port.ts";

const CONNECT_TIMEOUT_MS = 2_000;

export async function isPortFree(port: number): Promise<boolean> {
  const server = await listen({ port });
  if (server !== undefined) await new Promise((resolve) => void server.close(resolve));
  return server !== undefined;
}

/** Returns why this process cannot listen there, or undefined if it can. */
export async function listenError(address: HostPort & Pick<ListenOptions, "ipv6Only">): Promise<string | undefined> {
  try {
    const server = await listen(address);
    if (server === undefined) return "another program uses it";
    await new Promise((resolve) => void server.close(resolve));
    return undefined;
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === "EACCES" ? "it needs root or CAP_NET_BIND_SERVICE" : (error as Error).message;
  }
}

/** Returns undefined if the address is in use. */
async function listen(options: ListenOptions): Promise<Server | undefined> {
  const server = createServer((socket) => socket.destroy()).listen(options);
  return once(server, "listening").then(
    () => server,
    (error: NodeJS.ErrnoException) => (error.code === "EADDRINUSE" ? undefined : Promise.reject(error)),
  );
}

export async function acceptsConnections({ host, port }: HostPort): Promise<boolean> {
  const socket = connect({ host, port });
  return once(socket, "connect", { signal: timeoutSignal(CONNECT_TIMEOUT_MS) })
    .then(
      () => true,
      () => false,
    )
    .finally(() => socket.destroy());
}

/** Returns the local address of the route to the target, or undefined if there is none. It sends no packet there. */
export async function sourceAddress({ host, port }: HostPort): Promise<string | undefined> {
  const target = await lookup(hostOf(host), { order: "ipv4first" }).catch(() => undefined);
  if (target === undefined) return undefined;
  const socket = createSocket(target.family === 6 ? "udp6" : "udp4");
  socket.connect(port, target.address);
  return once(socket, "connect")
    .then(
      () => socket.address().address,
      () => undefined,
    )
    .finally(() => socket.close());
}
