/** Rewrites the secret values and tasks that are stored unencrypted, or encrypted with the previous key, once all masters have one key (18.3). */
import { storeLimits } from "../../model/bounds/store-limits.ts";
import type { MasterState } from "../state/state.ts";
import type { Tx } from "../step/tx.ts";
import { encryptLaunch, launchesToCheck } from "../tasks/encryption.ts";

/** At most 2,000 entries and about 5 MiB a second, which leaves most of etcd's time to other writes. */
const ENTRIES_AT_ONCE = 100;
const BYTES_AT_ONCE = storeLimits.valueBytes / 2;
const PAUSE_MS = 50;
const RETRY_MS = 5_000;

/** Call it at promotion, and when `canSeal` has changed. */
export function begin(state: MasterState, now: number): void {
  state.encryptionScan = state.compatibility.canSeal ? launchesToCheck(state.tables) : undefined;
  schedule(state, now);
}

/** Call it after a secret value was written without encryption. */
export function schedule(state: MasterState, now: number): void {
  if (hasWork(state)) state.deadlines.setEarlier("encryptStores", now + RETRY_MS);
}

/** The deadline `encryptStores`. The versions of the entries stay. */
export function due(state: MasterState, tx: Tx): void {
  if (!state.compatibility.canSeal || state.stalled || state.readOnly !== "" || state.nearlyFull !== "") return schedule(state, tx.now);
  // Tasks come first, because operators remove the previous key as soon as the stores report no unencrypted value.
  continueScan(state, tx);
  if (state.encryptionScan === undefined && tx.bytes === 0) encryptEntries(state, tx);
  if (hasWork(state)) state.deadlines.set("encryptStores", tx.now + PAUSE_MS);
}

function encryptEntries(state: MasterState, tx: Tx): void {
  const { storeEntries } = state.tables;
  for (const id of storeEntries.toEncrypt.values().take(ENTRIES_AT_ONCE)) {
    if (tx.bytes >= BYTES_AT_ONCE) break;
    tx.put({ table: "storeEntries", id, record: { ...storeEntries.get(id)!, needsEncryption: false } });
  }
}

function continueScan(state: MasterState, tx: Tx): void {
  for (let checked = 0; state.encryptionScan !== undefined && checked < ENTRIES_AT_ONCE && tx.bytes < BYTES_AT_ONCE; checked++) {
    const launchId = state.encryptionScan.next().value;
    if (launchId === undefined) state.encryptionScan = undefined;
    else encryptLaunch(state, tx, launchId);
  }
}

function hasWork({ tables, encryptionScan }: MasterState): boolean {
  return tables.storeEntries.toEncrypt.size > 0 || encryptionScan !== undefined;
}
