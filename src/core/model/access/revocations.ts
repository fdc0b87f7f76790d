/** The list of revoked tokens, identities and principals: what it rejects, how it grows, and how agents copy it (1.8, 1.9). */
import { memoized } from "../../../util/base/memoized.ts";
import { printable } from "../../../util/base/printable.ts";
import type { Revocation, RevocationList, RevocationUpdate, RevocationVersion } from "../../../wire/gen/mesarch/v1/credentials.ts";
import type { CredentialInfo } from "./access.ts";
import { type Grant, TOKEN_LIFE_MS } from "./caller.ts";
import { personOf } from "./holder.ts";

const DAY_MS = 86_400_000;
/** A certificate that was issued just before a revocation is valid for 30 days; two more allow for wrong clocks. */
export const CERTIFICATE_RETENTION_MS: number = 32 * DAY_MS;
/** For revocations that may apply to a token of unknown lifetime, or to a certificate of another CA. */
export const LONGEST_RETENTION_MS: number = TOKEN_LIFE_MS.max + DAY_MS;
/** The list is part of one registry row and of one message to agents. This allows about 3,000 entries. */
const MAX_LIST_BYTES = 128 * 1024;
const ENTRY_OVERHEAD_BYTES = 24;

export const NO_REVOCATIONS: RevocationList = Object.freeze({ stamp: 0, entries: [] });

/** The complete list of revocations on a master or agent: an update with `since` 0. */
export type Revocations = RevocationUpdate;

/** The revocation of a person is stored as that of an id with this prefix, which no token or identity has. */
export const HOLDER_PREFIX = "holder:";

/** Whether the entry applies only to credentials that were issued before it. */
export function dependsOnStamp({ id }: Pick<Revocation, "id">): boolean {
  return id === "" || id.startsWith(HOLDER_PREFIX);
}

const indexOf = memoized((entries: readonly Revocation[]) => ({
  byId: new Map(entries.filter(({ id }) => id !== "").map((entry) => [entry.id, entry])),
  byPrincipal: new Map(entries.filter(({ id }) => id === "").map((entry) => [entry.principal, entry])),
}));

/** Returns why the credential is revoked, or undefined. Masters issue their own certificates, so those cannot be revoked. */
export function revokedReason(
  tokenGeneration: number,
  entries: readonly Revocation[],
  { kind, principal, holder }: Pick<Grant, "kind" | "principal" | "holder">,
  { type, id, parents, stamp, generation = tokenGeneration }: CredentialInfo,
): string | undefined {
  if (generation < tokenGeneration) return "the token was revoked by mesarch token revoke";
  if (entries.length === 0 || (kind === "master" && type !== "token")) return undefined;
  const { byId, byPrincipal } = indexOf(entries);
  if (byId.has(id)) return `${type === "token" ? "token" : "identity"} ${id} was revoked`;
  const parent = parents.find((each) => byId.get(each)?.keepsCertificates === false);
  if (parent !== undefined) return `the ${type} was obtained with ${parent}, which was revoked`;
  const person = personOf({ principal, holder });
  if (stamp < (byId.get(HOLDER_PREFIX + person)?.stamp ?? 0)) return `the ${type} was revoked with all others of '${printable(person)}'`;
  return stamp < (byPrincipal.get(principal)?.stamp ?? 0)
    ? `the ${type} was revoked with all others of principal '${printable(principal)}'`
    : undefined;
}

/** Everything that was issued to the principal with a lower stamp is revoked. */
export function principalStamp(entries: readonly Revocation[], principal: string): number {
  return indexOf(entries).byPrincipal.get(principal)?.stamp ?? 0;
}

/** Returns undefined if the list is full. The entry replaces an earlier one for the same id or principal, but never weakens it. */
export function withRevocation(list: RevocationList, entry: Omit<Revocation, "stamp">, nowMs: number): RevocationList | undefined {
  const isSame = ({ id, principal }: Revocation): boolean => id === entry.id && principal === entry.principal;
  const valid = unexpired(list.entries, nowMs);
  const earlier = valid.find(isSame);
  const stamp = nextStamp(list, nowMs);
  const keepsCertificates = entry.keepsCertificates && (earlier?.keepsCertificates ?? true);
  const expiresMs = Math.max(entry.expiresMs, earlier?.expiresMs ?? 0);
  const entries = [...valid.filter((each) => !isSame(each)), { ...entry, stamp, keepsCertificates, expiresMs }];
  const bytes = entries.reduce((sum, { id, principal }) => sum + ENTRY_OVERHEAD_BYTES + utf8Bound(id) + utf8Bound(principal), 0);
  return bytes > MAX_LIST_BYTES ? undefined : { ...list, stamp, entries };
}

