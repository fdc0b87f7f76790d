/** Pages of the issued tokens and identities. Agents are taken from their own table, so they need no entries in the list. */
import { readGrant } from "../model/access/caller.ts";
import { NONE_ISSUED } from "../model/access/issued-credentials.ts";
import { NO_REVOCATIONS, revokedReason } from "../model/access/revocations.ts";
import type { CredentialPage, CredentialView, IssuedCredential, ListCredentials } from "../../wire/gen/mesarch/v1/credentials.ts";
import type { MetaRecord } from "../../wire/gen/mesarch/v1/registry.ts";
import type { Tables } from "../registry/tables.ts";

const AGENTS_PER_PAGE = 500;

/** The first page has the whole list, which is bounded. For identities, pages of agents follow. */
export function credentialPage(tables: Tables, { tokens, after }: ListCredentials, nowMs: number): CredentialPage {
  const meta = tables.meta!;
  if (after !== undefined) return agentPage(tables, after);
  const { entries, incompleteUntilMs } = meta.issued ?? NONE_ISSUED;
  const credentials = entries
    .filter(({ isToken, expiresMs }) => isToken === tokens && expiresMs > nowMs)
    .flatMap((entry) => viewOf(meta, entry) ?? []);
  return { credentials, next: tokens ? undefined : "", incomplete: incompleteUntilMs > nowMs };
}

/** Whether the token is listed and can still be used to log in. */
export function isUsableToken(meta: MetaRecord, id: string | undefined, nowMs: number): boolean {
  const token = meta.issued?.entries.find((each) => each.isToken && each.id === id);
  return token !== undefined && token.expiresMs > nowMs && viewOf(meta, token)?.revoked === false;
}

function viewOf({ authorities, revocations = NO_REVOCATIONS }: MetaRecord, entry: IssuedCredential): CredentialView | undefined {
  const { id, isToken, parents, stamp, issuedMs, expiresMs, createdBy, tokenGeneration } = entry;
  const grant = readGrant(entry.grant);
  if (grant === undefined) return undefined;
  const info = { type: isToken ? "token" : "certificate", id, parents, stamp, expiresMs, generation: isToken ? tokenGeneration : undefined } as const;
  const revoked = revokedReason(authorities?.tokenGeneration ?? 0, revocations.entries, grant, info) !== undefined;
  const { kind, principal, holder, roles = [], users = [] } = grant;
  const origin = isToken ? { createdBy: createdBy || undefined } : { tokenId: parents[0] };
  return {
    id,
    kind,
    principal,
    roles: [...roles],
    users: [...users],
    issuedMs,
    expiresMs,
    revoked,
    ...origin,
    ...(holder !== undefined && { holder }),
    ...(grant.project && { project: grant.project.id }),
  };
}

/** The stamp of an agent's certificate is not stored, so an agent counts as revoked if its principal was and it is unreachable or gone. */
function agentPage({ agents, meta }: Tables, after: string): CredentialPage {
  const revokedPrincipals = new Set(meta?.revocations?.entries.map(({ principal }) => principal));
  const ids = agents.idsAfter(after, AGENTS_PER_PAGE);
  const credentials = ids.flatMap((agentId): CredentialView[] => {
    const { principal = "", info, standing } = agents.get(agentId)!;
    const revoked = revokedPrincipals.has(principal) && standing?.$case !== "in";
    return principal === "" ? [] : [{ id: "", kind: "agent", principal, roles: [], users: [], revoked, agentId, hostname: info?.hostname }];
  });
  return { credentials, next: ids.length < AGENTS_PER_PAGE ? undefined : ids.at(-1), incomplete: false };
}
