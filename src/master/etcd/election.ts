import type { CallOptions } from "@grpc/grpc-js";
import type { Etcd3 } from "etcd3";
import { randomBytes } from "node:crypto";
import type { ElectionPort } from "../../core/interfaces/registry.ts";
import { LeaseLost, StoreFull, StoreRefused } from "../../core/interfaces/store-errors.ts";
import { startTimeout } from "../../util/async/timeout.ts";
import { readCandidates, watchCandidates } from "./candidates.ts";
import type { EtcdClient } from "./client.ts";
import { LEASE_EXISTS } from "./faults.ts";
import type { KeySpace } from "./keys.ts";
import { putting } from "./putting.ts";
import { candidatesOf, enqueueTxn, promoteTxn, rangeOf, removeTxn, restateTxn, revision } from "./transactions.ts";

/** If a promotion takes longer, etcd's leader has probably been lost together with the leading master (3.4). */
const SLOW_PROMOTION_MS = 50;

/** Candidates, their lease and the promotion over etcd. */
export function etcdElection(client: EtcdClient, keys: KeySpace): ElectionPort {
  let lease: string | undefined;

  return {
    async grantLease(ttlSeconds, signal) {
      const id = randomLeaseId(); // named by us, so that a copy of the request grants nothing more
      const given = await grant(client, id, ttlSeconds, signal);
      lease = id;
      return Math.max(given, ttlSeconds);
    },

    async keepAlive(signal) {
      const id = lease;
      if (id === undefined) return false;
      return (await renew(client, id, signal)) > 0;
    },

    async enqueue(key, value, signal) {
      if (lease === undefined) throw new LeaseLost("enqueue", key, "no lease was granted");
      const call = putting(keys, enqueueTxn(keys, key, value, lease), (response) => {
        const candidates = candidatesOf(keys, rangeOf(response, -1).kvs);
        const own = candidates.find((each) => each.key === key); // put by this copy, or found by the compare
        return own && { createRevision: own.createRevision, candidates, revision: revision(response.header.revision) };
      });
      return client.repeat("enqueue", call, { signal });
    },

    async restate(fence, value, signal) {
      if (lease === undefined) return;
      const request = restateTxn(keys, fence, value, lease);
      await client.repeat("restate", (etcd, options) => etcd.kv.txn(request, options), { signal });
    },

    watchCandidates(onChange, signal) {
      return watchCandidates(client, keys, onChange, signal);
    },

    async promote(fence, head, accused, signal) {
      const request = promoteTxn(keys, fence, head, accused);
      const cancelTimeout = startTimeout(SLOW_PROMOTION_MS, () => client.hasten());
      const response = await client.repeat("promote", (etcd, options) => etcd.kv.txn(request, options), { signal }).finally(cancelTimeout);
      if (response.succeeded) {
        const candidates = candidatesOf(keys, rangeOf(response, -1).kvs);
        const first = candidates[0]?.createRevision === fence.createRevision;
        return first ? { kind: "leading", revision: revision(response.header.revision) } : { kind: "queued", candidates };
      }
      const own = rangeOf(response, 1).kvs[0];
      if (own === undefined || revision(own.create_revision) !== fence.createRevision) return { kind: "gone" };
      return { kind: "behind", headModRevision: revision(rangeOf(response, 0).kvs[0]?.mod_revision ?? "0") };
    },

    async remove(key, createRevision, signal) {
      const request = removeTxn(keys, key, createRevision);
      const response = await client.repeat("remove", (etcd, options) => etcd.kv.txn(request, options), { signal });
      return response.succeeded;
    },

    async candidates(signal) {
      return (await readCandidates(client, keys, signal)).candidates;
    },

    async revokeLease(signal) {
      const id = lease;
      if (id === undefined) return;
      lease = undefined;
      try {
        await client.repeat("revoke lease", (etcd, options) => etcd.leaseClient.leaseRevoke({ ID: id }, options), { signal });
      } catch (error) {
        if (!(error instanceof LeaseLost)) throw error; // expired, or an earlier copy did it
      }
    },
  };
}

/** Returns the TTL that etcd gave, in seconds; 0 where it does not tell. */
async function grant(client: EtcdClient, id: string, ttlSeconds: number, signal: AbortSignal): Promise<number> {
  try {
    const { TTL } = await client.repeat("grant lease", (etcd, options) => etcd.leaseClient.leaseGrant({ ID: id, TTL: ttlSeconds }, options), { signal });
    return Number(TTL);
  } catch (error) {
    const exists = error instanceof StoreRefused && error.message.includes(LEASE_EXISTS);
    if (!exists && !(error instanceof StoreFull)) throw error;
    const given = await renew(client, id, signal);
    // A full store may have granted it all the same, as it may have taken a transaction (3.13).
    if (!exists && given === 0) throw error;
    return given;
  }
}

/** Returns the lease's whole TTL in seconds; 0 if there is no such lease. */
function renew(client: EtcdClient, id: string, signal: AbortSignal): Promise<number> {
  return client.repeat("keep-alive", (etcd, options) => keepAliveOnce(etcd, id, options), { signal, patienceMs: client.config.readPatienceMs });
}

/**
 * One request on a stream of its own: a lasting stream would stay on a member that went silent. It is no unary call, because etcd's
 * gRPC proxy cancels a stream that is half-closed before the response.
 */
async function keepAliveOnce(etcd: Etcd3, id: string, options: CallOptions): Promise<number> {
  const stream = await etcd.leaseClient.leaseKeepAlive(options);
  try {
    return await new Promise<number>((resolve, reject) => {
      stream.on("data", (response) => resolve(Math.max(0, Number(response.TTL))));
      stream.on("error", reject);
      stream.on("end", () => reject(new Error("stream ended without an answer")));
      stream.write({ ID: id });
    });
  } finally {
    stream.end();
    stream.cancel();
  }
}

/** A positive 63-bit number, as etcd wants it. */
function randomLeaseId(): string {
  return String((randomBytes(8).readBigUInt64BE() >> 1n) | 1n);
}
