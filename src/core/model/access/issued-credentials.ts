/** The bounded list of issued tokens and identities. It only informs: no credential is valid or invalid because of it (1.8). */
import type { IssuedCredential, IssuedList } from "../../../wire/gen/mesarch/v1/credentials.ts";
import { unexpired, utf8Bound } from "./revocations.ts";

export const NONE_ISSUED: IssuedList = Object.freeze({ entries: [], incompleteUntilMs: 0 });

/** The list is part of one registry row. This allows about 1,000 entries. */
const MAX_LIST_BYTES = 128 * 1024;
const ENTRY_OVERHEAD_BYTES = 50;
/** A renewal is recorded only if it extends the identity by this much, so that renewing in a loop causes no writes. */
const MIN_EXTENSION_MS = 86_400_000;

/** Adds new entries, records renewals and removes expired entries. Returns `list` itself if nothing changes. */
export function withIssued(list: IssuedList, issued: readonly IssuedCredential[], nowMs: number): IssuedList {
  const byId = new Map(unexpired(list.entries, nowMs).map((entry) => [entry.id, entry]));
  const news = issued.filter((entry) => entry.expiresMs > nowMs && isNews(entry, byId.get(entry.id)));
  if (news.length === 0 && byId.size === list.entries.length) return list;
  // A token is reported at its creation and at each use; only the first report names its creator.
  for (const entry of news) if (!entry.isToken || !byId.has(entry.id)) byId.set(entry.id, entry);
  const dropped = overflow([...byId.values()]);
  for (const { id } of dropped) byId.delete(id);
  return { ...list, entries: [...byId.values()], incompleteUntilMs: Math.max(list.incompleteUntilMs, ...dropped.map(({ expiresMs }) => expiresMs)) };
}

function isNews({ isToken, expiresMs, authority }: IssuedCredential, listed: IssuedCredential | undefined): boolean {
  if (expiresMs >= (listed?.expiresMs ?? 0) + MIN_EXTENSION_MS) return true;
  // A master of an older release names no CA. Its renewal must not undo this one, or the two could cause writes in a loop.
  return !isToken && authority !== undefined && authority !== listed?.authority;
}

/** The entries that do not fit. Those of the principal with the most entries go first, so that it cannot push out the others. */
function overflow(entries: readonly IssuedCredential[]): IssuedCredential[] {
  let excess = entries.reduce((sum, entry) => sum + bytesOf(entry), 0) - MAX_LIST_BYTES;
  if (excess <= 0) return [];
  const groups = [...Map.groupBy(entries, ({ grant }) => grant.split("?")[0]).values()];
  const dropped: IssuedCredential[] = [];
  while (excess > 0) {
    const oldest = groups.reduce((largest, group) => (group.length > largest.length ? group : largest)).shift()!;
    dropped.push(oldest);
    excess -= bytesOf(oldest);
  }
  return dropped;
}

function bytesOf({ id, grant, parents, createdBy, authority = "" }: IssuedCredential): number {
  return ENTRY_OVERHEAD_BYTES + id.length + grant.length + parents.join("").length + utf8Bound(createdBy) + authority.length;
}
