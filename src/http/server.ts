/** The HTTP/1.1 server of a daemon: connections, framing, who may ask, and which route answers. What an answer says is the routes' business. */
import { createServer, type IncomingMessage, type Server, type ServerResponse } from "node:http";
import type { Socket } from "node:net";
import { errorTable, MesarchError, toMesarchError } from "../base/errors.ts";
import { openFilesAllowed } from "../files/open-files.ts";
import { silentPeers } from "../files/silent-peers.ts";
import { type HostPort, hostPort, isLoopback } from "../model/host-port.ts";
import { NAMELESS } from "../model/nameless.ts";
import { limits } from "../model/limits.ts";
import { HTTPS_ONLY } from "../model/sdk-http.ts";
import { ANONYMOUS } from "../model/caller.ts";
import type { DoorSecurity } from "../ports/door-security.ts";
import { openSecurePort, type SecurePort } from "../wire/secure-port.ts";
import type { Logger } from "../telemetry/logs/logger.ts";
import { Connections } from "./connections.ts";
import { Exchange } from "./exchange.ts";
import { refuseForeignPages, refuseForeignScripts } from "./pages.ts";
import { Refusal } from "./refusal.ts";
import { Router } from "./router.ts";
import { MemoryPool } from "../async/memory-pool.ts";
import { Shares } from "../base/shares.ts";
import { pools } from "../model/pools.ts";
import { balanceConnections } from "../files/balance-connections.ts";

export interface Route {
  /** "/api/v1"; longer paths that begin with it are its own, too, unless another route has more of them. */
  readonly path: string;
  /** Also for those who do not say who they are. */
  readonly isPublic?: boolean | undefined;
  readonly handle: (exchange: Exchange) => void | Promise<void>;
}

/** Programs made for Mesos take it as that of Mesos, whose realms differ by path. */
const CHALLENGE = { "WWW-Authenticate": 'Basic realm="mesarch"' };

/** A socket of this host: whoever may use it is no stranger to that, and speaks without TLS. */
export interface UnixSocket {
  readonly path: string;
}

export interface HttpServerOptions {
  /** Port 0 takes a free one. */
  readonly listen: HostPort | UnixSocket;
  /** By which others reach it. */
  readonly hostname: string;
  /** Its name in paths: "master", or "slave(1)". */
  readonly daemon: string;
  readonly routes: readonly Route[];
  readonly log: Logger;
  /** Absent: nobody is asked who it is, and connections are plain. */
  readonly security?: DoorSecurity | undefined;
  /** In which the headers of a request have to come. */
  readonly headersMs?: number;
}

const OPEN: DoorSecurity = { callerOf: () => ANONYMOUS };

export interface HttpServer {
  /** 0: it has none. */
  readonly port: number;
  /** Ends all connections and stops listening. */
  close(): void;
}

export async function openHttpServer(options: HttpServerOptions): Promise<HttpServer> {
  const { listen, hostname, daemon, routes, log, security = OPEN, headersMs = limits.requestHeadersMs } = options;
  let secured: SecurePort | undefined;
  const distrust: SecurePort["distrust"] = (peer) => secured?.distrust(peer);
  const router = new Router(daemon, routes);
  const most = Math.min(limits.connections, Math.floor(openFilesAllowed() * limits.httpConnectionsShare));
  // Idle ones make room while there still is some: beyond `most` the system closes whoever comes.
  const connections = new Connections(Math.floor(most * 0.9));
  const isUnix = "path" in listen;
  const streams = new Shares(limits.connections, limits.streamsPerPrincipal);
  const shared = { connections, memory: new MemoryPool(pools.requestMemory), streams, files: new Shares(Math.ceil(most / 3)), isUnix };
  const reach = { hostname, isLocal: !isUnix && isLoopback(listen.host) };
  const serve = async (exchange: Exchange): Promise<void> => {
    if (exchange.isCutOff) return;
    try {
      refuseForeignPages(exchange, reach);
      const found = exchange.identify(security, distrust);
      if (found !== undefined) await found;
      exchange.admit();
      if (exchange.caller.kind !== "anybody") secured?.identified(exchange.peer);
      refuseForeignScripts(exchange);
      await answer(exchange, router);
    } catch (thrown) {
      refuse(exchange, thrown, log);
    } finally {
      exchange.releaseBody();
    }
  };
  const server = createServer({
    // A client may use a connection again after minutes, and a SUBSCRIBE is answered for as long as both live.
    keepAliveTimeout: 0,
    requestTimeout: 0,
    headersTimeout: headersMs,
    connectionsCheckingInterval: headersMs / 2,
    maxHeaderSize: limits.requestHeadersBytes,
    // Notices a host that is gone, if nothing is sent to it; else see `silentPeers`.
    keepAlive: true,
    keepAliveInitialDelay: 20_000,
    noDelay: true,
    // Mesos does not ask for the name either.
    requireHostHeader: false,
  });
  if (!isUnix && security.tls === undefined) balanceConnections(server, most);
  else server.maxConnections = most;
  server.on("connection", (socket: Socket) => connections.opened(socket));
  server.on("request", (request, response) => void serve(new Exchange(request, response, shared)));
  // Who asks first whether to send its body hears of a refusal instead.
  server.on("checkContinue", (request: IncomingMessage, response: ServerResponse) => {
    void serve(new Exchange(request, response, shared, () => response.writeContinue()));
  });
  server.on("clientError", (error, socket) => refuseUnreadable(error, socket as Socket, connections));
  const { tls, isNeighbour } = security;
  if (isUnix || tls === undefined) await listening(server, listen);
  else {
    const onSocket = (socket: Socket): void => void server.emit("connection", socket);
    // From then on it knows its connections, and ends those on which half a request came. Another one listens for it here.
    server.emit("listening");
    secured = await openSecurePort({ listen, tls, protocol: "http/1.1", maxConnections: most, onSocket, onPlainRefused, isNeighbour }).catch(
      (error: Error) => {
        server.close();
        throw inUse(listen, error);
      },
    );
  }
  const { port } = isUnix ? { port: 0 } : (secured ?? (server.address() as { readonly port: number }));
  const looking = setInterval(
    () => void (!isUnix && connections.areBusy && silentPeers(port).then((peers) => connections.endThose(peers))),
    limits.silentPeersMs,
  );
  looking.unref();
  return {
    port,
    close: () => {
      clearInterval(looking);
      secured?.close();
      server.close();
      server.closeAllConnections();
    },
  };
}

