/** Matches the certificates in a PEM file, which may contain several, with other text between them. */
const CERTIFICATE = /-----BEGIN (?:TRUSTED |X509 )?CERTIFICATE-----[^-]+-----END [^-]+-----/g;

export function certificatesIn(pem: Uint8Array): readonly string[] {
  return new TextDecoder("latin1").decode(pem).match(CERTIFICATE) ?? [];
}
