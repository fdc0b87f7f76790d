/** Keeps the facts of a TLS handshake with its socket, so that each request on the connection can check them again. */
import type { Handshake } from "../../core/interfaces/server-security.ts";
import { chainOf, type LinkedCertificate } from "../../core/model/access/certificate-chain.ts";

/** The part of Node's `TLSSocket` that is needed here. */
interface SecureSocket {
  getPeerCertificate(detailed: true): LinkedCertificate;
}

/** A property and not a WeakMap, because an HTTP/2 session exposes only a proxy of its socket. */
const HANDSHAKE = Symbol("handshake");

/** `ca`: the CA certificates that the client was verified against. */
export function recordHandshake(socket: SecureSocket, ca: string): void {
  const handshake: Handshake = { atMs: Date.now(), ca, chain: () => chainOf(socket.getPeerCertificate(true)) };
  Object.assign(socket, { [HANDSHAKE]: handshake });
}

/** Returns undefined for a plaintext connection. */
export function handshakeOf(socket: object | undefined): Handshake | undefined {
  return (socket as { readonly [HANDSHAKE]?: Handshake } | undefined)?.[HANDSHAKE];
}
