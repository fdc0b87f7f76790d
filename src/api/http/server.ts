/** A daemon's HTTP/1.1 server. It handles connections, framing, authentication and routing; the routes produce the responses. */
import { createServer, type IncomingMessage, type Server, type ServerResponse } from "node:http";
import type { Socket } from "node:net";
import { errorTable, MesarchError, toMesarchError } from "../../util/base/errors.ts";
import { openFileLimit } from "../../util/files/open-files.ts";
import { deadPeers } from "./dead-peers.ts";
import { type HostPort, hostPort, isLoopback } from "../../core/model/network/host-port.ts";
import { AUTHENTICATION_REQUIRED } from "../../core/model/access/authentication-required.ts";
import { limits } from "../../core/model/bounds/limits.ts";
import { HTTPS_ONLY } from "../../core/model/sdk-http.ts";
import { ANONYMOUS } from "../../core/model/access/caller.ts";
import type { ServerSecurity } from "../../core/interfaces/server-security.ts";
import { openSecurePort, type SecurePort } from "../transport/secure-port.ts";
import type { Logger } from "../../telemetry/logs/logger.ts";
import { Connections } from "./connections.ts";
import { Exchange } from "./exchange.ts";
import { rejectCrossSiteRequests, rejectCrossOriginScripts } from "./cross-origin.ts";
import { HttpError } from "./http-error.ts";
import { LibprocessPeers } from "./libprocess-peers.ts";
import { answerPreflight, sendJsonError, setBrowserHeaders } from "./browser/cors.ts";
import { type RouteMatch, Router } from "./router.ts";
import { MemoryPool } from "../transport/memory-pool.ts";
import { Shares } from "../../util/base/shares.ts";
import { pools } from "../../core/model/bounds/pools.ts";
import { balanceConnections } from "../transport/balance-connections.ts";

export interface Route {
  /** A path prefix, such as "/api/v1". The longest matching route wins. */
  readonly path: string;
  /** Whether unauthenticated callers may use the route. */
  readonly isPublic?: boolean | undefined;
  /** Whether pages use the route. It then has CORS for the origins of `allowsOrigin`, and reports errors as JSON. */
  readonly forBrowsers?: boolean | undefined;
  readonly handle: (exchange: Exchange) => void | Promise<void>;
}

/** Mesos uses a different realm for each path, but its clients accept this one for all. */
const CHALLENGE = { "WWW-Authenticate": 'Basic realm="mesarch"' };

/** A Unix domain socket. Its clients are local and do not use TLS. */
export interface UnixSocket {
  readonly path: string;
}

export interface HttpServerOptions {
  /** Port 0 selects a free port. */
  readonly listen: HostPort | UnixSocket;
  /** The advertised host name. */
  readonly hostname: string;
  /** The daemon's name as an optional path prefix: "master" or "slave(1)". */
  readonly daemon: string;
  readonly routes: readonly Route[];
  readonly log: Logger;
  /** If absent, the server uses neither authentication nor TLS. */
  readonly security?: ServerSecurity | undefined;
  /** Whether a page of this origin may use the routes for browsers. */
  readonly allowsOrigin?: ((origin: string, scheme: Exchange["scheme"]) => boolean) | undefined;
  /** The timeout for receiving the headers of a request. */
  readonly headersMs?: number;
  /** Records the peers that use the old protocol of Mesos. Without it, they are only logged. */
  readonly libprocessPeers?: LibprocessPeers | undefined;
}

const OPEN: ServerSecurity = { callerOf: () => ANONYMOUS };

export interface HttpServer {
  /** 0 for a Unix domain socket. */
  readonly port: number;
  /** Ends all connections and stops listening. */
  close(): void;
}