function listening(server: Server, listen: HostPort | UnixSocket): Promise<void> {
  return new Promise((resolve, reject) => {
    server.once("error", (cause) => reject(inUse(listen, cause)));
    // Who may do what is asked of each request, not of users.
    server.listen({ ...listen, ...("path" in listen && { readableAll: true, writableAll: true }) }, resolve);
  });
}

function inUse(listen: HostPort | UnixSocket, cause: Error): MesarchError {
  const place = "path" in listen ? listen.path : hostPort(listen.host, listen.port);
  const remedy =
    "path" in listen
      ? "Choose another path."
      : "If another process uses the port, stop it, or choose another port with --http-port; 0 switches the HTTP API off.";
  return new MesarchError("unavailable", `cannot listen on ${place} for the HTTP API: ${cause.message}`, { remedy, cause });
}

/** Says so where the client can read it: to a browser, a plain end looks like a fault. */
function onPlainRefused(socket: Socket): void {
  const text = `${HTTPS_ONLY}: write https:// instead of http://\n`;
  socket.end(`HTTP/1.1 400 Bad Request\r\nConnection: close\r\nContent-Type: text/plain\r\nContent-Length: ${text.length}\r\n\r\n${text}`);
}

async function answer(exchange: Exchange, router: Router<Route>): Promise<void> {
  const found = router.find(exchange.target.path);
  if (found === undefined) throw new Refusal(404, `There is nothing at ${exchange.target.path}`);
  if (exchange.caller.kind === "anybody" && found.route.isPublic !== true) throw new Refusal(401, NAMELESS.message, CHALLENGE);
  exchange.rest = found.rest;
  await found.route.handle(exchange);
}

function refuse(exchange: Exchange, thrown: unknown, log: Logger): void {
  if (thrown instanceof Refusal) return exchange.refuse(thrown);
  const error = toMesarchError(thrown);
  const isBug = error.code === "internal";
  if (isBug) log.error("an HTTP request failed", { path: exchange.target.path, error });
  if (exchange.isAnswered) {
    // Whoever reads it only sees that it ends.
    if (!isBug) log.warn("an HTTP response was cut short", { path: exchange.target.path, error });
    return exchange.breakOff();
  }
  exchange.answer(
    errorTable[error.code].http,
    isBug ? "This failed by an error of the daemon, which is in its log" : error.message,
    error.code === "unauthenticated" ? CHALLENGE : {},
  );
}

const unreadable: Readonly<Record<string, string>> = {
  ERR_HTTP_REQUEST_TIMEOUT: "408 Request Timeout",
  HPE_HEADER_OVERFLOW: "431 Request Header Fields Too Large",
};

/** What came is no request. A connection on which nothing came yet is only waiting to be used. */
function refuseUnreadable(error: NodeJS.ErrnoException, socket: Socket, connections: Connections): void {
  if (error.code === "ERR_HTTP_REQUEST_TIMEOUT" && socket.bytesRead === 0) return;
  if (!socket.writable || connections.isBusy(socket)) return void socket.destroy();
  const status = unreadable[error.code ?? ""] ?? "400 Bad Request";
  const reason = (error as { readonly reason?: string }).reason ?? "";
  socket.end(`HTTP/1.1 ${status}\r\nConnection: close\r\nContent-Type: text/plain\r\nContent-Length: ${Buffer.byteLength(reason)}\r\n\r\n${reason}`);
}
