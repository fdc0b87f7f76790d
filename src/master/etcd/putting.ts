import type { ITxnRequest, ITxnResponse } from "etcd3";
import type { Call } from "./client.ts";
import { isFull, Unseen } from "./faults.ts";
import type { KeySpace } from "./keys.ts";
import { elseBranchTxn } from "./transactions.ts";

/**
 * Sends a transaction that puts something. etcd applies the one that crosses its quota, and answers "database space
 * exceeded" all the same; so that counts only together with what the else-branch shows behind it (3.13).
 *
 * `read` makes an answer of the response; undefined, which only a full store may cause: everything is as it was before.
 */
export function putting<T>(keys: KeySpace, request: ITxnRequest, read: (response: ITxnResponse) => T | undefined): Call<T> {
  return async (etcd, options) => {
    let full: unknown;
    const response = await etcd.kv.txn(request, options).catch(async (cause: unknown) => {
      if (!isFull(cause)) throw cause;
      full = cause;
      const seen = await etcd.kv.txn(elseBranchTxn(keys, request), options).catch((error: unknown) => {
        throw new Unseen("said to be full, and then not what it holds", { cause: error });
      });
      return { ...seen, succeeded: false, responses: seen.responses.slice(1) };
    });
    const answer = read(response);
    if (answer !== undefined) return answer;
    throw full ?? new Error("etcd answered a transaction with what would have let it succeed");
  };
}
