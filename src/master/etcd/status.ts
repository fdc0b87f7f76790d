/** What a member says of itself. */
import type { CallOptions, Client, Metadata } from "@grpc/grpc-js";
import type { Etcd3, ICallable, IStatusResponse } from "etcd3";

export interface MemberStatus {
  /** Of the etcd cluster that it belongs to. */
  readonly clusterId: string;
  readonly version: string;
  /** It knows a leader, and takes part in the votes: only then it takes requests. */
  readonly serves: boolean;
  /** It follows the cluster without a vote. */
  readonly isLearner: boolean;
  readonly isLeader: boolean;
  readonly term: number;
  readonly fileBytes: number;
  /** Of the file, what is not free to be written again. */
  readonly inUseBytes: number;
  /** 0 if it does not say, as before 3.6. */
  readonly quotaBytes: number;
}

/** The number of `dbSizeQuota`, which etcd3 does not know yet. */
const QUOTA_FIELD = 12;

/** What etcd3 made of etcd's definitions. */
interface Maintenance {
  readonly service: { readonly Status: { readonly responseDeserialize: (bytes: Buffer) => IStatusResponse } };
}

/** Rejects as etcd3's calls do. */
export async function askStatus(etcd: Etcd3, options: CallOptions): Promise<MemberStatus> {
  // etcd3 hands out its connection to its own clients only.
  const { client: pool } = etcd.maintenance as unknown as { readonly client: ICallable<unknown> };
  return pool.withConnection("Maintenance", ({ client, metadata }) => call(client, metadata, options));
}

function call(client: Client, metadata: Metadata, options: CallOptions): Promise<MemberStatus> {
  const read = (bytes: Buffer): MemberStatus => {
    const { service } = client.constructor as unknown as Maintenance;
    return memberStatus(service.Status.responseDeserialize(bytes), numberField(bytes, QUOTA_FIELD));
  };
  return new Promise((resolve, reject) => {
    const settle = (error: Error | null, status?: MemberStatus): void => (status === undefined ? reject(error) : resolve(status));
    client.makeUnaryRequest("/etcdserverpb.Maintenance/Status", () => Buffer.alloc(0), read, undefined, metadata, options, settle);
  });
}

function memberStatus(status: IStatusResponse, quotaBytes: number): MemberStatus {
  const { header, version, leader, isLearner, raftTerm, dbSize, dbSizeInUse } = status;
  return {
    clusterId: header.cluster_id,
    version,
    serves: leader !== "0" && !isLearner,
    isLearner,
    isLeader: leader === header.member_id,
    term: Number(raftTerm),
    fileBytes: Number(dbSize),
    inUseBytes: Number(dbSizeInUse) || Number(dbSize),
    quotaBytes,
  };
}

/** A number of a protobuf message, by the number of its field; 0 where it is absent or negative. */
export function numberField(message: Uint8Array, wanted: number): number {
  let at = 0;
  const varint = (): bigint => {
    let value = 0n;
    for (let shift = 0n; at < message.length; shift += 7n) {
      const byte = message[at++]!;
      value |= BigInt(byte & 0x7f) << shift;
      if (byte < 0x80) break;
    }
    return BigInt.asIntN(64, value);
  };
  while (at < message.length) {
    const tag = Number(varint());
    const kind = tag & 7;
    if (kind === 0) {
      const value = varint();
      if (tag >> 3 === wanted) return Math.max(0, Number(value));
    } else if (kind === 2) {
      const bytes = Number(varint());
      at += bytes;
    } else if (kind === 1) at += 8;
    else if (kind === 5) at += 4;
    else return 0;
  }
  return 0;
}
