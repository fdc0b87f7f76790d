/** Reads a user's credentials from a request, and passes them from a standby instance of a framework to the active one. */
import type { IncomingMessage, OutgoingHttpHeaders } from "node:http";
import { isIP } from "node:net";
import { TLSSocket } from "node:tls";
import { MesarchError } from "../../util/base/errors.ts";
import { chainOf } from "../../core/model/access/certificate-chain.ts";
import { isFramework } from "../../security/api-connection.ts";
import type { UserCredentials } from "./users.ts";

/** Marks a forwarded request. Its value lists the user's certificates in base64, and may be empty. */
export const FORWARDED_HEADER = "mesarch-forwarded";
export const CLIENT_ADDRESS_HEADER = "mesarch-forwarded-for";

/** `ownPrincipal` is undefined for a server without TLS. Throws "unauthenticated" for a certificate that is not trusted. */
export function credentialsOf({ headers, socket }: IncomingMessage, ownPrincipal: string | undefined): UserCredentials {
  const { authorization, [FORWARDED_HEADER]: forwarded } = headers;
  const peer = socket instanceof TLSSocket ? socket.getPeerCertificate(true) : undefined;
  if (peer?.raw === undefined || authorization !== undefined) return { authorization };
  const { authorized, authorizationError } = socket as TLSSocket;
  if (!authorized)
    throw new MesarchError("unauthenticated", `authentication failed: the client certificate is not trusted: ${String(authorizationError)}`);
  // Only another instance of this framework may speak for a user.
  if (typeof forwarded !== "string" || ownPrincipal === undefined || !isFramework(peer, ownPrincipal)) return { certificates: chainOf(peer) };
  return { certificates: forwarded.split(",").flatMap((each) => (each === "" ? [] : [Buffer.from(each, "base64")])) };
}

/** Only another instance of this framework may name a client. Without TLS, it cannot be told from other callers. */
export function clientAddressOf({ headers, socket }: IncomingMessage, ownPrincipal: string | undefined): string {
  const named = headers[CLIENT_ADDRESS_HEADER];
  const isInstance = (): boolean =>
    !(socket instanceof TLSSocket) || (socket.authorized && ownPrincipal !== undefined && isFramework(socket.getPeerCertificate(), ownPrincipal));
  return typeof named === "string" && isIP(named) !== 0 && isInstance() ? named : (socket.remoteAddress ?? "");
}

export function forwardedHeaders({ authorization, certificates = [] }: UserCredentials): OutgoingHttpHeaders {
  const chain = certificates.map((each) => Buffer.from(each).toString("base64")).join(",");
  return { [FORWARDED_HEADER]: chain, ...(authorization !== undefined && { authorization }) };
}
