import "reflect-metadata";
import { KeyObject } from "node:crypto";
import { SubjectAlternativeNameExtension, X509CertificateGenerator } from "@peculiar/x509";

export const DAY_MS = 86_400_000;

/** A certificate that is valid for 90 days. */
export async function selfSigned(host: string, from: number = Date.now() - DAY_MS, algorithm: object = { name: "ECDSA", namedCurve: "P-256" }) {
  const keys = await crypto.subtle.generateKey({ ...algorithm, hash: "SHA-256" }, true, ["sign", "verify"]);
  const certificate = await X509CertificateGenerator.createSelfSigned({
    name: "CN=test",
    keys,
    signingAlgorithm: { ...algorithm, hash: "SHA-256" },
    notBefore: new Date(from),
    notAfter: new Date(from + 90 * DAY_MS),
    extensions: [new SubjectAlternativeNameExtension([{ type: /^\d/.test(host) ? "ip" : "dns", value: host }])],
  });
  const chain = `${certificate.toString("pem").trim()}\n`;
  const key = KeyObject.from(keys.privateKey).export({ type: "pkcs8", format: "pem" });
  return { chain, key, pem: chain + key };
}
