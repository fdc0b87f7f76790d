/** Reads and writes the part of a token or certificate that revocations refer to (1.8). */
import { createHash, randomBytes } from "node:crypto";
import type { CredentialInfo } from "../core/model/access/access.ts";
import type { PeerCertificate } from "../core/interfaces/server-security.ts";
import { urisIn } from "./certificate-grants.ts";

/** The part that a renewed certificate inherits. */
export type Lineage = Pick<CredentialInfo, "id" | "parents" | "stamp">;

/** Not `mesarch:`, which older daemons would read as a grant. */
const URN = "urn:mesarch:credential:";
const ID_DIGITS = 16;
export const BUILT_IN_ISSUER = "mesarch authority ";

export function newCredentialId(): string {
  return randomBytes(ID_DIGITS / 2).toString("hex");
}

/** The id of a credential that carries none. */
export function derivedId(content: string | Uint8Array): string {
  return createHash("sha256").update(content).digest("hex").slice(0, ID_DIGITS);
}

/** `urn:mesarch:credential:<stamp>:<id>:<parent>…`: a subject alternative name of certificates, and a claim of tokens. */
export function lineageUri({ stamp, id, parents }: Lineage): string {
  return URN + [stamp, id, ...parents].join(":");
}

/** Returns undefined if the URI is not a lineage. */
export function readLineage(uri: string): Lineage | undefined {
  if (!uri.startsWith(URN)) return undefined;
  const [stamp = "", id, ...parents] = uri.slice(URN.length).split(":");
  return id === undefined || !/^\d+$/.test(stamp) ? undefined : { stamp: Number(stamp), id, parents };
}

/**
 * A certificate without a lineage is identified by its key, which stays the same when it is renewed. If an older master issued
 * it, every revocation of its principal applies, because that master renews revoked certificates too. If another CA issued it,
 * the revocations since the start of its validity apply.
 */
export function certificateInfo(certificate: PeerCertificate): CredentialInfo {
  const { subjectaltname = "", issuer, pubkey, raw, valid_from: from = "", valid_to: to = "" } = certificate;
  const isBuiltIn = String(issuer?.CN).startsWith(BUILT_IN_ISSUER);
  const [written] = isBuiltIn ? urisIn(subjectaltname).flatMap((uri) => readLineage(uri) ?? []) : [];
  const lineage = written ?? { id: derivedId(pubkey ?? raw ?? ""), parents: [], stamp: isBuiltIn ? 0 : Date.parse(from) || 0 };
  return { type: "certificate", ...lineage, expiresMs: Date.parse(to) || Number.MAX_SAFE_INTEGER, ...(isBuiltIn && { issuer: String(issuer!.CN) }) };
}
