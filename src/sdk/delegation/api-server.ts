/** An HTTP server for the API of a trusted framework. It uses the cluster's TLS, and has the masters authenticate each request. */
import { once } from "node:events";
import { createServer, type IncomingHttpHeaders, type IncomingMessage, type OutgoingHttpHeaders, type ServerResponse } from "node:http";
import { createServer as createSecureServer, type Server as SecureServer } from "node:https";
import type { AddressInfo, Socket } from "node:net";
import { Readable } from "node:stream";
import { pipeline } from "node:stream/promises";
import { delay } from "../../util/async/abort.ts";
import { errorTable, MesarchError, toMesarchError } from "../../util/base/errors.ts";
import { type Consumer, Shares } from "../../util/base/shares.ts";
import { foreignHostName, isCrossOriginChange } from "../../core/model/browser/cross-site.ts";
import { hostPort, isLoopback } from "../../core/model/network/host-port.ts";
import { shareKeyOf } from "../../core/model/bounds/share-key.ts";
import { StoredIdentity } from "../../security/stored-identity.ts";
import { FEATURES_HEADER, NotConnected, readMessage } from "../../security/api-connection.ts";
import { FORWARD_TO_HEADER, sendToActive } from "../../security/api-instances.ts";
import { CLIENT_ADDRESS_HEADER, clientAddressOf, credentialsOf, FORWARDED_HEADER, forwardedHeaders } from "./api-credentials.ts";
import type { User, UserCredentials, Users } from "./users.ts";
import * as keys from "../option-keys.ts";
import { checkOptions } from "../unknown-options.ts";

export interface ApiRequest {
  readonly method: string;
  /** As it was sent, still percent-encoded. */
  readonly path: string;
  readonly query: URLSearchParams;
  readonly headers: IncomingHttpHeaders;
  readonly body: Uint8Array;
  /** The client's IP address, or that of the standby that forwarded the request. */
  readonly address: string;
  /** The client's own IP address, also if a standby has forwarded the request. `serveApi` always sets it. */
  readonly clientAddress?: string;
  /** The client could not reach the active instance, and wants this one only to forward the request. `handle` never gets it. */
  readonly isDetour?: boolean;
  /** In a long response it is replaced every few seconds, so that later checks use the current permissions. */
  readonly user: User;
  /** Fires when the response has ended, the client is gone, or its credentials are no longer valid. */
  readonly signal: AbortSignal;
}

export interface ApiResponse {
  readonly status: number;
  /** The content type defaults to JSON. */
  readonly headers?: OutgoingHttpHeaders | undefined;
  /** An iterable is read as fast as the client reads. */
  readonly body?: string | AsyncIterable<string | Uint8Array> | undefined;
}

export interface ApiServerOptions {
  /** The IP address to listen on. */
  readonly ip: string;
  /** 0 picks a free port. */
  readonly port: number;
  /** The host in `url`. Default: `ip`. */
  readonly advertiseHost?: string | undefined;
  /** The file of the framework's identity. With it the server accepts only TLS. Default: none. */
  readonly identity?: string | undefined;
  readonly users: Pick<Users, "authenticate">;
  /** The paths that only agents may call. Agents may call no others. Default: none. */
  readonly agents?: { readonly hasPath: (path: string) => boolean; readonly users: Pick<Users, "authenticateAgent"> } | undefined;
  /** The other origins whose pages may call the API with an Authorization header, such as a `MasterOrigins`. Default: none. */
  readonly origins?: { has(origin: string): boolean | Promise<boolean> } | undefined;
  /** A `MesarchError` that it throws is sent as `{message, code, remedy}`, with the status of its code. */
  readonly handle: (request: ApiRequest) => Promise<ApiResponse>;
  /** Listed in the header `mesarch-features` of the results and errors of `handle`. A forwarded response keeps its own list. */
  readonly features?: readonly string[] | undefined;
  /** Answers a GET without authentication, for load balancers. Returns undefined for all other paths. */
  readonly handlePublic?: (path: string, headers: IncomingHttpHeaders, query: URLSearchParams) => ApiResponse | undefined;
  /** Returns the URL of the instance that must handle this request, or undefined to handle it here. */
  readonly forwardTo?: (request: ApiRequest) => string | undefined;
  /** Returns the URLs of the other standbys, which are tried if the instance from `forwardTo` cannot be reached. Default: none. */
  readonly otherStandbys?: () => readonly string[];
  /**
   * Whether `handle` only waits for a change on this path. The caller is then authenticated again before it gets the response, and not
   * periodically during the wait. Each such path has its own limit of open requests, so there must be few. Default: no path.
   */
  readonly isLongPoll?: ((path: string) => boolean) | undefined;
  /** Receives unexpected errors, of which the client learns no details. */
  readonly onError?: (error: unknown) => void;
}

