/** Finds the CA that a client certificate depends on, so that open connections can be closed when that CA is removed. */
import { X509Certificate } from "node:crypto";
import { RecentResults } from "../util/base/recent-results.ts";
import { certificatesOf } from "./authority.ts";

/** Longer chains are not followed. */
const MAX_DEPTH = 8;
/** A process sees a few versions of its CA certificates in its lifetime. */
const MAX_CACHED = 8;

/** By SHA-256 fingerprint. */
type TrustStore = ReadonlyMap<string, X509Certificate>;

const parsed = new RecentResults<TrustStore>(MAX_CACHED);

/** `ca`: certificates in PEM. */
export function trustStore(ca: string): TrustStore {
  return parsed.get(ca, () => new Map(certificatesOf(ca).map((each) => [each.fingerprint256, each])));
}

/**
 * Returns the fingerprint of the root in `ca` that the chain leads to, or undefined. The client chooses what it sends after
 * its own certificate, so every signature is verified.
 *
 * @param chain in DER, starting with the client's certificate.
 */
export function trustAnchor(chain: readonly Uint8Array[], ca: string): string | undefined {
  const trusted = [...trustStore(ca).values()];
  const [leaf, ...sent] = chain.slice(0, MAX_DEPTH).map((each) => new X509Certificate(each));
  const roots = trusted.filter((each) => each.subject === each.issuer);
  // Roots come first: a certificate of a new built-in CA also leads to the previous one.
  const candidates = new Set([...roots, ...trusted, ...sent.filter((each) => each.ca)]);
  for (let current = leaf; current !== undefined;) {
    const subject: X509Certificate = current;
    current = candidates.values().find((issuer) => subject.checkIssued(issuer) && subject.verify(issuer.publicKey));
    if (current === undefined) break;
    if (roots.includes(current)) return current.fingerprint256;
    candidates.delete(current);
  }
  return undefined;
}

/**
 * Whether a chain that TLS accepted with the CA certificates `before` is still trusted with `now`. It may return false for a
 * chain that TLS would accept; the client then only has to connect again.
 */
export function isStillTrusted(chain: () => readonly Uint8Array[], before: string, now: string): boolean {
  const current = trustStore(now);
  return (
    trustStore(before)
      .keys()
      .every((each) => current.has(each)) || trustAnchor(chain(), now) !== undefined
  );
}
