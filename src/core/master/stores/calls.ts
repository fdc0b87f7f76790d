/** The active instance's calls to its store (18.2 to 18.4). */
import type { StoreEntryRecord } from "../../../wire/gen/mesarch/v1/registry.ts";
import type { StoreEntry, StoreList, StoreResult, StoreWrite } from "../../../wire/gen/mesarch/v1/store.ts";
import { delegateDenial } from "../../authorization/delegation.ts";
import { asFramework, denial } from "../../authorization/policy.ts";
import { entryBytes, keyError, prefixError, storeLimits, versionError, writeError } from "../../model/bounds/store-limits.ts";
import { HISTORY_KEY_PREFIX } from "../../model/change-history.ts";
import type { Caller } from "../../model/access/caller.ts";
import type { Change } from "../../registry/change.ts";
import { entryId, storedBytes } from "../../registry/tables/stores.ts";
import type { MasterState } from "../state/state.ts";
import type { Input } from "../step/input.ts";
import type { Answer } from "../step/output.ts";
import type { Tx } from "../step/tx.ts";
import { readAddition, withHistory } from "./change-history.ts";
import * as encryption from "./encryption.ts";
import { tryCharge, usageOf } from "./room.ts";
import { storeOfSubscription } from "./standbys.ts";

type StoreInput = Extract<Input, { kind: "storeCall" }>;
type Outcome = Answer | Partial<StoreResult>;

export function call(state: MasterState, tx: Tx, input: StoreInput): void {
  const { token } = input;
  const storeId = storeOfSubscription(state, input.subscription);
  if (storeId === undefined)
    return tx.send({ kind: "reply", token, code: 403, message: "only the active instance of a framework can use its store" });
  const outcome = handle(state, tx, storeId, input);
  if ("code" in outcome) return tx.send({ kind: "reply", token, ...outcome });
  tx.send({ kind: "reply", token, code: 200, message: "", store: { entries: [], version: 0, ...outcome, usage: usageOf(state, storeId) } });
}

function handle(state: MasterState, tx: Tx, storeId: string, { caller, request }: StoreInput): Outcome {
  const owner = state.tables.stores.get(storeId)!.principal;
  const denied = denial(state.policy, asFramework(caller, owner), "useStore", { owner });
  if (denied !== undefined) return { code: 403, message: denied };
  if (caller.principal !== "" && caller.principal !== owner) return { code: 403, message: "the store belongs to another principal" };
  if (state.stalled) return { code: 503, message: "etcd does not answer the leader at the moment; try again" };
  switch (request.call?.$case) {
    case "get":
      return get(state, storeId, request.call.value.key);
    case "list":
      return list(state, storeId, request.call.value);
    case "write":
      return write(state, tx, storeId, request.call.value, caller);
    default:
      return { code: 400, message: "the call to the store is empty, or of an unknown type" };
  }
}

function get(state: MasterState, storeId: string, key: string): Outcome {
  const invalid = keyError(key);
  if (invalid !== undefined) return { code: 400, message: invalid };
  const record = state.tables.storeEntries.get(entryId(storeId, key));
  if (record?.sealedValue !== undefined) return undecryptable(key);
  return { entries: record === undefined ? [] : [entryOf(key, record)] };
}

function list({ tables: { storeEntries } }: MasterState, storeId: string, { prefix, after, limit }: StoreList): Outcome {
  const invalid = prefixError(prefix) ?? prefixError(after);
  if (invalid !== undefined) return { code: 400, message: invalid };
  const count = Math.min(limit || Infinity, storeLimits.pageEntries);
  const entries: StoreEntry[] = [];
  let bytes = 0;
  // One more key than the page holds shows whether another page follows.
  for (const key of storeEntries.keysOf(storeId, prefix, after, count + 1)) {
    if (entries.length === count || bytes >= storeLimits.pageBytes) return { entries, next: entries.at(-1)!.key };
    const record = storeEntries.get(entryId(storeId, key))!;
    if (record.sealedValue !== undefined) return undecryptable(key);
    entries.push(entryOf(key, record));
    bytes += key.length + record.value.length;
  }
  return { entries };
}

function entryOf(key: string, { value, version, secret }: StoreEntryRecord): StoreEntry {
  return { key, value, version, secret };
}

/** The call fails, because a framework that took the entry for absent or empty could kill its tasks. */
function undecryptable(key: string): Answer {
  return {
    code: 500,
    message: `the value of '${key}' was encrypted with another key: start the masters with the old key file as --previous-authority-key`,
  };
}

function write(state: MasterState, tx: Tx, storeId: string, { sequence, changes: given }: StoreWrite, caller: Caller): Outcome {
  const { stores, storeEntries } = state.tables;
  const store = stores.get(storeId)!;
  const invalid = sequence === 0 ? "the sequence numbers of writes begin at 1" : writeError(given);
  if (invalid !== undefined) return { code: 400, message: invalid };
  if (sequence === store.sequence) return { version: store.version };
  if (sequence < store.sequence) return { code: 400, message: `write ${sequence} comes after write ${store.sequence}: send one write at a time` };
  if (state.readOnly !== "") return { code: 503, message: state.readOnly };

  const forHistory = given.filter(({ key }) => key.startsWith(HISTORY_KEY_PREFIX) && delegateDenial(state.policy, caller) === undefined);
  const changes = forHistory.length === 0 ? given : given.filter((change) => !forHistory.includes(change));
  const additions = forHistory.flatMap(({ key, value }) => readAddition(key, value) ?? []);
  if (additions.length < forHistory.length) return { code: 400, message: `a key below ${HISTORY_KEY_PREFIX} must hold entries of the history` };

  let growth = 0;
  let written = forHistory.reduce((sum, { key, value }) => sum + entryBytes(key, value), 0);
  for (const { key, value, ifVersion } of changes) {
    const before = storeEntries.get(entryId(storeId, key));
    const mismatch = versionError(key, ifVersion, before?.version ?? 0);
    if (mismatch !== undefined) return { code: 409, message: mismatch };
    const bytes = entryBytes(key, value);
    written += bytes;
    growth += bytes - storedBytes(key, before);
  }
  const refusal = growth > 0 ? growthRefusal(state, storeId, growth) : undefined;
  if (refusal !== undefined) return refusal;
  const version = store.version + 1;
  const storeRow: Change = { table: "stores", id: storeId, record: { ...store, sequence, version } };
  if (!tryCharge(state, store.principal, written + tx.sizeOf(storeRow), tx.now)) {
    return { code: 503, message: "too much was written to the stores in a short time; try again" };
  }
  const rows = changes.map(({ key, value, secret }): Change => {
    const record = value === undefined ? undefined : { value, version, secret, needsEncryption: secret && !state.compatibility.canSeal };
    return { table: "storeEntries", id: entryId(storeId, key), record };
  });
  withHistory(state, tx, additions, () => tx.put(storeRow, ...rows));
  encryption.schedule(state, tx.now);
  return { version };
}

function growthRefusal(state: MasterState, storeId: string, growth: number): Answer | undefined {
  const { bytes, maxBytes } = usageOf(state, storeId);
  if (bytes + growth > maxBytes) return { code: 429, message: `the store has ${bytes} bytes, and would grow beyond ${maxBytes}` };
  return state.nearlyFull === "" ? undefined : { code: 503, message: state.nearlyFull };
}
