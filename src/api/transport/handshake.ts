/** Keeps the facts of a TLS handshake with its socket, so that each request on the connection can check them again. */
import type { Handshake } from "../../core/interfaces/server-security.ts";

interface LinkedCertificate {
  readonly raw: Uint8Array;
  readonly issuerCertificate: LinkedCertificate;
}

/** The part of Node's `TLSSocket` that is needed here. */
interface SecureSocket {
  getPeerCertificate(detailed: true): LinkedCertificate;
}

/** A property and not a WeakMap, because an HTTP/2 session exposes only a proxy of its socket. */
const HANDSHAKE = Symbol("handshake");

/** `ca`: the CA certificates that the client was verified against. */
export function recordHandshake(socket: SecureSocket, ca: string): void {
  const handshake: Handshake = { atMs: Date.now(), ca, chain: () => chainOf(socket) };
  Object.assign(socket, { [HANDSHAKE]: handshake });
}

/** Returns undefined for a plaintext connection. */
export function handshakeOf(socket: object | undefined): Handshake | undefined {
  return (socket as { readonly [HANDSHAKE]?: Handshake } | undefined)?.[HANDSHAKE];
}

function chainOf(socket: SecureSocket): Uint8Array[] {
  const chain = new Set<LinkedCertificate>();
  // A root is its own issuer, and a closed socket has no certificate.
  for (let each = socket.getPeerCertificate(true); each?.raw !== undefined && !chain.has(each); each = each.issuerCertificate) chain.add(each);
  return [...chain].map(({ raw }) => raw);
}
