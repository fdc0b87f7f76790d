/**
 * The rights by which the launches of an owner are judged (6.11). An owner is a team, whose members may have different roles and users.
 * Its row has each distinct set that a member has applied a definition with, and each launch names one.
 */
import { printable } from "../../util/base/printable.ts";
import type { KeptRights, MetaRecord, OwnerRecord } from "../../wire/gen/mesarch/v1/registry.ts";
import { type Grant, grantText, readGrant } from "../model/access/caller.ts";
import { NO_REVOCATIONS, principalStamp, revokedReason } from "../model/access/revocations.ts";
import { accept, type Checked, refuse } from "../model/checked.ts";
import type { Policy } from "./policy.ts";

type Meta = Pick<MetaRecord, "authorities" | "revocations" | "ownerTokenGeneration"> | undefined;
export type PresentedRights = Omit<KeptRights, "id">;

const NO_CREDENTIAL = { credentialId: "", parents: [], tokenGeneration: undefined } satisfies Partial<OwnerRecord>;

/** Returns the rights with this id, or why they are void. Without an id, they are those of the launches that name none. */
export function recordedRights(policy: Policy, owner: string, record: OwnerRecord | undefined, meta: Meta, id?: string): Checked<Grant> {
  const withoutRights = (why: string): Checked<Grant> =>
    refuse(`the owner '${printable(owner)}' has no rights, because ${why}: it must apply this definition again with valid credentials`);
  const rights = id === undefined ? (record?.hasOnlyKept === true ? undefined : record) : record?.kept.find((each) => each.id === id);
  if (rights === undefined) return withoutRights("the masters have no valid credential of it on record");
  const revoked = id === undefined ? defaultRevocation(record!, meta) : principalRevocation(rights, meta);
  if (revoked !== undefined) return withoutRights(revoked);
  if (!rights.hasPassword) return accept(readGrant(rights.grant)!);
  const current = policy.passwordGrants?.get(owner);
  return current === undefined ? withoutRights("it is no longer in the credentials file") : accept(current);
}

/** For claims and offer operations, which name no rights. Returns undefined if any valid rights of the owner permit the request. */
export function denialByAllRights(
  policy: Policy,
  owner: string,
  record: OwnerRecord | undefined,
  meta: Meta,
  denialBy: (rights: Grant) => string | undefined,
): string | undefined {
  let denied: string | undefined;
  for (const id of [undefined, ...(record?.kept ?? []).map((each) => each.id)]) {
    const rights = recordedRights(policy, owner, record, meta, id);
    denied = rights.ok ? denialBy(rights.value) : (denied ?? rights.error);
    if (denied === undefined) return undefined;
  }
  return denied;
}

/** The part of a grant that launches depend on, so that members with the same roles and users share one entry. */
export function rightsText({ kind, principal, roles, users }: Grant): string {
  return grantText({ kind, principal, roles: roles?.toSorted(), users });
}

export function findKept(record: OwnerRecord | undefined, { grant, hasPassword }: PresentedRights, meta: Meta): KeptRights | undefined {
  return record?.kept.find((each) => each.grant === grant && each.hasPassword === hasPassword && principalRevocation(each, meta) === undefined);
}

/** A revocation raises the list's stamp, so the id of rights that it has ended is never given out again. */
export function withKept(record: OwnerRecord | undefined, rights: PresentedRights, meta: Meta): OwnerRecord {
  if (findKept(record, rights, meta) !== undefined) return record!;
  const valid = (record && withoutRevoked(record, meta)) ?? onlyKept(rights.grant, [], []);
  const prefix = `${meta?.revocations?.stamp ?? 0}.`;
  const id = prefix + valid.kept.filter((each) => each.id.startsWith(prefix)).length;
  return { ...valid, kept: [...valid.kept, { id, ...rights }] };
}

export function withDefault(record: OwnerRecord | undefined, rights: PresentedRights): OwnerRecord {
  return { ...rights, ...NO_CREDENTIAL, kept: record?.kept ?? [], heirs: record?.heirs ?? [] };
}

export function withHeir(record: OwnerRecord | undefined, grant: string, heir: string): OwnerRecord {
  const before = record ?? onlyKept(grant, [], []);
  return before.heirs.includes(heir) ? before : { ...before, heirs: [...before.heirs, heir] };
}

/** Returns `record` itself if nothing in it is revoked, and undefined if nothing else is left. */
export function withoutRevoked(record: OwnerRecord, meta: Meta): OwnerRecord | undefined {
  const kept = record.kept.filter((each) => principalRevocation(each, meta) === undefined);
  const losesDefault = record.hasOnlyKept !== true && defaultRevocation(record, meta) !== undefined;
  if (kept.length + record.heirs.length === 0 && (losesDefault || record.hasOnlyKept === true)) return undefined;
  if (losesDefault) return onlyKept(record.grant, kept, record.heirs);
  return kept.length === record.kept.length ? record : { ...record, kept };
}

/**
 * Releases up to 0.9.0 tied an owner's rights to one credential. Call this before that credential is revoked: it returns a row that
 * outlasts the revocation. It returns undefined if the row does not depend on `id`, or if its rights have ended already.
 */
export function untiedFrom(id: string, record: OwnerRecord, meta: Meta): OwnerRecord | undefined {
  const dependsOnId = record.credentialId === id || record.parents.includes(id);
  return dependsOnId && defaultRevocation(record, meta) === undefined ? { ...record, ...NO_CREDENTIAL } : undefined;
}

export function principalRevocation({ grant, stamp }: PresentedRights, meta: Meta): string | undefined {
  const { entries } = meta?.revocations ?? NO_REVOCATIONS;
  if (entries.length === 0) return undefined;
  const { principal } = readGrant(grant)!;
  return stamp < principalStamp(entries, principal)
    ? `its credentials were revoked with all others of principal '${printable(principal)}'`
    : undefined;
}

function defaultRevocation(record: OwnerRecord, meta: Meta): string | undefined {
  const { credentialId: id, parents, tokenGeneration: generation } = record;
  const ofPrincipal = principalRevocation(record, meta);
  if (ofPrincipal !== undefined || id === "") return ofPrincipal;
  const tokenGeneration = meta?.ownerTokenGeneration ?? meta?.authorities?.tokenGeneration ?? 0;
  // With the latest stamp, no revocation of a person applies.
  const credential = {
    type: generation === undefined ? "certificate" : "token",
    id,
    parents,
    generation,
    stamp: Infinity,
    expiresMs: Infinity,
  } as const;
  return revokedReason(tokenGeneration, meta?.revocations?.entries ?? [], readGrant(record.grant)!, credential);
}

/** Its grant has the kind with the fewest rights, because a master of release 0.9.0 would launch with it. */
function onlyKept(grant: string, kept: KeptRights[], heirs: string[]): OwnerRecord {
  const { principal } = readGrant(grant)!;
  return { grant: grantText({ kind: "viewer", principal }), stamp: 0, hasPassword: false, ...NO_CREDENTIAL, kept, heirs, hasOnlyKept: true };
}
