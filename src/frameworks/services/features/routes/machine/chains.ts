/**
 * Decides whether clients can verify a new certificate chain. Stored chains are served as they are.
 *
 *     the new chain                              the chain that it replaces     result
 *     the second did not issue the first         any                            refused
 *     one certificate                            had an intermediate            refused, unless the user allows it
 *     any other                                  any                            accepted
 */
import type { X509Certificate } from "node:crypto";
import { MesarchError } from "../../../../../sdk/index.ts";

const STORE_CHAIN = "Store the whole chain, with the server's certificate first: cat fullchain.pem privkey.pem | mesarch secret set NAME";

export function requireIssuer(source: string, [leaf, next]: readonly X509Certificate[]): void {
  if (next === undefined || isIssuedBy(leaf!, next)) return;
  const message = `the first certificate in the secret ${JSON.stringify(source)} was not issued by the second, so clients would refuse it`;
  throw new MesarchError("invalid", message, { remedy: STORE_CHAIN });
}

export function requireIntermediate(source: string, chain: readonly X509Certificate[], replaced: readonly X509Certificate[]): void {
  if (chain.length > 1 || replaced.slice(1).every((each) => isIssuedBy(each, each))) return;
  const message = `the secret ${JSON.stringify(source)} has an intermediate certificate, and the new value has none, so clients would refuse it`;
  throw new MesarchError("invalid", message, {
    remedy: `${STORE_CHAIN}. If the clients trust its issuer directly, add --allow-bare-certificate to that command.`,
  });
}

/** An authority can have two keys under one name, so the signature decides too. */
function isIssuedBy(certificate: X509Certificate, issuer: X509Certificate): boolean {
  return certificate.checkIssued(issuer) && certificate.verify(issuer.publicKey);
}
