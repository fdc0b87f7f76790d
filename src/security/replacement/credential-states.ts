/** Adds to a page of tokens or identities which CA each depends on (1.10). */
import type { CaState } from "../../core/model/access/renewals.ts";
import type { CredentialPage, CredentialView, IssuedCredential } from "../../wire/gen/mesarch/v1/credentials.ts";
import type { CertificateHolders } from "./certificate-holders.ts";
import type { KnownAuthority } from "./known-authorities.ts";

/** A token and its CA may have been created by different masters. */
const MAX_CLOCK_SKEW_MS = 600_000;

/** `authorities` are the trusted CAs, of which the last one issues. */
export function withCaStates(
  page: CredentialPage,
  issued: readonly IssuedCredential[],
  authorities: readonly KnownAuthority[],
  holders: CertificateHolders,
): CredentialPage {
  const newest = authorities.at(-1)!;
  const isBeingReplaced = authorities.length > 1;
  const isFirstOfIdentities = page.next === "";
  const tokenIds = new Set(issued.filter(({ isToken }) => isToken).map(({ id }) => id));
  const signers = new Map(issued.map(({ id, authority }) => [id, authority]));
  const connected = isFirstOfIdentities ? holders.connectedIssuers() : undefined;
  const stateOf = (authority: KnownAuthority | undefined): CaState => (authority === newest ? "current" : authority ? "old" : "forgotten");

  const caOf = ({ id, agentId, principal, issuedMs }: CredentialView): CaState | undefined => {
    // A holder's report is more exact than the record of its certificate: it may have failed to save that, or the record may be lost.
    const issuer = agentId === undefined ? connected?.get(id) : holders.lastIssuerOfAgent(principal);
    if (issuer !== undefined) return stateOf(authorities.find(({ name }) => name === issuer));
    const signer = signers.get(id);
    if (signer !== undefined) return stateOf(authorities.find(({ fingerprint }) => fingerprint.startsWith(signer)));
    // A token is never renewed, so one that is older than every trusted CA was signed by a forgotten one.
    if (tokenIds.has(id) && (issuedMs ?? Infinity) < authorities[0]!.createdMs - MAX_CLOCK_SKEW_MS) return "forgotten";
    if (!isBeingReplaced) return undefined;
    // Older masters do not record the CA. A certificate's dates are rounded down to seconds.
    return issuedMs === undefined ? "unknown" : issuedMs < newest.createdMs + 1_000 ? "old" : "current";
  };

  const credentials = page.credentials.map((each) => ({ ...each, ca: caOf(each) }));
  return { ...page, credentials, renewals: isFirstOfIdentities ? holders.renewals() : undefined };
}
