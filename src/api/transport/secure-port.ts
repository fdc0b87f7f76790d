/**
 * A listener that accepts TLS and, while a cluster migrates to TLS, plaintext too. The first byte of a connection identifies
 * which one it uses. The resulting sockets are passed to a gRPC or HTTP server.
 */
import { createServer, type Server, type Socket } from "node:net";
import { createServer as createTlsServer, type TLSSocket } from "node:tls";
import { PacedQueue } from "./paced-queue.ts";
import { scaled, startTimeout } from "../../util/async/timeout.ts";
import { Groups } from "../../util/base/groups.ts";
import type { HostPort } from "../../core/model/network/host-port.ts";
import type { ServerSecurity } from "../../core/interfaces/server-security.ts";
import { recordHandshake } from "./handshake.ts";
import { noteIfExpired } from "../../util/net/expired-agents.ts";

const HANDSHAKE = 0x16;
const HANDSHAKE_MS = 10_000;
/** The first step of a handshake takes about a millisecond. */
const HANDSHAKES_PER_TURN = 4;

export interface SecurePortOptions {
  readonly listen: HostPort;
  readonly tls: NonNullable<ServerSecurity["tls"]>;
  readonly protocol: "h2" | "http/1.1";
  readonly maxConnections: number;
  /** The time limit of a TLS handshake. */
  readonly handshakeMs?: number;
  readonly onSocket: (socket: Socket) => void;
  readonly isNeighbour?: ServerSecurity["isNeighbour"];
  /** Receives a rejected plaintext connection, so that the server can report the error in its own protocol. */
  readonly onPlainRefused: (socket: Socket) => void;
}

export interface SecurePort {
  readonly port: number;
  /** Returns the reason why this peer's client certificate is not trusted, if any. */
  distrust(peer: string): string | undefined;
  /** Returns the reason why all requests of this peer are rejected regardless of credentials, if any. */
  refusal(peer: string): string | undefined;
  /** Marks the peer as authenticated. Only unauthenticated connections are evicted when the port is full. */
  identified(peer: string): void;
  /** Stops listening, and closes the unauthenticated connections. */
  close(): void;
}

/** Rejects with the system's error. */
export async function openSecurePort(options: SecurePortOptions): Promise<SecurePort> {
  const { listen, tls, protocol, maxConnections, handshakeMs = scaled(HANDSHAKE_MS), onSocket } = options;
  const unauthenticated = new UnauthenticatedConnections(maxConnections);
  const distrusted: Notes = new Map();
  const refused: Notes = new Map();
  /** The CA certificates that a handshake began with; they may be reloaded before it ends. */
  const trustedAtAccept: Notes = new Map();
  /** Node's own limit also counts the stalls of this process, so it serves only as a last resort: its default is two minutes. */
  const cancelTimeouts = new Map<string, () => void>();
  const endTimeout = (key: string): void => {
    cancelTimeouts.get(key)?.();
    cancelTimeouts.delete(key);
  };
  const secure = createTlsServer({ ALPNProtocols: [protocol], requestCert: true, rejectUnauthorized: false });
  secure.on("secureConnection", (socket) => {
    endTimeout(connectionKey(socket));
    const why = untrustedReason(socket);
    if (why !== undefined) note(distrusted, socket, why);
    noteIfExpired(socket);
    recordHandshake(socket, trustedAtAccept.get(peerOf(socket))?.why ?? "");
    onSocket(socket);
  });
  // TLS has already reported the failure to the client.
  secure.on("tlsClientError", (_error, socket) => socket.destroy());
  let used: unknown;
  const begin = (socket: Socket, first: Buffer): void => {
    if (socket.destroyed) return;
    if (first[0] === HANDSHAKE) {
      const material = tls.material();
      if (material === undefined) return void socket.destroy();
      if (material !== used) secure.setSecureContext((used = material) as typeof material);
      note(trustedAtAccept, socket, material.ca);
      const key = connectionKey(socket);
      const cancel = startTimeout(handshakeMs, () => socket.destroy());
      cancelTimeouts.set(key, cancel);
      socket.once("close", () => (cancelTimeouts.get(key) === cancel ? endTimeout(key) : cancel()));
      secure.emit("connection", socket);
    } else if (tls.isOptional || (tls.isPlainFromHere === true && isLocalPeer(socket, options.isNeighbour))) {
      onSocket(socket);
      setImmediate(() => socket.resume());
    } else {
      note(refused, socket, "this port takes TLS only: show a certificate (mesarch login), or a token over TLS");
      options.onPlainRefused(socket);
      setImmediate(() => socket.resume());
    }
  };
  const handshakes = new PacedQueue(HANDSHAKES_PER_TURN, setImmediate);
  const server = createServer({ noDelay: true, keepAlive: true, keepAliveInitialDelay: 20_000 }, (socket) => {
    unauthenticated.add(socket);
    socket.on("error", () => {});
    socket.once("data", (first: Buffer) => {
      socket.pause();
      socket.unshift(first);
      const cancel = handshakes.add(socket.remoteAddress ?? "", () => begin(socket, first));
      socket.once("close", cancel);
    });
  });
  server.maxConnections = maxConnections;
  await listening(server, listen);
  return {
    port: (server.address() as { readonly port: number }).port,
    distrust: (peer) => distrusted.get(peer)?.why,
    refusal: (peer) => refused.get(peer)?.why,
    identified: (peer) => unauthenticated.identified(peer),
    close: () => {
      server.close();
      unauthenticated.end();
    },
  };
}

