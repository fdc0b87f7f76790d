/**
 * The format number of a framework's stored records. A store without the key has format 1, the records of release 0.2.0.
 *
 * That release never reads the key, and it may take over during a rolling upgrade. So format 1 allows only additions that it can
 * ignore. Raise a framework's number for a change that an earlier version would misread.
 */
import { type FrameworkStore, MesarchError, type Term } from "../../sdk/index.ts";

const KEY = "format";

/**
 * Call this before anything else in a term, and use the term that it returns. Rejects if the records are newer than `readable`.
 *
 * While etcd is nearly full, a write that adds bytes waits, and all later writes wait behind it, also those that free space. So a
 * missing number is stored only after another write has made the store grow.
 */
export async function withRecordFormat(term: Term, framework: string, format: number, readable: number = format): Promise<Term> {
  const { store } = term;
  const entry = await store.get(KEY);
  const stored = entry === undefined ? 1 : Number(new TextDecoder().decode(entry.value));
  if (!(stored <= readable)) {
    throw new MesarchError(
      "refused",
      `the records of the ${framework} framework have format ${stored}, but this version reads only up to ${readable}`,
      {
        remedy: "Nothing was changed. Upgrade mesarch on this host. To return to this version instead, see docs/upgrade/README.md, Roll back.",
      },
    );
  }
  const writeFormat = (): Promise<number> => store.write([{ key: KEY, value: String(format) }]);
  // A higher number must be durable before the first record that needs it.
  if (stored < format) await writeFormat();
  // If this write fails, the next term tries again.
  else if (entry === undefined) return { ...term, store: onFirstGrowth(store, () => void writeFormat().catch(() => {})) };
  return term;
}

function onFirstGrowth(store: FrameworkStore, callback: () => void): FrameworkStore {
  let hasGrown = false;
  return {
    get usage() {
      return store.usage;
    },
    get: (key) => store.get(key),
    list: (options) => store.list(options),
    entries: (prefix) => store.entries(prefix),
    async write(changes) {
      const bytesBefore = store.usage.bytes;
      const version = await store.write(changes);
      if (!hasGrown && store.usage.bytes > bytesBefore) {
        hasGrown = true;
        callback();
      }
      return version;
    },
  };
}
