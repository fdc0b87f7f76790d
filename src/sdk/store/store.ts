/** A framework's durable key-value store: the interface of the store in the masters and of the one in memory. */
import { writeError } from "../../core/model/bounds/store-limits.ts";
import { MesarchError } from "../../util/base/errors.ts";
import { invalidArgument, listOf, objectOf, stringOf } from "../arguments.ts";

export interface StoreEntry {
  readonly key: string;
  readonly value: Uint8Array;
  /** The version of the write that last set this key. It is never 0, and a later write has a higher one. */
  readonly version: number;
  readonly secret: boolean;
}

export interface StoreChange {
  readonly key: string;
  /** A string is stored as UTF-8. `null` deletes the key. */
  readonly value: Uint8Array | string | null;
  /** The masters encrypt the value like the secrets of tasks, and never show it to operators. Keys are not secret. Default false. */
  readonly secret?: boolean | undefined;
  /** Compare-and-set: the whole write fails with "conflict" unless the key has this version. 0 requires that the key is absent. */
  readonly ifVersion?: number | undefined;
}

export interface StoreListOptions {
  /** Default: all keys. */
  readonly prefix?: string | undefined;
  /** The page begins after this key. Pass the `next` of the previous page. */
  readonly after?: string | undefined;
  /** The most entries in the page. Default and maximum 1,000. A page also ends at about 1 MiB. */
  readonly limit?: number | undefined;
}

export interface StorePage {
  /** In ascending order of keys. */
  readonly entries: readonly StoreEntry[];
  /** Undefined on the last page. */
  readonly next: string | undefined;
}

export interface StoreUsage {
  readonly keys: number;
  /** Keys and values, plus `storeLimits.entryOverheadBytes` for each key. */
  readonly bytes: number;
  /** The size to which the store may grow. It is lower when other stores leave less room. */
  readonly maxBytes: number;
}

/**
 * Calls have no timeout: they wait through failovers and outages of etcd. When the term ends, they reject with the reason of its
 * signal, and an unanswered write may or may not have been applied.
 */
export interface FrameworkStore {
  /** As of the latest answer. Check it before you accept work that makes the store grow. */
  readonly usage: StoreUsage;
  get(key: string): Promise<StoreEntry | undefined>;
  list(options?: StoreListOptions): Promise<StorePage>;
  /** Reads all entries whose keys begin with `prefix`, page by page, in ascending order of keys. */
  entries(prefix?: string): AsyncIterable<StoreEntry>;
  /**
   * Applies all changes or none, exactly once, and resolves with their version when they are durable. Writes are applied in the
   * order in which they were made. Rejects without effect with "invalid" (see `storeLimits`), "conflict" (`ifVersion`), "exhausted"
   * (the store would grow beyond `usage.maxBytes`) or "refused".
   */
  write(changes: readonly StoreChange[]): Promise<number>;
}

/** A change as it is sent. A delete has no value. */
export interface EncodedChange {
  readonly key: string;
  readonly value: Uint8Array | undefined;
  readonly secret: boolean;
  readonly ifVersion: number | undefined;
}

const utf8 = new TextEncoder();

/** Checks the types of a change and copies its value, so that the caller may reuse the buffer. */
export function encodeChange(change: StoreChange): EncodedChange {
  const { key, value, secret, ifVersion } = objectOf("change", change);
  stringOf("change.key", key);
  if (value !== null && typeof value !== "string" && !(value instanceof Uint8Array)) {
    throw invalidArgument("change.value", "a Uint8Array, a string, or null to delete the key", value);
  }
  if (ifVersion !== undefined && !(Number.isSafeInteger(ifVersion) && ifVersion >= 0)) {
    throw invalidArgument("change.ifVersion", "a whole number of 0 or more", ifVersion);
  }
  const bytes = value === null ? undefined : typeof value === "string" ? utf8.encode(value) : new Uint8Array(value);
  return { key, value: bytes, secret: Boolean(secret), ifVersion };
}

/** Throws "invalid" if the changes cannot be one write. */
export function encodeWrite(changes: readonly StoreChange[]): EncodedChange[] {
  const encoded = listOf("changes", changes).map(encodeChange);
  throwIfInvalid(writeError(encoded));
  return encoded;
}

export function throwIfInvalid(error: string | undefined): void {
  if (error !== undefined) throw new MesarchError("invalid", error);
}

/** Implements `entries` on top of `list`. */
export async function* readEntries(store: Pick<FrameworkStore, "list">, prefix: string | undefined): AsyncGenerator<StoreEntry> {
  let page: StorePage | undefined = await store.list({ prefix });
  while (page !== undefined) {
    // The masters build the next page while the caller reads this one. If the caller stops early, a failure does not matter.
    const next: Promise<StorePage> | undefined = page.next === undefined ? undefined : store.list({ prefix, after: page.next });
    next?.catch(() => {});
    yield* page.entries;
    page = await next;
  }
}