export async function openHttpServer(options: HttpServerOptions): Promise<HttpServer> {
  const { listen, hostname, daemon, routes, log, security = OPEN, headersMs = limits.requestHeadersMs } = options;
  const { libprocessPeers = new LibprocessPeers(log) } = options;
  let secured: SecurePort | undefined;
  const distrust: SecurePort["distrust"] = (peer) => secured?.distrust(peer);
  const router = new Router(daemon, routes);
  const connectionLimit = Math.min(limits.connections, Math.floor(openFileLimit() * limits.httpConnectionsShare));
  // Evict idle connections before the hard limit, at which every new connection is dropped.
  const connections = new Connections(Math.floor(connectionLimit * 0.9));
  const isUnix = "path" in listen;
  const streams = new Shares(limits.connections, limits.streamsPerPrincipal);
  const shared = { connections, memory: new MemoryPool(pools.requestMemory), streams, files: new Shares(Math.ceil(connectionLimit / 3)), isUnix };
  const addressing = { hostname, isLocal: !isUnix && isLoopback(listen.host) };
  const serve = async (exchange: Exchange): Promise<void> => {
    if (exchange.isDisconnected) return;
    const match = router.find(exchange.target.path);
    if (match === undefined) libprocessPeers.noteRequest(exchange);
    const forBrowsers = match?.route.forBrowsers === true;
    try {
      const origin = forBrowsers ? exchange.header("origin") : undefined;
      const isAllowedOrigin = origin !== undefined && options.allowsOrigin?.(origin, exchange.scheme) === true;
      if (forBrowsers) setBrowserHeaders(exchange, isAllowedOrigin ? origin : undefined);
      rejectCrossSiteRequests(exchange, addressing, isAllowedOrigin);
      if (forBrowsers && exchange.method === "OPTIONS") return answerPreflight(exchange, isAllowedOrigin);
      const found = exchange.identify(security, distrust);
      if (found !== undefined) await found;
      exchange.admit();
      if (exchange.caller.kind !== "anybody") secured?.identified(exchange.peer);
      rejectCrossOriginScripts(exchange);
      await dispatch(exchange, match);
    } catch (thrown) {
      sendError(exchange, thrown, log, forBrowsers);
    } finally {
      exchange.releaseBody();
    }
  };
  const server = createServer({
    // A client may reuse a connection after minutes, and a SUBSCRIBE response lasts as long as both sides run.
    keepAliveTimeout: 0,
    requestTimeout: 0,
    headersTimeout: headersMs,
    connectionsCheckingInterval: headersMs / 2,
    maxHeaderSize: limits.requestHeadersBytes,
    // TCP keepalive detects a dead peer only on an idle connection. `deadPeers` covers the others.
    keepAlive: true,
    keepAliveInitialDelay: 20_000,
    noDelay: true,
    // Mesos does not require the Host header either.
    requireHostHeader: false,
  });
  if (!isUnix && security.tls === undefined) balanceConnections(server, connectionLimit);
  else server.maxConnections = connectionLimit;
  server.on("connection", (socket: Socket) => connections.opened(socket));
  server.on("request", (request, response) => void serve(new Exchange(request, response, shared)));
  // With `Expect: 100-continue`, a request can be rejected before its body is sent.
  server.on("checkContinue", (request: IncomingMessage, response: ServerResponse) => {
    void serve(new Exchange(request, response, shared, () => response.writeContinue()));
  });
  server.on("clientError", (error, socket) => rejectMalformed(error, socket as Socket, connections));
  const { tls, isNeighbour } = security;
  if (isUnix || tls === undefined) await listening(server, listen);
  else {
    const onSocket = (socket: Socket): void => void server.emit("connection", socket);
    // The TLS port does the listening. This event makes the HTTP server track its connections and enforce the header timeout.
    server.emit("listening");
    secured = await openSecurePort({
      listen,
      tls,
      protocol: "http/1.1",
      maxConnections: connectionLimit,
      onSocket,
      onPlainRefused: (socket) => {
        libprocessPeers.notePlaintext(socket);
        onPlainRefused(socket);
      },
      isNeighbour,
    }).catch((error: Error) => {
      server.close();
      throw listenError(listen, error);
    });
  }
  const { port } = isUnix ? { port: 0 } : (secured ?? (server.address() as { readonly port: number }));
  const deadPeerTimer = setInterval(
    () => void (!isUnix && connections.hasOpenRequests && deadPeers(port).then((peers) => connections.closePeers(peers))),
    limits.silentPeersMs,
  );
  deadPeerTimer.unref();
  return {
    port,
    close: () => {
      clearInterval(deadPeerTimer);
      secured?.close();
      server.close();
      server.closeAllConnections();
    },
  };
}

