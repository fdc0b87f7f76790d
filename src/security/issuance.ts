/** Decides the lineage of a new token or certificate, and how it appears in the list of issued credentials (1.8). */
import type { CredentialInfo } from "../core/model/access/access.ts";
import { type EdgeCaller, type Grant, grantText, TOKEN_LIFE_MS } from "../core/model/access/caller.ts";
import { personOf } from "../core/model/access/holder.ts";
import type { IssuedCredential } from "../wire/gen/mesarch/v1/credentials.ts";
import { CERTIFICATE_DAYS } from "./authority.ts";
import { type Lineage, newCredentialId } from "./credential-info.ts";

const MAX_LISTED_GRANT = 1_024;
/** The list is bounded in bytes, and only has to tell a cluster's few CAs apart. */
const LISTED_FINGERPRINT_DIGITS = 8;

/**
 * `mesarch run` creates a short-lived framework token in the admin's own name each time. Such a token descends from the admin's
 * credential and is revoked with it. All other tokens are independent of their creator.
 */
export function tokenLineage(caller: EdgeCaller, grant: Grant, lifeMs: number, stamp: number): Lineage {
  const { credential } = caller;
  const isDelegated = credential !== undefined && isOwnFramework(caller, grant, lifeMs);
  return { id: newCredentialId(), parents: isDelegated ? [credential.id, ...credential.parents] : [], stamp };
}

function isOwnFramework({ principal }: EdgeCaller, grant: Grant, lifeMs: number): boolean {
  return grant.kind === "framework" && grant.principal === principal && lifeMs === TOKEN_LIFE_MS.min;
}

/** Returns the grant of a new token. If the caller's login ends, and the token is for the same person, it ends then too (1.14). */
export function withEndOfLogin(caller: EdgeCaller, grant: Grant): Grant {
  const { holder, principal, endsMs } = caller;
  if (endsMs === undefined || grant.kind === "agent" || grant.kind === "master") return grant;
  const isOwn = personOf(grant) === holder || (grant.holder === undefined && grant.principal === principal && grant.kind !== "deployer");
  return isOwn ? { ...grant, holder, endsMs } : grant;
}

/** A renewal keeps the lineage, whatever key it is for. A token starts a new identity. */
export function certificateLineage(presented: CredentialInfo | undefined): Lineage {
  if (presented?.type === "certificate") return presented;
  return { id: newCredentialId(), parents: presented === undefined ? [] : [presented.id, ...presented.parents], stamp: presented?.stamp ?? 0 };
}

/** A delegated token is not listed. */
export function issuedToken(grant: Grant, token: CredentialInfo, createdBy: string, nowMs: number): IssuedCredential[] {
  if (token.parents.length > 0) return [];
  const { expiresMs, generation: tokenGeneration = 0, issuer: authority } = token;
  return listed(grant, token, nowMs, { isToken: true, expiresMs, createdBy, tokenGeneration, authority });
}

/** The token is included, because it may have been created without a master. Agents and delegated identities are not listed. */
export function issuedIdentity(
  grant: Grant,
  lineage: Lineage,
  presented: CredentialInfo | undefined,
  nowMs: number,
  authority?: string,
): IssuedCredential[] {
  const token = presented?.type === "token" ? issuedToken(grant, presented, "", nowMs) : [];
  if (grant.kind === "agent" || lineage.parents.length > 1) return token;
  const expiresMs = Math.min(nowMs + CERTIFICATE_DAYS * 86_400_000, grant.endsMs ?? Infinity);
  return [...token, ...listed(grant, lineage, nowMs, { isToken: false, expiresMs, createdBy: "", tokenGeneration: 0, authority })];
}

type Details = Pick<IssuedCredential, "isToken" | "expiresMs" | "createdBy" | "tokenGeneration" | "authority">;

function listed(grant: Grant, { id, parents, stamp }: Lineage, nowMs: number, details: Details): IssuedCredential[] {
  const { kind, principal, holder } = grant;
  const texts = [grantText(grant), grantText({ kind, principal, holder }), grantText({ kind, principal: principal.slice(0, 100).toWellFormed() })];
  const text = texts.find(({ length }) => length <= MAX_LISTED_GRANT)!;
  const { expiresMs, createdBy } = details;
  return [
    {
      ...details,
      id,
      grant: text,
      parents: [...parents],
      stamp,
      issuedMs: Math.floor(nowMs),
      expiresMs: Math.floor(expiresMs),
      createdBy: createdBy.slice(0, 256),
      authority: details.authority?.slice(0, LISTED_FINGERPRINT_DIGITS),
    },
  ];
}
