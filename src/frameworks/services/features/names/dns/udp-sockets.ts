/**
 * UDP sockets that respond from the address that a request was sent to. One socket on all interfaces responds from the address of the
 * route back, such as that of a container bridge, and resolvers discard such a response. So each address has its own socket.
 */
import { createSocket, type Socket } from "node:dgram";
import { once } from "node:events";
import { isIP } from "node:net";
import { networkInterfaces } from "node:os";
import { systemClock } from "../../../../../sdk/index.ts";
import { everyTick } from "../../../../../util/async/ticks.ts";

/** Never rejects. Undefined sends no response. */
export type Respond = (message: Buffer, client: string) => Promise<Buffer | undefined>;

/** A bridge gets its address when the first container starts. */
const RESCAN_MS = 2_000;

/** Returns `ip` itself, or the current addresses of this host if it stands for all of them. Of 127.0.0.0/8, those have only `advertised`. */
export function addressesOf(ip: string, advertised: readonly string[] = []): string[] {
  if (ip !== "0.0.0.0" && ip !== "::") return [ip];
  const all = Object.values(networkInterfaces()).flatMap((addresses) => addresses ?? []);
  const listed = all.filter(({ family, scopeid }) => family === "IPv4" || (ip === "::" && scopeid === 0)).map(({ address }) => address);
  return [...listed, ...advertised.filter((address) => address.startsWith("127."))];
}

/** Rejects if one of the first addresses cannot be used. An address that appears later is tried until it can. */
export async function serveUdp(addresses: () => readonly string[], port: number, respond: Respond): Promise<Disposable> {
  const sockets = new Map<string, Socket>();
  const close = (address: string): void => {
    sockets.get(address)?.close();
    sockets.delete(address);
  };
  const open = async (address: string): Promise<void> => {
    const socket = createSocket(isIP(address) === 6 ? "udp6" : "udp4", (message, from) => {
      void respond(message, from.address).then((response) => {
        if (response !== undefined && from.port !== 0 && sockets.get(address) === socket) socket.send(response, from.port, from.address, () => {});
      });
    });
    sockets.set(address, socket);
    try {
      await once(socket.on("error", () => {}).bind(port, address), "listening");
    } catch (error) {
      close(address);
      throw error;
    }
  };
  const scan = async (): Promise<void> => {
    const current = new Set(addresses());
    for (const address of sockets.keys()) if (!current.has(address)) close(address);
    await Promise.all([...current.difference(sockets)].map(open));
  };
  const timer = everyTick(systemClock, RESCAN_MS, () => void scan().catch(() => {}));
  const dispose = (): void => {
    timer[Symbol.dispose]();
    for (const address of sockets.keys()) close(address);
  };
  try {
    await scan();
  } catch (error) {
    dispose();
    throw error;
  }
  return { [Symbol.dispose]: dispose };
}