/**
 * Tracks connections that are not authenticated yet: idle, in a handshake, or without a certificate. They must not lock out
 * other clients, so a new connection evicts the oldest one of the address that has the most (13.17).
 */
class UnauthenticatedConnections {
  readonly #maxConnections: number;
  /** The number of open connections, including authenticated ones. */
  #open = 0;
  /** The unauthenticated sockets, grouped by remote address. */
  readonly #sockets = new Groups<Socket>();
  readonly #byPeer = new Map<string, Set<Socket>>();

  constructor(maxConnections: number) {
    this.#maxConnections = maxConnections;
  }

  add(socket: Socket): void {
    if (this.#sockets.size >= this.#maxConnections / 2 || this.#open >= this.#maxConnections - 1) this.#endOldest();
    const peer = peerOf(socket);
    this.#open += 1;
    this.#sockets.add(socket.remoteAddress ?? "", socket);
    this.#byPeer.set(peer, (this.#byPeer.get(peer) ?? new Set()).add(socket));
    socket.once("close", () => {
      this.#open -= 1;
      this.#sockets.delete(socket);
      const others = this.#byPeer.get(peer);
      if (others?.delete(socket) === true && others.size === 0) this.#byPeer.delete(peer);
    });
  }

  identified(peer: string): void {
    for (const socket of this.#byPeer.get(peer) ?? []) this.#sockets.delete(socket);
    this.#byPeer.delete(peer);
  }

  end(): void {
    while (this.#sockets.size > 0) this.#endOldest();
  }

  #endOldest(): void {
    const oldest = this.#sockets.oldestOfLargest();
    if (oldest === undefined) return;
    this.#sockets.delete(oldest);
    oldest.destroy();
  }
}

/** Keyed by the client's address and port. One key can have several connections, to different local addresses. */
type Notes = Map<string, { readonly why: string; connections: number }>;

/** Stores a value for the socket's peer until its last connection closes. */
function note(notes: Notes, socket: Socket, why: string): void {
  const peer = peerOf(socket);
  const noted = notes.get(peer) ?? { why, connections: 0 };
  noted.connections += 1;
  notes.set(peer, noted);
  socket.once("close", () => {
    noted.connections -= 1;
    if (noted.connections === 0) notes.delete(peer);
  });
}

/** The same for a TLS socket and for the socket below it. */
function connectionKey(socket: Socket): string {
  return `${peerOf(socket)} ${socket.localAddress}`;
}

function listening(server: Server, listen: HostPort): Promise<void> {
  return new Promise((resolve, reject) => {
    server.once("error", reject);
    server.listen({ ...listen }, () => {
      server.off("error", reject);
      resolve();
    });
  });
}

function untrustedReason(socket: TLSSocket): string | undefined {
  if (socket.authorized || Object.keys(socket.getPeerCertificate()).length === 0) return undefined;
  const code = String(socket.authorizationError);
  const clock = `the server's clock shows ${new Date().toISOString().slice(0, 10)}`;
  const remedy = "get a new one with mesarch login, or for an agent with a new --join-token";
  if (code === "CERT_HAS_EXPIRED") return `it has expired (${clock}): correct that clock, or ${remedy}`;
  if (code === "CERT_NOT_YET_VALID") return `it is not valid yet (${clock}): compare the clocks of the server and of the host that issued it`;
  return `it was not issued by a CA of this cluster (${code}), or that CA was replaced: ${remedy}`;
}

/** Whether the peer is a process on this host. */
export function isLocalPeer(
  { remoteAddress, localAddress }: Pick<Socket, "remoteAddress" | "localAddress">,
  isNeighbour?: ServerSecurity["isNeighbour"],
): boolean {
  if (remoteAddress === undefined) return false;
  // A dual-stack listener reports IPv4 peers as IPv4-mapped IPv6 addresses.
  return remoteAddress === localAddress || isNeighbour?.(remoteAddress.replace(/^::ffff:/, "")) === true;
}

/** Formats the peer's address as gRPC does. */
export function peerOf({ remoteAddress = "", remotePort = 0 }: Pick<Socket, "remoteAddress" | "remotePort">): string {
  return `${remoteAddress}:${remotePort}`;
}