function listening(server: Server, listen: HostPort | UnixSocket): Promise<void> {
  return new Promise((resolve, reject) => {
    server.once("error", (cause) => reject(listenError(listen, cause)));
    // Any local user may connect to the socket, because access is checked for each request.
    server.listen({ ...listen, ...("path" in listen && { readableAll: true, writableAll: true }) }, resolve);
  });
}

function listenError(listen: HostPort | UnixSocket, cause: Error): MesarchError {
  const address = "path" in listen ? listen.path : hostPort(listen.host, listen.port);
  const remedy =
    "path" in listen
      ? "Choose another path."
      : "If another process uses the port, stop it, or choose another port with --http-port; 0 switches the HTTP API off.";
  return new MesarchError("unavailable", `cannot listen on ${address} for the HTTP API: ${cause.message}`, { remedy, cause });
}

/** Rejects plain HTTP with a readable response, because a browser shows a closed connection as a network error. */
function onPlainRefused(socket: Socket): void {
  const text = `${HTTPS_ONLY}: write https:// instead of http://\n`;
  socket.end(`HTTP/1.1 400 Bad Request\r\nConnection: close\r\nContent-Type: text/plain\r\nContent-Length: ${text.length}\r\n\r\n${text}`);
}

async function dispatch(exchange: Exchange, found: RouteMatch<Route> | undefined): Promise<void> {
  if (found === undefined) throw new HttpError(404, `Not found: ${exchange.target.path}`);
  if (exchange.caller.kind === "anybody" && found.route.isPublic !== true) throw new HttpError(401, AUTHENTICATION_REQUIRED.message, CHALLENGE);
  exchange.rest = found.rest;
  await found.route.handle(exchange);
}

function sendError(exchange: Exchange, thrown: unknown, log: Logger, asJson: boolean): void {
  if (thrown instanceof HttpError) return asJson ? sendJsonError(exchange, thrown) : exchange.refuse(thrown);
  const error = toMesarchError(thrown);
  const isBug = error.code === "internal";
  if (isBug) log.error("an HTTP request failed", { path: exchange.target.path, error });
  if (exchange.hasResponded) {
    // The response has started, so the client only sees the connection close.
    if (!isBug) log.warn("an HTTP response was cut short", { path: exchange.target.path, error });
    return exchange.abort();
  }
  const shown = isBug ? new MesarchError("internal", "Internal error; see the daemon's log") : error;
  if (asJson) sendJsonError(exchange, shown);
  else exchange.answer(errorTable[shown.code].http, shown.message, shown.code === "unauthenticated" ? CHALLENGE : {});
}

const clientErrorStatuses: Readonly<Record<string, string>> = {
  ERR_HTTP_REQUEST_TIMEOUT: "408 Request Timeout",
  HPE_HEADER_OVERFLOW: "431 Request Header Fields Too Large",
};

/** Rejects a malformed or incomplete request. A connection that has sent nothing yet is idle and stays open. */
function rejectMalformed(error: NodeJS.ErrnoException, socket: Socket, connections: Connections): void {
  if (error.code === "ERR_HTTP_REQUEST_TIMEOUT" && socket.bytesRead === 0) return;
  if (!socket.writable || connections.isBusy(socket)) return void socket.destroy();
  const status = clientErrorStatuses[error.code ?? ""] ?? "400 Bad Request";
  const reason = (error as { readonly reason?: string }).reason ?? "";
  socket.end(`HTTP/1.1 ${status}\r\nConnection: close\r\nContent-Type: text/plain\r\nContent-Length: ${Buffer.byteLength(reason)}\r\n\r\n${reason}`);
}
