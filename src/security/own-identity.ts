/**
 * The identity of a process, as one PEM file. It contains the private key, the certificate, the cross-signed certificates that
 * link it to earlier CAs that peers may still trust, and the CAs that the process itself trusts.
 */
import { createPrivateKey, X509Certificate } from "node:crypto";
import { certificatesIn } from "../util/base/pem.ts";
import type { Grant } from "../core/model/access/caller.ts";
import { accept, type Checked, refuse } from "../core/model/checked.ts";
import { grantOf } from "./certificate-grants.ts";

export interface Identity {
  readonly key: string;
  /** The certificate chain, starting with the process's own certificate. */
  readonly chain: string;
  readonly authorities: string;
  /** Undefined if the certificate carries no grant. Peers then identify the process from their own configuration. */
  readonly grant: Grant | undefined;
  /** The validity period, in milliseconds since the Unix epoch. */
  readonly since: number;
  readonly until: number;
}

/** Certificates are backdated, so that a host whose clock is behind accepts them. */
export const BACKDATE_MS = 86_400_000;

const KEY = /-----BEGIN (?:\w+ )?PRIVATE KEY-----[^-]+-----END [^-]+-----/;

export function readIdentity(pem: string): Checked<Identity> {
  const [key] = KEY.exec(pem) ?? [];
  if (key === undefined) return refuse("it has no private key");
  try {
    const [secret, all] = [createPrivateKey(key), certificatesIn(Buffer.from(pem)).map((each) => new X509Certificate(each))];
    const own = all.find((each) => each.checkPrivateKey(secret));
    if (own === undefined) return refuse("it has no certificate for its private key");
    const authorities = all.filter((each) => each !== own && each.ca && each.checkIssued(each));
    if (authorities.length === 0) return refuse("it has no CA certificate");
    const intermediates = all.filter((each) => each !== own && !authorities.includes(each));
    const { subjectAltName, validFromDate, validToDate } = own;
    return accept({
      key,
      chain: textOf([own, ...intermediates]),
      authorities: textOf(authorities),
      grant: grantOf({ subjectaltname: subjectAltName, subject: own.toLegacyObject().subject }),
      since: validFromDate.getTime(),
      until: validToDate.getTime(),
    });
  } catch (error) {
    return refuse(`it is damaged: ${(error as Error).message}`);
  }
}

export function identityText({ key, chain, authorities }: Pick<Identity, "key" | "chain" | "authorities">): string {
  return [key, chain, authorities].map((text) => `${text.trim()}\n`).join("");
}

/** Renewal is due after two thirds of the certificate's lifetime, which leaves time for retries. */
export function isDue({ since, until }: Pick<Identity, "since" | "until">, now: number): boolean {
  return now >= since + ((until - since) * 2) / 3;
}

const textOf = (certificates: readonly X509Certificate[]): string => certificates.map(String).join("");
