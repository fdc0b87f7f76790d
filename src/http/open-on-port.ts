import type { HttpServer } from "./server.ts";
import type { HostPort } from "../model/host-port.ts";
import type { Logger } from "../telemetry/logs/logger.ts";

export interface WantedPort {
  readonly listen: HostPort;
  /** Whether it has to be this port. */
  readonly isPortFixed: boolean;
  /** Where others may still look for it: taken before any other that is not fixed. */
  readonly before?: number | undefined;
}

/** Several masters, or agents, of one host that name no port get one each. */
export async function openOnPort(
  { listen, isPortFixed, before = listen.port }: WantedPort,
  open: (listen: HostPort) => Promise<HttpServer>,
  log: Logger,
): Promise<HttpServer> {
  if (isPortFixed) return open(listen);
  for (const port of new Set([before, listen.port])) {
    try {
      const door = await open({ ...listen, port });
      if (port !== before) sayMoved(log, before, port);
      return door;
    } catch (error) {
      if ((error as { readonly cause?: NodeJS.ErrnoException }).cause?.code !== "EADDRINUSE") throw error;
    }
  }
  const door = await open({ ...listen, port: 0 });
  sayMoved(log, before, door.port);
  return door;
}

function sayMoved(log: Logger, wanted: number, taken: number): void {
  log.warn(`port ${wanted} is in use, so the HTTP API is served on port ${taken}: set --http-port to a fixed port`);
}
