import type { IRangeResponse } from "etcd3";
import { fateOf } from "./batch-fate.ts";
import type { BatchResult, Fence, RegistryPort } from "../../core/interfaces/registry.ts";
import { StoreCompacted, StoreFull, StoreRefused, StoreUnavailable } from "../../core/interfaces/store-errors.ts";
import type { EtcdClient } from "./client.ts";
import { Unseen } from "./faults.ts";
import { META, NEVER, type KeySpace } from "./keys.ts";
import { loadRows } from "./load.ts";
import { putting } from "./putting.ts";
import { countedBytes, QuotaReader } from "./size.ts";
import { askStatus } from "./status.ts";
import { barrierTxn, bootstrapTxn, candidatesOf, commitTxn, historyTxn, rangeOf, revision } from "./transactions.ts";
import { noteWritten, watchRows, type History } from "./watch.ts";

const QUOTA_TIMEOUT_MS = 1_000;

/** The registry over etcd: batches, barriers, loading and watching. */
export function etcdRegistry(client: EtcdClient, keys: KeySpace): RegistryPort {
  const history: History = { clusterId: undefined, writtenAt: {} };
  const quota = new QuotaReader(() => client.tls);
  const reading = (signal: AbortSignal) => ({ signal, patienceMs: client.config.readPatienceMs });

  return {
    roundTripMs: () => client.roundTripMs,

    async bootstrap(meta, head, signal) {
      const put = putting(keys, bootstrapTxn(keys, meta, head), (response) => {
        const found = response.succeeded ? meta : rangeOf(response, 0).kvs[0]?.value;
        return found && { meta: found, revision: revision(response.header.revision) };
      });
      const look: typeof put = async (etcd, options) => {
        const response = await etcd.kv.txn(historyTxn(keys), options);
        const found = rangeOf(response, 0).kvs[0]?.value;
        if (found !== undefined) return { meta: found, revision: revision(response.header.revision) };
        const why = "it contains no registry, and none is created before more than half of the etcd members answer as one cluster";
        throw new StoreUnavailable("bootstrap", client.endpoint().address, why, false);
      };
      const call: typeof put = (etcd, options) => {
        client.admit();
        return client.isCertain ? put(etcd, options) : look(etcd, options);
      };
      return client.repeat("bootstrap", call, reading(signal));
    },

    async load(onChunk, signal) {
      const loaded = await loadRows({ send: (call) => client.repeat("load", call, reading(signal)) }, keys, onChunk);
      history.clusterId = loaded.clusterId;
      Object.assign(history.writtenAt, { meta: loaded.metaModRevision, head: loaded.headModRevision });
      return { revision: loaded.revision, headModRevision: loaded.headModRevision };
    },

    watch(from, onChanges, signal) {
      return watchRows(client, keys, history, from, onChanges, signal);
    },

    async commit(batch, signal, onAttempt) {
      const call = putting(keys, commitTxn(keys, batch), (response): BatchResult | undefined => {
        if (response.succeeded) return { kind: "committed", revision: revision(response.header.revision) };
        const [head, own] = [0, 1].map((index) => rangeOf(response, index).kvs[0]);
        return fateOf(batch, {
          head: head && { value: head.value, modRevision: revision(head.mod_revision) },
          own: own && revision(own.create_revision),
        });
      });
      // A rejection for size does not read the head, so it says nothing about earlier copies, even finished ones (3.19).
      let mayHaveCommitted = false;
      try {
        const result = await client.repeat("commit", call, {
          signal,
          ...(onAttempt && { onAttempt }),
          // "Full" is no answer while an earlier copy may still land (3.5); nor is any refusal but "malformed".
          retry: (error, inDoubt) => {
            mayHaveCommitted ||= error instanceof StoreUnavailable && (error.inDoubt || error.cause instanceof Unseen);
            const isInDoubt = inDoubt || batch.cancels !== undefined;
            return error instanceof StoreUnavailable || (error instanceof StoreFull && isInDoubt) || (error instanceof StoreRefused && !error.malformed);
          },
        });
        if (result.kind === "committed" || result.kind === "notCancelled") {
          const { writes } = result.kind === "committed" ? batch : batch.cancels!;
          noteWritten(history, "head", result.revision);
          if (writes.some(({ key }) => key === META)) noteWritten(history, "meta", result.revision);
        }
        return result;
      } catch (error) {
        if (error instanceof StoreFull) return { kind: "noSpace" };
        if (error instanceof StoreRefused && batch.isLarge === true) return { kind: "tooLarge", inDoubt: mayHaveCommitted, detail: error.message };
        if (error instanceof StoreRefused) return { kind: "invalid", detail: error.message };
        throw error;
      }
    },

    async barrier(fence: Fence, signal) {
      const request = barrierTxn(keys, fence);
      const response = await client.repeat("barrier", (etcd, options) => etcd.kv.txn(request, options), { signal });
      if (!response.succeeded) return { kind: "deposed" };
      return { kind: "passed", revision: revision(response.header.revision), candidates: candidatesOf(keys, rangeOf(response, -1).kvs) };
    },

    async compact(before, signal) {
      try {
        await client.repeat("compact", (etcd, options) => etcd.kv.compact({ revision: before }, options), reading(signal));
      } catch (error) {
        if (!(error instanceof StoreCompacted)) throw error; // compacted further already
      }
    },

    // A binary search with reads of an absent key. A watch would report the revision, but might first read all history.
    async oldestRevision(from, signal) {
      const readAt = (at: number): Promise<IRangeResponse> =>
        client.repeat("history", (etcd, options) => etcd.kv.range({ key: keys.key(NEVER), revision: at }, options), reading(signal));
      const exists = (at: number): Promise<boolean> =>
        readAt(at).then(() => true, (error: unknown) => (error instanceof StoreCompacted ? false : Promise.reject(error)));
      if (await exists(from)) return from;
      let [compacted, oldest] = [from, revision((await readAt(0)).header.revision)];
      while (oldest - compacted > 1) {
        const middle = Math.floor((compacted + oldest) / 2);
        if (await exists(middle)) oldest = middle;
        else compacted = middle;
      }
      return oldest;
    },

    async size(signal) {
      const status = await client.repeat("size", askStatus, reading(signal));
      const quotaBytes = status.quotaBytes || (await quota.read(client.endpoint().address, QUOTA_TIMEOUT_MS));
      return { usedBytes: Math.max(...[status, ...client.sizes].map((size) => countedBytes(size, quotaBytes))), quotaBytes, doubts: client.doubts, expiries: client.expiries };
    },
  };
}