export interface ApiServer extends AsyncDisposable {
  /** Publish it as the framework's `webuiUrl`. */
  readonly url: string;
}

const MAX_BODY_BYTES = 4 * 1024 * 1024;
/** One address may have this many, which leaves room for others. */
const CONNECTIONS = 2_048;
/** Open requests, and the bytes of their bodies. One caller gets a share of each (13.17). */
const REQUESTS = 512;
const BODY_BYTES = 64 * 1024 * 1024;
const RECHECK_MS = 2_000;
/** Every agent may have a long poll open, so their requests have a pool of their own, and are checked again less often. */
const AGENT_REQUESTS = 16_384;
const REQUESTS_PER_AGENT = 32;
/** The connections of agents that stay open between requests. Further ones end with their request. */
const AGENT_CONNECTIONS = 1_024;
const CONNECTIONS_PER_AGENT = 4;
const AGENT_RECHECK_MS = 30_000;
/** A connection that sends nothing is closed after this long. */
const HEADERS_MS = 10_000;
const FORWARDED_REQUEST_HEADERS = ["accept", "content-type", "idempotency-key", "sec-mesarch-client", "traceparent", "tracestate"];
const SAFE_HEADERS = { "content-type": "application/json; charset=utf-8", "x-content-type-options": "nosniff", "cache-control": "no-store" };

/** Browser credentials are not allowed, because a browser would send its user's certificate or password for any page of that origin. */
const PREFLIGHT_HEADERS = {
  "access-control-allow-methods": "GET, POST, PUT, DELETE",
  "access-control-allow-headers": `authorization, content-type, idempotency-key, ${FORWARD_TO_HEADER}`,
  "access-control-max-age": "600",
};

/** Rejects with "conflict" if the port is in use. */
export async function serveApi(options: ApiServerOptions): Promise<ApiServer> {
  checkOptions("serveApi", options, keys.API_SERVER);
  const { ip, port, advertiseHost = ip } = options;
  // The framework's sessions renew the certificate. This object only reloads the file.
  const identity = options.identity === undefined ? undefined : new StoredIdentity({ path: options.identity });
  const timeouts = { headersTimeout: HEADERS_MS, keepAliveTimeout: HEADERS_MS, requestTimeout: 60_000, connectionsCheckingInterval: HEADERS_MS };
  const server =
    identity === undefined
      ? createServer(timeouts)
      : createSecureServer({ ...timeouts, ...identity.material(), requestCert: true, rejectUnauthorized: false, handshakeTimeout: HEADERS_MS });
  let used = identity?.material();
  server.prependListener("connection", () => {
    const material = identity?.material();
    if (material !== used) (server as SecureServer).setSecureContext((used = material)!);
  });
  const requests = new RequestHandler(options, identity);
  server.on("connection", (socket: Socket) => requests.admit(socket));
  server.on("request", (request: IncomingMessage, response: ServerResponse) => void requests.serve(request, response));
  await once(server.listen(port, ip), "listening").catch((cause: unknown) => {
    throw new MesarchError("conflict", `cannot listen on ${hostPort(ip, port)}: ${(cause as Error).message}`, {
      remedy: "Stop the process that uses this port, or choose another one.",
    });
  });
  return {
    url: `${identity === undefined ? "http" : "https"}://${hostPort(advertiseHost, (server.address() as AddressInfo).port)}`,
    async [Symbol.asyncDispose](): Promise<void> {
      server.close();
      server.closeAllConnections();
    },
  };
}

class RequestHandler {
  readonly #options: ApiServerOptions;
  readonly #identity: StoredIdentity | undefined;
  readonly #requests = new Shares(REQUESTS);
  /** By path. All ingresses are one caller, so their polls of one kind must not use up their share for another. */
  readonly #longPolls = new Map<string, Shares>();
  readonly #bodyBytes = new Shares(BODY_BYTES);
  readonly #agentRequests = new Shares(AGENT_REQUESTS, REQUESTS_PER_AGENT);
  readonly #connections = new Shares(CONNECTIONS);
  readonly #agentConnections = new Shares(AGENT_CONNECTIONS, CONNECTIONS_PER_AGENT);
  /** The connections that count in one of these two pools. The key also identifies the TLS socket that wraps one. */
  readonly #counted = new Map<string, { readonly pool: Shares; readonly consumer: Consumer }>();

  constructor(options: ApiServerOptions, identity: StoredIdentity | undefined) {
    this.#options = options;
    this.#identity = identity;
  }

