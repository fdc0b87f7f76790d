/** Identifies a user from the credentials that a trusted framework received and passed on (6.11). */
import { hash, X509Certificate } from "node:crypto";
import { MesarchError } from "../util/base/errors.ts";
import { RecentResults } from "../util/base/recent-results.ts";
import type { EdgeCaller } from "../core/model/access/caller.ts";
import type { PeerCertificate, ServerSecurity } from "../core/interfaces/server-security.ts";
import type { AuthorizeRequest } from "../wire/gen/mesarch/v1/delegation.ts";
import { trustAnchor } from "./trust-anchor.ts";

/** Parsing is synchronous. A chain of our CA takes about 2 KiB. */
const MAX_CHAIN_BYTES = 16 * 1024;

/** A framework asks about each of its callers every few seconds. Dates and revocations are not part of the result, and are checked each time. */
const verifiedChains = new RecentResults<PeerCertificate | undefined>(256);

type Forwarded = Pick<AuthorizeRequest, "authorization" | "certificates">;

/** The returned function rejects with `unauthenticated`. */
export function forwardedUsers(security: ServerSecurity): (credentials: Forwarded) => Promise<EdgeCaller> {
  return (credentials) => identify(security, credentials);
}

async function identify(security: ServerSecurity, { authorization, certificates }: Forwarded): Promise<EdgeCaller> {
  const ca = security.tls?.material()?.ca;
  if (security.tls !== undefined && ca === undefined) throw new MesarchError("unavailable", "this master has no CA certificates yet");
  const isUsed = authorization === undefined && certificates.length > 0;
  const certificate = isUsed && ca !== undefined ? verified(certificates, ca) : undefined;
  const distrust = isUsed && certificate === undefined ? "no CA of the cluster has issued it" : undefined;
  try {
    return await security.callerOf({ certificate, distrust, authorization });
  } catch (error) {
    // Without a connection of its own, the user cannot be asked to connect again with a renewed certificate.
    const isExpired = certificate !== undefined && error instanceof MesarchError && error.code === "unavailable";
    throw isExpired ? new MesarchError("unauthenticated", error.message) : error;
  }
}

function verified(chain: readonly Uint8Array[], ca: string): PeerCertificate | undefined {
  if (chain.reduce((sum, { length }) => sum + length, 0) > MAX_CHAIN_BYTES) return undefined;
  const digests = [ca, ...chain].map((part) => hash("sha256", part, "base64"));
  return verifiedChains.get(hash("sha256", digests.join(), "base64"), () => verify(chain, ca));
}

function verify(chain: readonly Uint8Array[], ca: string): PeerCertificate | undefined {
  try {
    return trustAnchor(chain, ca) === undefined ? undefined : new X509Certificate(chain[0]!).toLegacyObject();
  } catch {
    return undefined;
  }
}
