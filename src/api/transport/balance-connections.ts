/** Keeps one address from using up the file descriptors of a listener (13.17). */
import { Groups } from "../../util/base/groups.ts";

interface Socket {
  readonly remoteAddress?: string | undefined;
  destroy(): unknown;
  once(event: "close", listener: () => void): unknown;
}

export interface Listener {
  maxConnections: number;
  on(event: "connection", listener: (socket: Socket) => void): unknown;
}

/**
 * Limits a listener to `max` connections. One address may have all of them, but once the listener is full, a connection from
 * another address replaces one of the address that has the most.
 */
export function balanceConnections(server: Listener, max: number): void {
  const sockets = new Groups<Socket>();
  server.maxConnections = max + 1;
  server.on("connection", (socket: Socket) => {
    const address = socket.remoteAddress ?? "";
    if (sockets.size >= max) {
      const victim = sockets.largestSize > sockets.sizeOf(address) + 1 ? sockets.oldestOfLargest()! : socket;
      sockets.delete(victim);
      victim.destroy();
      if (victim === socket) return;
    }
    sockets.add(address, socket);
    socket.once("close", () => sockets.delete(socket));
  });
}
