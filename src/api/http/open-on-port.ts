import type { HttpServer } from "./server.ts";
import type { HostPort } from "../../core/model/host-port.ts";
import type { Logger } from "../../telemetry/logs/logger.ts";

export interface PortRequest {
  readonly listen: HostPort;
  /** Whether only this port is acceptable, with no fallback. */
  readonly isPortFixed: boolean;
  /** The previously used port, where clients may still look for the server. It is tried first unless the port is fixed. */
  readonly previousPort?: number | undefined;
}

/** Opens the server and, unless the port is fixed, falls back to a free port, so that several daemons can share a host by default. */
export async function openOnPort(
  { listen, isPortFixed, previousPort = listen.port }: PortRequest,
  open: (listen: HostPort) => Promise<HttpServer>,
  log: Logger,
): Promise<HttpServer> {
  if (isPortFixed) return open(listen);
  for (const port of new Set([previousPort, listen.port])) {
    try {
      const server = await open({ ...listen, port });
      if (port !== previousPort) warnPortChanged(log, previousPort, port);
      return server;
    } catch (error) {
      if ((error as { readonly cause?: NodeJS.ErrnoException }).cause?.code !== "EADDRINUSE") throw error;
    }
  }
  const server = await open({ ...listen, port: 0 });
  warnPortChanged(log, previousPort, server.port);
  return server;
}

function warnPortChanged(log: Logger, wanted: number, actual: number): void {
  log.warn(`port ${wanted} is in use, so the HTTP API is served on port ${actual}: set --http-port to a fixed port`);
}
