import type { Term } from "../../sdk/index.ts";
import { LINEAGE_LENGTH } from "./machine/instances/task-ids.ts";

const KEY = "lineage";

/** Returns an id that stays the same for as long as the store has lost no write. It changes when etcd is restored or lost. */
export async function lineageOf({ store, generation }: Term, newUuid: () => string): Promise<string> {
  const entry = await store.get(KEY);
  const stored = entry && (JSON.parse(new TextDecoder().decode(entry.value)) as { id: string; generation: number });
  if (stored?.generation === generation) return stored.id;
  const id = newUuid().slice(0, LINEAGE_LENGTH);
  await store.write([{ key: KEY, value: JSON.stringify({ id, generation }) }]);
  return id;
}
