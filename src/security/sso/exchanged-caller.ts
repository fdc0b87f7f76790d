/** Turns a verified JWT into the caller to which the CA then issues a credential (1.14). */
import type { CredentialInfo } from "../../core/model/access/access.ts";
import type { Grant } from "../../core/model/access/caller.ts";
import { type Revocations, revokedReason } from "../../core/model/access/revocations.ts";
import { newCredentialId } from "../credential-info.ts";
import { rejection } from "../issuer-keys.ts";
import type { Verified } from "./single-sign-on.ts";

/** A stamp is the leader's time of day, unless a clock was once ahead. */
const SKEW_MS = 60_000;

export type ExchangedCaller = Grant & { readonly credential: CredentialInfo };

/** Throws `unauthenticated` if the holder or the team was revoked after the JWT was issued. */
export function exchangedCaller({ grant, issuedMs, lifeMs }: Verified, revocations: Revocations | undefined, nowMs: number): ExchangedCaller {
  const { stamp = 0, tokenGeneration = 0 } = revocations?.version ?? {};
  // Certificates and tokens count whole seconds.
  const endsMs = Math.floor((nowMs + lifeMs) / 1_000) * 1_000;
  const credential: CredentialInfo = { type: "certificate", id: newCredentialId(), parents: [], stamp, expiresMs: endsMs };
  const atIssue = { ...credential, stamp: stamp > nowMs + SKEW_MS ? stamp : Math.min(stamp, issuedMs) };
  if (revokedReason(tokenGeneration, revocations?.entries ?? [], grant, atIssue) !== undefined)
    throw rejection("it was issued before its holder or team was revoked", "Try again, with a new one from the issuer.");
  return { ...grant, endsMs, credential };
}
