/**
 * Who a process is to others, as one PEM file: its private key, its certificate, those that lead from it to an authority that
 * others may still trust, and the authorities that it trusts itself.
 */
import { createPrivateKey, X509Certificate } from "node:crypto";
import { certificatesIn } from "../base/pem.ts";
import type { Grant } from "../model/caller.ts";
import { accept, type Checked, refuse } from "../model/checked.ts";
import { grantOf } from "./certificate-grants.ts";

export interface Identity {
  readonly key: string;
  /** Its certificate comes first. */
  readonly chain: string;
  readonly authorities: string;
  /** Undefined: those who ask are not told by the certificate, but by their own configuration. */
  readonly grant: Grant | undefined;
  /** Milliseconds since 1970. */
  readonly since: number;
  readonly until: number;
}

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
    const between = all.filter((each) => each !== own && !authorities.includes(each));
    const { subjectAltName, validFromDate, validToDate } = own;
    return accept({
      key,
      chain: textOf([own, ...between]),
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

/** When two thirds of its life are over, so that there is time to try again. */
export function isDue({ since, until }: Pick<Identity, "since" | "until">, now: number): boolean {
  return now >= since + ((until - since) * 2) / 3;
}

const textOf = (certificates: readonly X509Certificate[]): string => certificates.map(String).join("");
