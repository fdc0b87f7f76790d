import type { IEvent } from "etcd3";
import type { RevisionChanges, RowWrite, WatchEnd } from "../../core/interfaces/registry.ts";
import type { EtcdClient } from "./client.ts";
import { CANDIDATES, HEAD, META, type KeySpace } from "./keys.ts";
import { watchOnce } from "./stream.ts";
import { historyTxn, rangeOf, revision } from "./transactions.ts";

/** What tells one history of a store from another (3.11): a restore changes one of these. */
export interface History {
  clusterId: string | undefined;
  /** Mod-revisions as last read, watched or written. A store that was set back writes on, so its revision alone tells little. */
  readonly writtenAt: { meta?: number; head?: number };
}

/** What is written here is no sign of another history. An answer may come after the watch has brought something newer. */
export function noteWritten({ writtenAt }: History, row: "meta" | "head", revision: number): void {
  writtenAt[row] = Math.max(writtenAt[row] ?? 0, revision);
}

/**
 * Who is further behind gets what it lacks in parts: etcd else sends up to a thousand revisions in one message, half a
 * second of decoding. Not always, as parts cost etcd eight times the work.
 */
const REVISIONS_WHOLE = 100;

/** Follows all rows from `from` on, across broken streams. See `RegistryPort.watch`. */
export async function watchRows(
  client: EtcdClient,
  keys: KeySpace,
  history: History,
  from: number,
  onChanges: (changes: readonly RevisionChanges[]) => void | Promise<void>,
  signal: AbortSignal,
): Promise<WatchEnd> {
  let next = from;
  let failures = 0;
  const deliver = (events: readonly IEvent[]): void | Promise<void> => {
    const changes = groupByRevision(keys, events, history);
    next = revision(events.at(-1)!.kv.mod_revision) + 1;
    failures = 0;
    if (changes.length > 0) return onChanges(changes);
  };
  while (!signal.aborted && !client.closed) {
    const startedAt = performance.now();
    let behind = 0;
    try {
      const found = await look(client, keys, history, next, signal);
      if (found.wentBack !== undefined) return { kind: "wentBack", detail: found.wentBack };
      // What is between is of others, who may have compacted it.
      if (found.isQuiet) next = found.revision + 1;
      behind = found.revision - next;
    } catch (error) {
      if (signal.aborted || client.closed) break;
      throw error;
    }
    const end = await watchOnce(client, keys.all, next, deliver, signal, behind > REVISIONS_WHOLE);
    if (end.kind !== "broken") return end;
    await client.pause(failures, startedAt, signal).catch(() => {});
    failures += 1;
  }
  return { kind: "aborted" };
}

interface Look {
  readonly revision: number;
  readonly wentBack?: string;
  /** No leader has written anything from `next` up to that revision. */
  readonly isQuiet?: boolean;
}

/** A watch from a future revision would wait in silence and then skip, so look first (3.11). */
async function look(client: EtcdClient, keys: KeySpace, history: History, next: number, signal: AbortSignal): Promise<Look> {
  // As known before asking: a batch may be committed meanwhile.
  const writtenAt = { ...history.writtenAt };
  const response = await client.repeat("watch", (etcd, options) => etcd.kv.txn(historyTxn(keys), options), { signal });
  const { header } = response;
  const now = revision(header.revision);
  if (history.clusterId !== undefined && history.clusterId !== header.cluster_id) {
    return { revision: now, wentBack: `it is etcd cluster ${header.cluster_id}, and was ${history.clusterId} before` };
  }
  if (now < next - 1) return { revision: now, wentBack: `it is at revision ${now}, and was at ${next - 1} before` };
  history.clusterId = header.cluster_id;
  let isQuiet = true;
  for (const [index, row] of (["meta", "head"] as const).entries()) {
    const found = revision(rangeOf(response, index).kvs[0]?.mod_revision ?? "0");
    if (found >= next) {
      isQuiet = false;
      continue; // the watch will show it
    }
    const known = writtenAt[row];
    if (known !== undefined && known !== found) return { revision: now, wentBack: `the key ${row} was written at revision ${found}, and before at ${known}` };
    history.writtenAt[row] ??= found;
  }
  return { revision: now, isQuiet };
}

function groupByRevision(keys: KeySpace, events: readonly IEvent[], history: History): RevisionChanges[] {
  const changes: { revision: number; writes: RowWrite[] }[] = [];
  for (const { type, kv } of events) {
    const key = keys.relative(kv.key);
    if (key.startsWith(CANDIDATES)) continue;
    const at = revision(kv.mod_revision);
    if (key === META || key === HEAD) history.writtenAt[key] = type === "Delete" ? 0 : at;
    let last = changes.at(-1);
    if (last?.revision !== at) changes.push((last = { revision: at, writes: [] }));
    last.writes.push(type === "Delete" ? { key } : { key, value: kv.value });
  }
  return changes;
}
