/**
 * The key-value stores of frameworks (18.1), in two tables:
 *
 *   s/<store id>          the store: its principal and name, its framework, and the active instance
 *   k/<store id>/<key>    one entry
 *
 * A load brings the rows in any order, so the sizes are kept by store id, whether or not the store's row is known.
 */
import type { StoreEntryRecord, StoreRecord } from "../../../wire/gen/mesarch/v1/registry.ts";
import { entryBytes } from "../../model/bounds/store-limits.ts";
import { reindex } from "./reindex.ts";
import { OrderedRows } from "./rows.ts";
import { SortedRows } from "./sorted-rows.ts";

export interface StoreSize {
  readonly keys: number;
  readonly bytes: number;
  /** The number of secret values that are not encrypted with the current key. */
  readonly unencrypted: number;
}

const EMPTY: StoreSize = Object.freeze({ keys: 0, bytes: 0, unencrypted: 0 });
const NO_IDS: ReadonlySet<string> = new Set();

export class StoreTable extends OrderedRows<StoreRecord> {
  /** The stores whose entries are being deleted. They have neither a name nor a framework any more. */
  readonly deleted = new Set<string>();
  readonly #byPrincipal = new Map<string, Set<string>>();
  readonly #byHost = new Map<string, Set<string>>();
  readonly #byFramework = new Map<string, string>();

  override apply(id: string, record: StoreRecord | undefined): StoreRecord | undefined {
    const before = super.apply(id, record);
    reindex(this.#byPrincipal, id, before?.principal, record?.principal);
    reindex(this.#byHost, id, before && activeHost(before), record && activeHost(record));
    if (before !== undefined) {
      if (this.#byFramework.get(before.frameworkId) === id) this.#byFramework.delete(before.frameworkId);
      this.deleted.delete(id);
    }
    if (record !== undefined) {
      if (record.deleted) this.deleted.add(id);
      else this.#byFramework.set(record.frameworkId, id);
    }
    return before;
  }

  /** Includes the stores that are being deleted, since they still take space. */
  idsOfPrincipal(principal: string): ReadonlySet<string> {
    return this.#byPrincipal.get(principal) ?? NO_IDS;
  }

  /** The stores whose active instance has named this host. */
  idsOnHost(host: string): ReadonlySet<string> {
    return this.#byHost.get(host) ?? NO_IDS;
  }

  idByName(principal: string, name: string): string | undefined {
    return this.idsOfPrincipal(principal)
      .values()
      .find((id) => this.get(id)!.name === name && !this.deleted.has(id));
  }

  idByFramework(frameworkId: string): string | undefined {
    return this.#byFramework.get(frameworkId);
  }
}

export class StoreEntryTable extends SortedRows<StoreEntryRecord> {
  /** The ids of the secret values that are not encrypted with the current key. */
  readonly toEncrypt = new Set<string>();
  readonly #sizes = new Map<string, StoreSize>();
  #totalBytes = 0;

  override apply(id: string, record: StoreEntryRecord | undefined): StoreEntryRecord | undefined {
    const before = super.apply(id, record);
    const slash = id.indexOf("/");
    const [storeId, key] = [id.slice(0, slash), id.slice(slash + 1)];
    const growth = storedBytes(key, record) - storedBytes(key, before);
    const size = this.sizeOf(storeId);
    const keys = size.keys + Number(record !== undefined) - Number(before !== undefined);
    const unencrypted = size.unencrypted + Number(record?.needsEncryption === true) - Number(before?.needsEncryption === true);
    if (record?.needsEncryption === true) this.toEncrypt.add(id);
    else this.toEncrypt.delete(id);
    if (keys === 0) this.#sizes.delete(storeId);
    else this.#sizes.set(storeId, { keys, bytes: size.bytes + growth, unencrypted });
    this.#totalBytes += growth;
    return before;
  }

  get totalBytes(): number {
    return this.#totalBytes;
  }

  sizeOf(storeId: string): StoreSize {
    return this.#sizes.get(storeId) ?? EMPTY;
  }

  /** Returns up to `count` keys of a store that begin with `prefix` and come after `after`, in ascending order. */
  keysOf(storeId: string, prefix: string, after: string, count: number): string[] {
    const first = entryId(storeId, prefix);
    const ids = this.idsAfter(entryId(storeId, after < prefix ? prefix : after), count);
    if (after < prefix && this.get(first) !== undefined) ids.unshift(first);
    return ids
      .slice(0, count)
      .filter((id) => id.startsWith(first))
      .map((id) => id.slice(storeId.length + 1));
  }
}

/** Returns the host that the instance of the latest term has named, if any (18.10). */
export function activeHost({ host, instanceId }: StoreRecord): string | undefined {
  return host?.instanceId === instanceId ? host.name : undefined;
}

export function entryId(storeId: string, key: string): string {
  return `${storeId}/${key}`;
}

/** The bytes that an entry is charged, or 0 if there is none. */
export function storedBytes(key: string, record: StoreEntryRecord | undefined): number {
  return entryBytes(key, record?.sealedValue ?? record?.value);
}