  admit(socket: Socket): void {
    if (!this.#count(socket, this.#connections, { key: socket.remoteAddress ?? "", tier: "open" })) socket.destroy();
  }

  /** Moves the connection to this pool. If that has no room, it returns false, and the connection counts in none. */
  #count(socket: Socket, pool: Shares, consumer: Consumer): boolean {
    const key = connectionKey(socket);
    this.#uncount(key);
    if (socket.destroyed || !pool.tryAcquire(consumer)) return false;
    const entry = { pool, consumer };
    this.#counted.set(key, entry);
    socket.once("close", () => this.#counted.get(key) === entry && this.#uncount(key));
    return true;
  }

  #uncount(key: string): void {
    const entry = this.#counted.get(key);
    this.#counted.delete(key);
    entry?.pool.release(entry.consumer);
  }

  /** Agents must not use up the connections of users. One that is not kept is bounded by the pool of agents' requests. */
  #keepsAgentConnection({ socket, headers }: IncomingMessage, consumer: Consumer): boolean {
    if (this.#counted.get(connectionKey(socket))?.pool === this.#agentConnections) return headers.connection !== "close";
    if (headers.connection !== "close") return this.#count(socket, this.#agentConnections, consumer);
    this.#uncount(connectionKey(socket));
    return false;
  }

