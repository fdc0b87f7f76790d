/** The local end of a forwarded port. */
import { once } from "node:events";
import { createServer, type Server, type Socket } from "node:net";
import { hostPort } from "../../../core/model/network/host-port.ts";
import type { TaskChannel } from "../../../core/interfaces/task-channels.ts";
import { drained } from "../../../util/async/drained.ts";
import { MesarchError } from "../../../util/base/errors.ts";

/** More than an agent grants one caller, so that the agent's explanation is shown first. */
const MAX_CONNECTIONS = 512;

/** Listens on the first of `ports` that is available. */
export async function listenLocally(host: string, ports: readonly number[], onConnection: (socket: Socket) => void): Promise<Server> {
  const [port = 0, ...others] = ports;
  const server = createServer({ allowHalfOpen: true, noDelay: true }, onConnection);
  server.maxConnections = MAX_CONNECTIONS;
  try {
    await once(server.listen({ host, port }), "listening");
    // Failing to accept one connection, as for lack of descriptors, does not end the others.
    return server.on("error", () => {});
  } catch (error) {
    if (others.length > 0) return listenLocally(host, others, onConnection);
    const { code, message } = error as NodeJS.ErrnoException;
    const remedy = "Choose another local port with LOCAL:PORT, such as 15432:5432. With 0:PORT, a free one is chosen.";
    if (code === "EADDRINUSE") throw new MesarchError("conflict", `the local port ${hostPort(host, port)} is in use`, { remedy });
    if (code === "EACCES") throw new MesarchError("refused", `this user may not listen on the local port ${port}`, { remedy });
    throw new MesarchError("invalid", `cannot listen on ${hostPort(host, port)}: ${message}`, {
      remedy: "--address must be an address of this machine.",
    });
  }
}

/** Copies in both directions with backpressure, until both have ended. Each direction ends by itself. Rejects with the channel's error. */
export async function splice(socket: Socket, channel: TaskChannel): Promise<void> {
  const input = async (): Promise<void> => {
    for await (const data of socket.iterator({ destroyOnReturn: false }) as AsyncIterable<Buffer>) await channel.write(data);
    channel.end();
  };
  // If the socket fails, its owner closes the channel.
  input().catch(() => {});
  for await (const data of channel.output) {
    if (data.length === 0) socket.end();
    else if (!socket.write(data) && !socket.destroyed) await drained(socket);
  }
}

/** A reset shows the client that what it has received is incomplete. */
export function reset(socket: Socket): void {
  if (socket.writableEnded || socket.destroyed) socket.destroy();
  else socket.resetAndDestroy();
}
