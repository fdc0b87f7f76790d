/** Recognizes the certificates of earlier releases, which lack the key identifiers that strict verification (RFC 5280) requires. */
import { X509Certificate } from "node:crypto";

/** The object identifier 2.5.29.14 in DER. Node does not expose this extension. */
const SUBJECT_KEY_IDENTIFIER = Buffer.from("0603551d0e", "hex");

/** `certificate` is in DER or PEM, and was issued by the cluster's CA. Of a chain, the first certificate counts. */
export function hasKeyIdentifiers(certificate: Uint8Array | string): boolean {
  return new X509Certificate(certificate).raw.includes(SUBJECT_KEY_IDENTIFIER);
}