/**
 * After all tokens were revoked, an entry is needed only until the certificates that it applies to have expired. The new stamp
 * lets agents shorten their entries in the same way, so that they need not receive the whole list again.
 */
export function afterAllTokensRevoked(list: RevocationList, nowMs: number): RevocationList {
  const stamp = nextStamp(list, nowMs);
  return { ...list, stamp, entries: shortened(list.entries, stamp) };
}

/** The wall clock keeps stamps rising when the registry is restored from a backup. */
export function nextStamp({ stamp }: RevocationList, nowMs: number): number {
  return Math.max(stamp + 1, nowMs);
}

function shortened(entries: readonly Revocation[], fromMs: number): Revocation[] {
  return entries.map((entry) => ({ ...entry, expiresMs: Math.min(entry.expiresMs, fromMs + CERTIFICATE_RETENTION_MS) }));
}

/** Returns the same array if nothing has expired. */
export function unexpired<T extends { readonly expiresMs: number }>(entries: T[], nowMs: number): T[] {
  return entries.every(({ expiresMs }) => expiresMs > nowMs) ? entries : entries.filter(({ expiresMs }) => expiresMs > nowMs);
}

/** An upper bound of the encoded size. */
export function utf8Bound(text: string): number {
  return /^[ -~]*$/.test(text) ? text.length : 3 * text.length;
}

/** Returns the update for an agent that has the given version, or undefined if the agent is up to date or ahead. */
export function updateFor(current: Revocations, known: RevocationVersion, recalledAt: number = 0): RevocationUpdate | undefined {
  const version = current.version!;
  if (!isNewer(version, known)) return undefined;
  if (!isSameRegistry(version, known) || known.stamp < recalledAt || addsProofs(version, known)) return current;
  return { version, since: known.stamp, entries: current.entries.filter(({ stamp }) => stamp > known.stamp) };
}

/** Applies an update to an agent's list. Every master sends updates, so duplicates and outdated ones return `known` itself. */
export function afterUpdate(known: Revocations, update: RevocationUpdate): Revocations {
  const [before, after] = [known.version!, update.version];
  if (after === undefined || !isNewer(after, before)) return known;
  if (update.since === 0) return update;
  if (!isSameRegistry(after, before) || update.since > before.stamp) return known;
  const { byId, byPrincipal } = indexOf(update.entries);
  const older = after.tokenGeneration === before.tokenGeneration ? known.entries : shortened(known.entries, after.stamp);
  const retained = older.filter(({ id, principal }) => (id === "" ? !byPrincipal.has(principal) : !byId.has(id)));
  // The stamp stands in for the leader's clock, so a wrong clock on the agent cannot drop an entry early.
  return { version: after, since: 0, entries: [...unexpired(retained, after.stamp), ...update.entries] };
}

function isSameRegistry(a: RevocationVersion, b: RevocationVersion): boolean {
  return a.clusterId === b.clusterId && a.generation === b.generation;
}

/** Within one generation of a registry, the stamp and the token generation only rise. */
function isNewer(a: RevocationVersion, b: RevocationVersion): boolean {
  if (a.clusterId !== b.clusterId) return true;
  if (a.generation !== b.generation) return a.generation > b.generation;
  // A master of a release up to 0.9.0 does not pass this field on.
  const addsPrefix = a.prefixesJwts === true && b.prefixesJwts !== true && a.stamp === b.stamp && a.tokenGeneration === b.tokenGeneration;
  const isProven = addsProofs(a, b) && a.stamp === b.stamp && a.tokenGeneration === b.tokenGeneration;
  return addsPrefix || isProven || a.stamp > b.stamp || a.tokenGeneration > b.tokenGeneration;
}

function addsProofs(a: RevocationVersion, b: RevocationVersion): boolean {
  return a.proof !== undefined && b.proof === undefined;
}
