/** A framework's store in memory, for tests. It has the bounds and the errors of the store in the masters. */
import { entryBytes, keyError, prefixError, storeLimits, versionError } from "../../core/model/bounds/store-limits.ts";
import { MesarchError } from "../../util/base/errors.ts";
import { stringOf } from "../arguments.ts";
import {
  encodeWrite,
  type FrameworkStore,
  readEntries,
  type StoreChange,
  type StoreEntry,
  type StoreListOptions,
  type StorePage,
  type StoreUsage,
  throwIfInvalid,
} from "./store.ts";
import * as optionKeys from "../option-keys.ts";
import { checkOptions } from "../unknown-options.ts";

export class MemoryStore implements FrameworkStore {
  readonly #entries = new Map<string, StoreEntry>();
  readonly #maxBytes: number;
  #bytes = 0;
  #version = 0;

  constructor(options: { readonly maxBytes?: number } = {}) {
    checkOptions("MemoryStore", options, optionKeys.MEMORY_STORE);
    this.#maxBytes = options.maxBytes ?? storeLimits.storeBytes;
  }

  get usage(): StoreUsage {
    return { keys: this.#entries.size, bytes: this.#bytes, maxBytes: this.#maxBytes };
  }

  async get(key: string): Promise<StoreEntry | undefined> {
    throwIfInvalid(keyError(stringOf("key", key)));
    return this.#entries.get(key);
  }

  async list(options: StoreListOptions = {}): Promise<StorePage> {
    checkOptions("MemoryStore.list", options, optionKeys.STORE_LIST);
    const { prefix = "", after = "", limit } = options;
    throwIfInvalid(prefixError(stringOf("prefix", prefix)) ?? prefixError(stringOf("after", after)));
    const keys = [...this.#entries.keys()].filter((key) => key.startsWith(prefix) && key > after).sort();
    const page = keys.slice(0, Math.min(limit || Infinity, storeLimits.pageEntries));
    return { entries: page.map((key) => this.#entries.get(key)!), next: page.length < keys.length ? page.at(-1) : undefined };
  }

  entries(prefix?: string): AsyncIterable<StoreEntry> {
    return readEntries(this, prefix);
  }

  async write(changes: readonly StoreChange[]): Promise<number> {
    const encoded = encodeWrite(changes);
    let growth = 0;
    for (const { key, value, ifVersion } of encoded) {
      const before = this.#entries.get(key);
      const mismatch = versionError(key, ifVersion, before?.version ?? 0);
      if (mismatch !== undefined) throw new MesarchError("conflict", mismatch);
      growth += entryBytes(key, value) - entryBytes(key, before?.value);
    }
    if (growth > 0 && this.#bytes + growth > this.#maxBytes) {
      throw new MesarchError("exhausted", `the store would grow beyond ${this.#maxBytes} bytes`);
    }
    this.#bytes += growth;
    const version = ++this.#version;
    for (const { key, value, secret } of encoded) {
      if (value === undefined) this.#entries.delete(key);
      else this.#entries.set(key, { key, value, version, secret });
    }
    return version;
  }
}
