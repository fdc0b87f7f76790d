/** The part of Node's `DetailedPeerCertificate` that links it to its issuer. */
export interface LinkedCertificate {
  readonly raw: Uint8Array;
  readonly issuerCertificate: LinkedCertificate;
}

/** Returns a peer's certificate and its issuers, in DER. */
export function chainOf(leaf: LinkedCertificate): Uint8Array[] {
  const chain = new Set<LinkedCertificate>();
  // A root is its own issuer, and a closed socket has no certificate.
  for (let each = leaf; each?.raw !== undefined && !chain.has(each); each = each.issuerCertificate) chain.add(each);
  return [...chain].map(({ raw }) => raw);
}
