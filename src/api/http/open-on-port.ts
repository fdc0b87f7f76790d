import { setTimeout as delay } from "node:timers/promises";
import type { HttpServer } from "./server.ts";
import type { HostPort } from "../../core/model/network/host-port.ts";
import type { Logger } from "../../telemetry/logs/logger.ts";

export interface PortRequest {
  readonly listen: HostPort;
  /** Whether only this port is acceptable, with no fallback. */
  readonly isPortFixed: boolean;
  /** The previously used port, where clients may still look for the server. It is tried first unless the port is fixed. */
  readonly previousPort?: number | undefined;
  /** Whether to wait a few seconds before the fallback. In that time, the host's agent kills a task that has taken the port. */
  readonly waitsForPort?: boolean;
}

const RETRIES = 20;
const RETRY_MS = 250;

/** Opens the server and, unless the port is fixed, falls back to a free port, so that several daemons can share a host by default. */
export async function openOnPort(
  { listen, isPortFixed, previousPort = listen.port, waitsForPort = false }: PortRequest,
  open: (listen: HostPort) => Promise<HttpServer>,
  log: Logger,
): Promise<HttpServer> {
  if (isPortFixed) return open(listen);
  const retries = Array.from({ length: waitsForPort ? RETRIES : 0 }, () => previousPort);
  for (const [attempt, port] of [...retries, ...new Set([previousPort, listen.port])].entries()) {
    try {
      const server = await open({ ...listen, port });
      if (port !== previousPort) warnPortChanged(log, previousPort, port);
      return server;
    } catch (error) {
      if ((error as { readonly cause?: NodeJS.ErrnoException }).cause?.code !== "EADDRINUSE") throw error;
    }
    if (attempt < retries.length) await delay(RETRY_MS);
  }
  const server = await open({ ...listen, port: 0 });
  warnPortChanged(log, previousPort, server.port);
  return server;
}

function warnPortChanged(log: Logger, wanted: number, actual: number): void {
  log.warn(`port ${wanted} is in use, so the HTTP API is served on port ${actual}: set --http-port to a fixed port`);
}
