/** Binds a gRPC server to an address, with an error a person can act on. */
import { Server, ServerCredentials } from "@grpc/grpc-js";
import { MesarchError } from "../base/errors.ts";
import { openFilesAllowed } from "../files/open-files.ts";
import { ANONYMOUS } from "../model/caller.ts";
import { splitListenAddress } from "../model/host-port.ts";
import type { DoorSecurity } from "../ports/door-security.ts";
import { openSecurePort, type SecurePort } from "../wire/secure-port.ts";
import { limits } from "../model/limits.ts";
import { authenticating } from "./authentication.ts";
import { serverOptions } from "./limits.ts";

export interface BoundServer {
  readonly port: number;
  /** Ends all streams and stops listening. */
  close(): void;
}

const OPEN: DoorSecurity = { callerOf: () => ANONYMOUS };

/** A server of these services, which are told who calls (`callerOf`). */
export async function openServer(listen: string, security: DoorSecurity = OPEN, addServices: (server: Server) => void): Promise<BoundServer> {
  let port: SecurePort | undefined;
  const identify = authenticating(security, () => port);
  const server = new Server({ ...serverOptions, interceptors: [...serverOptions.interceptors!, identify] });
  addServices(server);
  const { tls } = security;
  if (tls === undefined) return bindServer(server, listen, ServerCredentials.createInsecure());
  const { injectConnection } = server.createConnectionInjector(ServerCredentials.createInsecure());
  try {
    port = await openSecurePort({
      listen: splitListenAddress(listen),
      tls,
      protocol: "h2",
      maxConnections: mostConnections(),
      onSocket: injectConnection,
      onPlainRefused: injectConnection,
    });
  } catch (error) {
    throw inUse(listen, error as Error);
  }
  const { port: number, close } = port;
  return {
    port: number,
    close: () => {
      close();
      server.forceShutdown();
    },
  };
}

export function bindServer(server: Server, listen: string, credentials: ServerCredentials): Promise<BoundServer> {
  return new Promise((resolve, reject) => {
    server.bindAsync(listen, credentials, (error, port) => {
      if (error === null) {
        boundConnections(server);
        return resolve({ port, close: () => server.forceShutdown() });
      }
      reject(inUse(listen, error));
    });
  });
}

function inUse(listen: string, error: Error): MesarchError {
  return new MesarchError("unavailable", `cannot listen on ${listen}: ${error.message}`, {
    remedy: "If another process uses the port, stop it, or choose another port with --grpc-port.",
    cause: error,
  });
}

/** Without files of its own left a master reaches neither store nor peers. What is beyond is closed as it comes. */
function boundConnections(server: Server): void {
  const { http2Servers } = server as unknown as { readonly http2Servers?: ReadonlyMap<{ maxConnections: number }, unknown> };
  for (const listener of http2Servers?.keys() ?? []) listener.maxConnections = mostConnections();
}

function mostConnections(): number {
  return Math.min(limits.connections, Math.floor(openFilesAllowed() * limits.connectionsShare));
}
