/** Binds a gRPC server to an address, with an error a person can act on. */
import { Server, ServerCredentials, type ServerInterceptor } from "@grpc/grpc-js";
import { MesarchError } from "../../util/base/errors.ts";
import { openFileLimit } from "../../util/files/open-files.ts";
import { ANONYMOUS } from "../../core/model/access/caller.ts";
import { splitListenAddress } from "../../core/model/network/host-port.ts";
import type { ServerSecurity } from "../../core/interfaces/server-security.ts";
import { openSecurePort, type SecurePort } from "../transport/secure-port.ts";
import { limits } from "../../core/model/bounds/limits.ts";
import { authenticationInterceptor } from "./authentication.ts";
import { serverOptions } from "./limits.ts";
import { systemClock } from "../../util/async/clock.ts";
import { DecodeTurns } from "../transport/decode-turns.ts";
import { balanceConnections } from "../transport/balance-connections.ts";
import { listenersOf } from "../../wire/grpc-internals.ts";
import { identityOnly } from "../../wire/uncompressed.ts";
import { admission } from "./admission.ts";
import { flowControl } from "./read-later.ts";

export interface BoundServer {
  readonly port: number;
  /** Ends all streams and stops listening. */
  close(): void;
}

/** All servers of a process share its decoding time. */
const turns = new DecodeTurns(systemClock);

const OPEN: ServerSecurity = { callerOf: () => ANONYMOUS };

/** A server of these services, which are told who calls (`callerOf`). */
export async function openServer(listen: string, security: ServerSecurity = OPEN, addServices: (server: Server) => void): Promise<BoundServer> {
  let port: SecurePort | undefined;
  const identify = authenticationInterceptor(security, () => port);
  const server = new Server({
    ...serverOptions,
    interceptors: [identityOnly as ServerInterceptor, identify, admission(mostConnections()), flowControl(turns)],
  });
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

/** Without files of its own left a master reaches neither store nor peers. */
function boundConnections(server: Server): void {
  for (const listener of listenersOf(server)) balanceConnections(listener, mostConnections());
}

function mostConnections(): number {
  return Math.min(limits.connections, Math.floor(openFileLimit() * limits.connectionsShare));
}
