/** Parses a certificate chain with its key. Only what was parsed is passed on, so that an ingress never loads a user's own bytes. */
import { createPrivateKey, X509Certificate } from "node:crypto";
import { accept, type Checked, refuse } from "../../../../../core/model/checked.ts";
import { memoized } from "../../../../../util/base/memoized.ts";
import type { Certificate } from "../../../../routing/table.ts";

export interface ParsedCertificate {
  readonly certificate: Certificate;
  readonly leaf: X509Certificate;
  /** It begins with the leaf. */
  readonly chain: readonly X509Certificate[];
}

const MAX_CHAIN_LENGTH = 8;
const CURVES: readonly string[] = ["prime256v1", "secp384r1", "secp521r1"];
const BEGIN = "-----BEGIN CERTIFICATE-----";

const dnsNames = memoized(({ leaf }: ParsedCertificate): ReadonlySet<string> => {
  const names = leaf.subjectAltName?.toLowerCase().split(", ") ?? [];
  return new Set(names.filter((name) => name.startsWith("dns:")).map((name) => name.slice("dns:".length)));
});

export function parseCertificate(pem: string): Checked<ParsedCertificate> {
  const blocks = pem.split(BEGIN).slice(1);
  if (blocks.length === 0 || blocks.length > MAX_CHAIN_LENGTH) return refuse(`it must have 1 to ${MAX_CHAIN_LENGTH} certificates in PEM`);
  if (!pem.includes("PRIVATE KEY-----")) return refuse("it has no private key");
  try {
    const chain = blocks.map((block) => new X509Certificate(BEGIN + block));
    const key = createPrivateKey({ key: pem, passphrase: "" });
    const leaf = chain[0]!;
    if (!leaf.checkPrivateKey(key)) return refuse("the key does not belong to the first certificate");
    if (!chain.every(isStrong)) return refuse("its certificates need ECDSA keys or RSA keys of 2048 to 8192 bits, and SHA-256 or better");
    const certificate = { chain: chain.map((each) => each.toString()).join(""), key: key.export({ type: "pkcs8", format: "pem" }).toString() };
    return accept({ certificate, leaf, chain });
  } catch {
    return refuse("it is damaged, or its key has a passphrase");
  }
}

export function isValidAt({ leaf }: ParsedCertificate, time: number): boolean {
  return leaf.validFromDate.getTime() <= time && time < leaf.validToDate.getTime();
}

/** The common cases are looked up in a set, because `checkHost` reads all of a certificate's names for each host. */
export function coversHost(parsed: ParsedCertificate, host: string): boolean {
  const names = dnsNames(parsed);
  if (names.has(host)) return true;
  if (host.startsWith("*")) return false;
  const [label = "", ...parent] = host.split(".");
  if (parent.length >= 2 && /^[a-z0-9-]+$/.test(label) && names.has(`*.${parent.join(".")}`)) return true;
  return parsed.leaf.checkHost(host) !== undefined;
}

/** OpenSSL refuses to serve weaker ones. It does not check the signature of a root. */
function isStrong(certificate: X509Certificate): boolean {
  const { asymmetricKeyType, asymmetricKeyDetails: { modulusLength = 0, namedCurve = "" } = {} } = certificate.publicKey;
  if (/sha1|md[245]|ripemd/i.test(certificate.signatureAlgorithm ?? "") && !certificate.checkIssued(certificate)) return false;
  return asymmetricKeyType === "rsa" ? modulusLength >= 2_048 && modulusLength <= 8_192 : CURVES.includes(namedCurve);
}
