/** The bounds of a framework's key-value store, and the checks that the masters and the SDK share. Sizes are in bytes. */
import { utf8Length } from "../ids.ts";

export const storeLimits = Object.freeze({
  keyBytes: 512,
  valueBytes: 512 * 1024,
  /** One write is one etcd transaction, which holds 127 rows and 1 MiB, including the store's own row. */
  writeChanges: 120,
  writeBytes: 768 * 1024,
  /** Charged for each key in addition to its key and value: about what a row costs in etcd's index and in a master's memory. */
  entryOverheadBytes: 256,
  /** 10,000 cron jobs of 2 KiB, each with 10 runs of 512 bytes under keys of their own, take about 100 MiB. */
  storeBytes: 128 * 1024 * 1024,
  /** One page of a list is built in one step of the leader. */
  pageEntries: 1_000,
  pageBytes: 1024 * 1024,
});

/** The bounds on all stores and their instances, which only the masters check. */
export const clusterStoreLimits = Object.freeze({
  stores: 10_000,
  storesPerPrincipal: 100,
  /** All stores together may take this share of etcd's quota, and no more than every master can hold in memory. */
  quotaShare: 0.25,
  totalBytes: 1024 * 1024 * 1024,
  /** The quota that is assumed until etcd has reported its own. */
  defaultQuotaBytes: 2 * 1024 * 1024 * 1024,
  /** Overwritten values stay in etcd until it is compacted, so writes are charged to an allowance. A principal has a quarter of it. */
  writeBurstBytes: 256 * 1024 * 1024,
  writeBytesPerSecond: 8 * 1024 * 1024,
  standbys: 32,
  instanceIdLength: 64,
  addressLength: 512,
  /** URLs of standbys in a store's row, which is part of every write to the store. */
  standbyUrls: 4,
  minTakeoverMs: 1_000,
  maxTakeoverMs: 600_000,
  /** The longest interval between the heartbeats of an instance that names its host. */
  hostHeartbeatMs: 1_000,
  /** A host with more agents than this never shortens a takeover. */
  agentsPerHost: 16,
});

/** A put, or a delete if there is no value. */
export interface KeyChange {
  readonly key: string;
  readonly value?: Uint8Array | undefined;
}

/** The bytes that an entry is charged in its store. */
export function entryBytes(key: string, value: Uint8Array | undefined): number {
  return value === undefined ? 0 : storeLimits.entryOverheadBytes + utf8Length(key) + value.length;
}

/** The bytes that a change counts toward `writeBytes`. */
export function changeBytes({ key, value }: KeyChange): number {
  return utf8Length(key) + (value?.length ?? 0);
}

/** Returns why `key` cannot be a key, or undefined if it can. */
export function keyError(key: string): string | undefined {
  return key === "" ? "a key must not be empty" : prefixError(key);
}

/** Like `keyError`, but the text may be empty. */
export function prefixError(text: string): string | undefined {
  if (text.length > storeLimits.keyBytes || utf8Length(text) > storeLimits.keyBytes)
    return `a key must not be longer than ${storeLimits.keyBytes} bytes`;
  return /[\p{Cc}\p{Cs}]/u.test(text) ? "a key must not contain control characters or unpaired surrogates" : undefined;
}

/** Returns why these changes cannot be one write, or undefined if they can. */
export function writeError(changes: readonly KeyChange[]): string | undefined {
  if (changes.length > storeLimits.writeChanges) return `a write must not change more than ${storeLimits.writeChanges} keys`;
  const keys = new Set<string>();
  let bytes = 0;
  for (const change of changes) {
    const { key, value } = change;
    const error = keyError(key);
    if (error !== undefined) return error;
    if (keys.has(key)) return `the key '${key}' occurs twice in one write`;
    if ((value?.length ?? 0) > storeLimits.valueBytes) return `the value of '${key}' is larger than ${storeLimits.valueBytes} bytes`;
    keys.add(key);
    bytes += changeBytes(change);
  }
  return bytes > storeLimits.writeBytes ? `a write must not be larger than ${storeLimits.writeBytes} bytes` : undefined;
}

/** Returns why a change that expects version `expected` fails on a key at version `actual`. Version 0 means that the key is absent. */
export function versionError(key: string, expected: number | undefined, actual: number): string | undefined {
  if (expected === undefined || expected === actual) return undefined;
  const describe = (version: number): string => (version === 0 ? "absent" : `at version ${version}`);
  return `the key '${key}' is ${describe(actual)}, not ${describe(expected)}`;
}
