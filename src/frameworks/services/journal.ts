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

/**
 * Yields the changes with their journal, in lists that each take little time. The journal is left out if one write holds the changes, or
 * if it would need more than `freeBytes`.
 */
export function* withJournal(changes: readonly PipelineChange[], freeBytes: number): Generator<readonly PipelineChange[], void> {
  const chunks = chunksOf(changes);
  const encoded: Buffer[] = [];
  let bytes = 0;
  for (const chunk of chunks) {
    const values = chunk.map(({ value }) => (value === null || value === undefined ? undefined : Buffer.from(value)));
    bytes += chunk.reduce((sum, { key }, index) => sum + changeBytes({ key, value: values[index] }), 0);
    if (chunks.length === 1 && bytes <= storeLimits.writeBytes) return yield changes;
    const entries = chunk.map(({ key, secret }, index): Entry => [key, values[index]?.toBase64() ?? null, secret === true]);
    // The entries of all chunks form one JSON array.
    encoded.push(Buffer.from(`${encoded.length === 0 ? "[" : ","}${JSON.stringify(entries).slice(1, -1)}`));
    yield [];
  }
  if (encoded.length === 0) return;
  const journal = Buffer.concat([...encoded, Buffer.from("]")]);
  const { valueBytes } = storeLimits;
  const parts = Array.from({ length: Math.ceil(journal.length / valueBytes) }, (_, index) => ({
    key: `${JOURNAL_PREFIX}${String(index).padStart(6, "0")}`,
    value: journal.subarray(index * valueBytes, (index + 1) * valueBytes),
    secret: true,
  }));
  const overhead = (parts.length + 1 + changes.length) * storeLimits.entryOverheadBytes;
  // A write that does not fit would end the term, and a full store must still let its owners remove services.
  if (journal.length + bytes + overhead > freeBytes) return yield* chunks;
  yield* [...parts.map((part) => [part]), [{ key: MARK, value: "{}" }], ...chunks, deletionOf(parts)];
}

function chunksOf(changes: readonly PipelineChange[]): (readonly PipelineChange[])[] {
  const size = storeLimits.writeChanges;
  return Array.from({ length: Math.ceil(changes.length / size) }, (_, index) => changes.slice(index * size, (index + 1) * size));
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