  /** Never rejects. */
  async serve(incoming: IncomingMessage, outgoing: ServerResponse): Promise<void> {
    const end = new AbortController();
    outgoing.once("close", () => end.abort());
    using held = new DisposableStack();
    try {
      const { origin } = incoming.headers;
      const isAllowedOrigin = origin !== undefined && (await this.#options.origins?.has(origin)) === true;
      const responding = this.#respond(incoming, outgoing, isAllowedOrigin, end, held);
      const { status, headers, body } = await responding.catch((error: unknown) => this.#errorResponse(error, end.signal));
      const cors = isAllowedOrigin && { "access-control-allow-origin": origin, vary: "origin" };
      outgoing.writeHead(status, { ...SAFE_HEADERS, ...headers, ...cors, ...(!incoming.complete && { connection: "close" }) });
      if (typeof body !== "object") return void outgoing.end(body);
      outgoing.flushHeaders();
      await pipeline(Readable.from(body, { highWaterMark: 1 }), outgoing, { signal: end.signal });
    } catch {
      // The response is incomplete, and the client must see that.
      outgoing.destroy();
    }
  }

  async #respond(
    incoming: IncomingMessage,
    outgoing: ServerResponse,
    isAllowedOrigin: boolean,
    end: AbortController,
    held: DisposableStack,
  ): Promise<ApiResponse> {
    const { ip, advertiseHost = ip, users, agents, handle, handlePublic, forwardTo, features } = this.#options;
    const { method = "GET", url: target = "/", headers, socket } = incoming;
    const foreign = isLoopback(ip) ? foreignHostName(headers.host, advertiseHost) : undefined;
    if (foreign !== undefined) throw new MesarchError("refused", `this loopback address does not serve the host name ${foreign}: use localhost`);
    if (isAllowedOrigin && method === "OPTIONS") return { status: 204, headers: PREFLIGHT_HEADERS };
    if (!isAllowedOrigin && isCrossOriginChange(method, headers.origin, headers.host)) {
      throw new MesarchError("refused", `cross-origin requests from ${headers.origin} may not change anything`);
    }
    const [path = ""] = target.split("?", 1);
    const isRead = method === "GET" || method === "HEAD";
    const open = isRead ? handlePublic?.(path, headers, new URLSearchParams(target.slice(path.length))) : undefined;
    if (open !== undefined) return open;

    const address = socket.remoteAddress ?? "";
    const credentials = credentialsOf(incoming, this.#identity?.identity?.grant?.principal);
    const authenticating = acquire(this.#requests, { key: address, tier: this.#identity === undefined ? "open" : "unauthenticated" }, 1, "requests");
    const isForAgents = agents?.hasPath(path) === true;
    const authenticate = (): Promise<User> => (isForAgents ? agents.users.authenticateAgent(credentials) : users.authenticate(credentials));
    let user = await authenticate().finally(authenticating);
    const consumer: Consumer = user.principal === "" ? { key: address, tier: "open" } : { key: shareKeyOf(user), tier: "user" };
    const isLongPoll = this.#options.isLongPoll?.(path) === true;
    const ofUsers = isLongPoll ? this.#longPolls.getOrInsertComputed(path, () => new Shares(REQUESTS)) : this.#requests;
    held.defer(acquire(isForAgents ? this.#agentRequests : ofUsers, consumer, 1, "requests"));
    if (isForAgents && !this.#keepsAgentConnection(incoming, consumer)) outgoing.setHeader("connection", "close");
    const declared = headers["transfer-encoding"] === undefined ? Number(headers["content-length"] ?? 0) : MAX_BODY_BYTES;
    if (declared > MAX_BODY_BYTES) return tooLarge();
    held.defer(acquire(this.#bodyBytes, consumer, declared, "request bodies"));
    const body = await readMessage(incoming, MAX_BODY_BYTES).catch(() => undefined);
    if (body === undefined) return tooLarge();

    const { signal } = end;
    const keepChecking = (): void =>
      void this.#recheck(authenticate, isForAgents ? AGENT_RECHECK_MS : RECHECK_MS, end, (current) => void (user = current));
    if (!isLongPoll) keepChecking();
    const isDetour = FORWARD_TO_HEADER in headers;
    const clientAddress = clientAddressOf(incoming, this.#identity?.identity?.grant?.principal);
    const request: ApiRequest = {
      ...{ method, path, query: new URLSearchParams(target.slice(path.length)), headers, body, address, clientAddress, isDetour, signal },
      get user(): User {
        return user;
      },
    };
    const active = FORWARDED_HEADER in headers && !isDetour ? undefined : forwardTo?.(request);
    if (isDetour && active !== headers[FORWARD_TO_HEADER]) throw new NotConnected("unavailable", "this is not a standby of the requested instance");
    if (active !== undefined) return this.#forward(active, target, request, credentials);
    if (features !== undefined) outgoing.setHeader(FEATURES_HEADER, features.join(","));
    const response = await handle(request);
    if (!isLongPoll) return response;
    signal.throwIfAborted();
    user = await authenticate();
    keepChecking();
    return response;
  }

  /** Ends the response when the credentials become invalid. An outage of the masters does not end it. */
  async #recheck(authenticate: () => Promise<User>, intervalMs: number, end: AbortController, onUser: (user: User) => void): Promise<void> {
    while (!end.signal.aborted) {
      try {
        await delay(intervalMs, end.signal);
        onUser(await authenticate());
      } catch (error) {
        if (!errorTable[toMesarchError(error).code].retryable) end.abort(error);
      }
    }
  }

  async #forward(base: string, target: string, request: ApiRequest, credentials: UserCredentials): Promise<ApiResponse> {
    const { method, headers, body, signal } = request;
    const identity = this.#identity;
    if (identity !== undefined && !base.startsWith("https:")) throw new MesarchError("unavailable", "the active instance does not use TLS yet");
    const passed = Object.fromEntries(FORWARDED_REQUEST_HEADERS.flatMap((name) => (name in headers ? [[name, headers[name]]] : [])));
    const principal = identity?.identity?.grant?.principal ?? "";
    const isReplaced = (): boolean => !this.#forwardsTo(base, request);
    const options = { base, method, target, body, signal, isReplaced, principal, material: identity?.material() };
    // A request passes at most two standbys.
    const standbys = (): readonly string[] => (FORWARDED_HEADER in headers ? [] : (this.#options.otherStandbys?.() ?? []));
    const added = { ...forwardedHeaders(credentials), [CLIENT_ADDRESS_HEADER]: request.clientAddress };
    const response = await sendToActive({ ...options, headers: { ...passed, ...added } }, { standbys });
    const { connection: _connection, "transfer-encoding": _encoding, "keep-alive": _keepAlive, ...returned } = response.headers;
    return { status: response.statusCode!, headers: returned, body: response };
  }

  #forwardsTo(base: string, request: ApiRequest): boolean {
    try {
      return this.#options.forwardTo?.(request) === base;
    } catch {
      // The client gets this error when it retries.
      return false;
    }
  }

  #errorResponse(error: unknown, signal: AbortSignal): ApiResponse {
    const isExpected = error instanceof MesarchError && error.code !== "internal";
    if (!isExpected && !signal.aborted) this.#options.onError?.(error);
    const { code, message, remedy } = isExpected ? error : new MesarchError("internal", "internal error; see the framework's log");
    const headers =
      code === "unauthenticated" ? { "www-authenticate": 'Basic realm="mesarch"' } : error instanceof NotConnected ? { "retry-after": "1" } : {};
    return { status: errorTable[code].http, headers, body: JSON.stringify({ message, code, remedy }) };
  }
}

/** Returns the function that releases the amount. Throws "exhausted" past the caller's share. */
function acquire(pool: Shares, consumer: Consumer, amount: number, what: string): () => void {
  if (!pool.tryAcquire(consumer, amount)) throw new MesarchError("exhausted", `too many ${what} of this caller are in progress; try again`);
  return () => pool.release(consumer, amount);
}

function connectionKey({ remoteAddress, remotePort, localAddress }: Socket): string {
  return `${remoteAddress} ${remotePort} ${localAddress}`;
}

function tooLarge(): ApiResponse {
  return { status: 413, body: JSON.stringify({ message: `the request body is larger than ${MAX_BODY_BYTES} bytes`, code: "invalid" }) };
}
