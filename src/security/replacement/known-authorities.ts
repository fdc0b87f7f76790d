/** Describes the CAs that a cluster or an identity trusts, for the replacement of a CA (1.10). */
import type { X509Certificate } from "node:crypto";
import type { HeldAuthority } from "../../wire/gen/mesarch/v1/credentials.ts";
import { certificatesOf, fingerprint } from "../authority.ts";
import { BUILT_IN_ISSUER } from "../credential-info.ts";
import { BACKDATE_MS, type Identity } from "../own-identity.ts";

export interface KnownAuthority {
  /** The common name, which the certificates of this CA have as their issuer. */
  readonly name: string;
  readonly fingerprint: string;
  readonly createdMs: number;
}

/** `pem` has CA certificates. The result is in the same order. */
export function knownAuthorities(pem: string): KnownAuthority[] {
  return certificatesOf(pem).map((each) => ({ name: commonName(each.subject), fingerprint: fingerprint(each.raw), createdMs: createdMs(each) }));
}

export function heldAuthority({ chain, authorities }: Identity): HeldAuthority {
  const issuer = commonName(certificatesOf(chain)[0]!.issuer);
  return { issuer, trustsOthers: knownAuthorities(authorities).some(({ name }) => name !== issuer && name.startsWith(BUILT_IN_ISSUER)) };
}

function commonName(distinguishedName: string | undefined): string {
  return /^CN=(.*)$/m.exec(distinguishedName ?? "")?.[1] ?? "";
}

function createdMs({ validFromDate }: X509Certificate): number {
  return validFromDate.getTime() + BACKDATE_MS;
}
