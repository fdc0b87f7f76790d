import type { ICompare } from "etcd3";
import type { SnapshotRestorePort } from "../../core/interfaces/registry.ts";
import { type Call, EtcdClient } from "./client.ts";
import { isDenied, keysDenied } from "./faults.ts";
import { HEAD, KeySpace, META } from "./keys.ts";
import { compileEtcdOptions, type EtcdOptions } from "./options.ts";
import { putting } from "./putting.ts";
import { candidatesOf, rangeOf } from "./transactions.ts";

/** Access to the registry of a stopped cluster, for an operator's restore (13.2). */
export function connectForRestore(options: EtcdOptions): SnapshotRestorePort {
  const config = compileEtcdOptions(options);
  const keys = new KeySpace(config.prefix);
  const client = new EtcdClient(config);
  const meta = keys.key(META);
  const head = keys.key(HEAD);
  const agents = keys.below("a/");
  const { start, end } = keys.candidates;
  // True for an empty range: nobody queues.
  const nobodyQueues = { key: start, range_end: end, target: "Create", result: "Equal", create_revision: 0 } as ICompare;
  const send = <T>(call: Call<T>, signal: AbortSignal): Promise<T> =>
    client.repeat("restore", call, { signal }).catch((error: unknown) => Promise.reject(isDenied(error) ? keysDenied(config.prefix) : error));

  return {
    async read(signal) {
      const counted = { request_range: { key: agents.start, range_end: agents.end, count_only: true } };
      const request = { compare: [], success: [{ request_range: { key: meta } }, { request_range: { key: head } }, counted], failure: [] };
      const response = await send((etcd, call) => etcd.kv.txn(request, call), signal);
      const rows = [0, 1].map((index) => rangeOf(response, index).kvs[0]?.value);
      return rows[0] === undefined ? undefined : { meta: rows[0], head: rows[1] ?? new Uint8Array(), agents: Number(rangeOf(response, 2).count) };
    },

    async replaceMeta(before, after, emptied, signal) {
      const unchanged: ICompare =
        before === undefined
          ? { key: meta, target: "Create", result: "Equal", create_revision: 0 }
          : { key: meta, target: "Value", result: "Equal", value: Buffer.from(before) };
      const puts = [{ request_put: { key: meta, value: Buffer.from(after) } }];
      if (emptied) puts.push({ request_put: { key: head, value: Buffer.alloc(0) } });
      // One transaction may not put what it deletes.
      const rest = emptied ? keys.rowsBeside(head, meta) : [];
      const deletes = rest.map((range) => ({ request_delete_range: { key: range.start, range_end: range.end } }));
      const request = {
        compare: [nobodyQueues, unchanged],
        success: [...deletes, ...puts],
        failure: [{ request_range: { key: start, range_end: end } }, { request_range: { key: meta } }],
      };
      const call = putting(keys, request, (response) => {
        if (response.succeeded) return "replaced";
        const present = rangeOf(response, 1).kvs[0]?.value;
        // An earlier copy of this very request may have been the one that took effect.
        if (present?.equals(Buffer.from(after)) === true) return "replaced";
        if (candidatesOf(keys, rangeOf(response, 0).kvs).length > 0) return "masters";
        const asBefore = before === undefined ? present === undefined : present?.equals(Buffer.from(before)) === true;
        return asBefore ? undefined : "changed";
      });
      return send(call, signal);
    },

    async countMasters(signal) {
      const request = { key: start, range_end: end, count_only: true };
      return Number((await send((etcd, call) => etcd.kv.range(request, call), signal)).count);
    },

    async putRows(guard, rows, signal) {
      const request = {
        compare: [{ key: meta, target: "Value", result: "Equal", value: Buffer.from(guard) } satisfies ICompare],
        success: rows.map(([key, value]) => ({ request_put: { key: keys.key(key), value: Buffer.from(value) } })),
        failure: [],
      };
      return (await send((etcd, call) => etcd.kv.txn(request, call), signal)).succeeded;
    },

    async [Symbol.asyncDispose]() {
      client.close();
    },
  };
}
