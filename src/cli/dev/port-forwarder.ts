/**
 * Keeps agents that have their own loopback address reachable at 127.0.0.1, too. Scripts use `localhost:5151`, and so do
 * executors that were launched while their agent listened there.
 */
import { once } from "node:events";
import { connect, createServer, type Server, type Socket } from "node:net";
import { LOOPBACK } from "./agent-hosts.ts";

/** For each port. An executor needs two. */
const MAX_CONNECTIONS = 1_024;

export class PortForwarder implements Disposable {
  readonly #servers: Server[] = [];
  readonly #sockets = new Set<Socket>();

  /** Forwards connections from 127.0.0.1 to the same port of `ip`. Rejects if the port is in use. */
  async forward(port: number, ip: string): Promise<void> {
    const server = createServer({ allowHalfOpen: true, noDelay: true }, (client) => {
      const target = connect({ host: ip, port, allowHalfOpen: true, noDelay: true });
      this.#pipe(client, target);
      this.#pipe(target, client);
    });
    server.maxConnections = MAX_CONNECTIONS;
    await once(server.listen(port, LOOPBACK), "listening");
    this.#servers.push(server);
  }

  [Symbol.dispose](): void {
    for (const server of this.#servers.splice(0)) server.close();
    for (const socket of this.#sockets) socket.destroy();
  }

  #pipe(from: Socket, to: Socket): void {
    this.#sockets.add(from);
    from.once("close", () => this.#sockets.delete(from));
    from.on("error", () => to.destroy()).pipe(to);
  }
}
