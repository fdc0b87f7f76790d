import type { Term } from "../../sdk/index.ts";
import { LINEAGE_LENGTH } from "../routing/feed.ts";
import { clockOffsetOf, type ClockStamp, readStamp, stampOf } from "../common/clock-stamps.ts";

interface Lineage {
  readonly id: string;
  /** It began in a restored registry. Releases up to 0.3.0 do not store this. */
  readonly isRestored?: boolean;
  /** When it began, in milliseconds since 1970. Releases up to 0.3.0 do not store this. */
  readonly since?: number;
  readonly sinceStamp?: ClockStamp | undefined;
}

const KEY = "lineage";
const FIRST_GENERATION = 1;

/** Rejects if the term has ended, because the leader then refuses the read. */
export async function confirmTerm({ store }: Term): Promise<void> {
  await store.get(KEY);
}

/** The id stays the same for as long as the store has lost no write. It changes when etcd is restored or lost. */
export async function lineageOf(term: Term, newUuid: () => string, now: number): Promise<Lineage> {
  const { store, generation } = term;
  const entry = await store.get(KEY);
  const stored = entry && (JSON.parse(new TextDecoder().decode(entry.value)) as Lineage & { generation: number });
  if (stored?.generation === generation) return stored;
  const sinceStamp = stampOf(clockOffsetOf(term, now), now);
  const lineage = { id: newUuid().slice(0, LINEAGE_LENGTH), generation, isRestored: generation > FIRST_GENERATION, since: now, sinceStamp };
  await store.write([{ key: KEY, value: JSON.stringify(lineage) }]);
  return lineage;
}

/** The latest time at which the lineage can have begun, on this term's clock. Uploaded images are kept for a time from then. */
export function startOf(term: Term, { since = 0, sinceStamp }: Lineage, now: number): number {
  const ifUnknown = term.generation > FIRST_GENERATION ? now : since;
  const byClusterClock = readStamp(clockOffsetOf(term, now), sinceStamp, since) ?? ifUnknown;
  return Math.min(now, Math.max(since, byClusterClock));
}
