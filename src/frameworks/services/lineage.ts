import type { Term } from "../../sdk/index.ts";
import { LINEAGE_LENGTH } from "../routing/feed.ts";

interface Lineage {
  readonly id: string;
  /** It began in a restored registry. Releases up to 0.3.0 do not store this. */
  readonly isRestored?: boolean;
  /** When it began, in milliseconds since 1970. Releases up to 0.3.0 do not store this. */
  readonly since?: number;
}

const KEY = "lineage";
export const FIRST_GENERATION = 1;

/** Rejects if the term has ended, because the leader then refuses the read. */
export async function confirmTerm({ store }: Term): Promise<void> {
  await store.get(KEY);
}

/** The id stays the same for as long as the store has lost no write. It changes when etcd is restored or lost. */
export async function lineageOf({ store, generation }: Term, newUuid: () => string, now: number): Promise<Lineage> {
  const entry = await store.get(KEY);
  const stored = entry && (JSON.parse(new TextDecoder().decode(entry.value)) as Lineage & { generation: number });
  if (stored?.generation === generation) return stored;
  const lineage = { id: newUuid().slice(0, LINEAGE_LENGTH), generation, isRestored: generation > FIRST_GENERATION, since: now };
  await store.write([{ key: KEY, value: JSON.stringify(lineage) }]);
  return lineage;
}
