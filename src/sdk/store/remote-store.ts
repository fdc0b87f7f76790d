/** The store in the masters, for one term. */
import { keyError, prefixError } from "../../core/model/bounds/store-limits.ts";
import type { StoreCall, StoreResult } from "../../wire/gen/mesarch/v1/store.ts";
import { numberOf, objectOf, stringOf } from "../arguments.ts";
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

const MAX_UINT32 = 2 ** 32 - 1;

export class RemoteStore implements FrameworkStore {
  readonly #send: (call: StoreCall) => Promise<StoreResult>;
  #usage: StoreUsage;
  #sequence = 0;
  /** Settles when the latest write has. */
  #written: Promise<unknown> = Promise.resolve();

  /** `send` repeats a call until it is answered. */
  constructor(send: (call: StoreCall) => Promise<StoreResult>, usage: StoreUsage) {
    this.#send = send;
    this.#usage = usage;
  }

  get usage(): StoreUsage {
    const { keys, bytes, maxBytes } = this.#usage;
    return { keys, bytes, maxBytes };
  }

  async get(key: string): Promise<StoreEntry | undefined> {
    throwIfInvalid(keyError(stringOf("key", key)));
    const { entries } = await this.#call({ $case: "get", value: { key } });
    return entries.map(copyEntry)[0];
  }

  async list(options: StoreListOptions = {}): Promise<StorePage> {
    checkOptions("FrameworkStore.list", options, optionKeys.STORE_LIST);
    const { prefix = "", after = "", limit = 0 } = objectOf("options", options);
    throwIfInvalid(prefixError(stringOf("prefix", prefix)) ?? prefixError(stringOf("after", after)));
    const value = { prefix, after, limit: Math.min(Math.ceil(numberOf("limit", limit)), MAX_UINT32) };
    const { entries, next } = await this.#call({ $case: "list", value });
    return { entries: entries.map(copyEntry), next };
  }

  entries(prefix?: string): AsyncIterable<StoreEntry> {
    return readEntries(this, prefix);
  }

  /** One write is in flight at a time, because the masters remember only the latest one to recognize its repetition (18.2). */
  async write(changes: readonly StoreChange[]): Promise<number> {
    const value = { changes: encodeWrite(changes), sequence: ++this.#sequence };
    const result = this.#written.then(() => this.#call({ $case: "write", value }));
    this.#written = result.catch(() => {});
    return (await result).version;
  }

  async #call(call: StoreCall["call"]): Promise<StoreResult> {
    const result = await this.#send({ call });
    this.#usage = result.usage ?? this.#usage;
    return result;
  }
}

/** A decoded value is a view of its message, which it would keep in memory. */
function copyEntry({ key, value, version, secret }: StoreEntry): StoreEntry {
  return { key, value: new Uint8Array(value), version, secret };
}
