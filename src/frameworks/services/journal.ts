/**
 * Makes a command atomic although its changes need several writes of the store (18.13). The changes are first stored as a journal.
 *
 *     journal/0, journal/1, ...  ->  the mark  ->  the changes  ->  delete the mark  ->  delete the journal
 *
 *     the next term finds        so the command       and that term
 *     a journal without a mark   has no effect,       deletes the journal
 *                                or is complete
 *     a journal with its mark    is stored in part    writes all of its changes again, before it loads the state
 */
import { changeBytes, storeLimits } from "../../core/model/bounds/store-limits.ts";
import { type FrameworkStore, type PipelineChange, WritePipeline } from "../../sdk/index.ts";

type Entry = readonly [key: string, base64: string | null, isSecret: boolean];

export const JOURNAL_PREFIX = "journal/";
/**
 * A journal must never be written over the changes of a later term. This key is that of a failure without a service, so any term that
 * loads the state without completing the journal deletes the mark as a leftover.
 */
const MARK = "failure/.journal";

/** Returns the changes with their journal, or unchanged if one write holds them or the journal would need more than `freeBytes`. */
export function withJournal(changes: readonly PipelineChange[], freeBytes: number): readonly PipelineChange[] {
  const values = changes.map(({ value }) => (value === null || value === undefined ? undefined : Buffer.from(value)));
  const bytes = changes.reduce((sum, { key }, index) => sum + changeBytes({ key, value: values[index] }), 0);
  if (changes.length <= storeLimits.writeChanges && bytes <= storeLimits.writeBytes) return changes;
  const entries = changes.map(({ key, secret }, index): Entry => [key, values[index]?.toBase64() ?? null, secret === true]);
  const journal = Buffer.from(JSON.stringify(entries));
  const { valueBytes } = storeLimits;
  const parts = Array.from({ length: Math.ceil(journal.length / valueBytes) }, (_, index) => ({
    key: `${JOURNAL_PREFIX}${String(index).padStart(6, "0")}`,
    value: journal.subarray(index * valueBytes, (index + 1) * valueBytes),
    secret: true,
  }));
  const overhead = (parts.length + 1 + changes.length) * storeLimits.entryOverheadBytes;
  // A write that does not fit would end the term, and a full store must still let its owners remove services.
  if (journal.length + bytes + overhead > freeBytes) return changes;
  return [...parts, { key: MARK, value: "{}" }, ...changes, ...deletionOf(parts)];
}

/** Call it if the store has a journal, and load the state afterwards. */
export async function completeJournal(store: FrameworkStore): Promise<void> {
  const parts = await Array.fromAsync(store.entries(JOURNAL_PREFIX));
  const isMarked = (await store.get(MARK)) !== undefined;
  const entries = isMarked ? (JSON.parse(Buffer.concat(parts.map(({ value }) => value)).toString()) as Entry[]) : [];
  const changes = entries.map(([key, base64, secret]) => ({
    key,
    value: base64 === null ? null : Uint8Array.fromBase64(base64),
    secret,
  }));
  await new WritePipeline(store).write([...changes, ...deletionOf(parts)]);
}

function deletionOf(parts: readonly { readonly key: string }[]): PipelineChange[] {
  return [MARK, ...parts.map(({ key }) => key)].map((key) => ({ key, value: null }));
}
