/** What a member says of itself. */
import type { CallOptions } from "@grpc/grpc-js";
import type { Etcd3 } from "etcd3";
import { poolOf } from "./etcd3-internals.ts";
import { decodeStatusResponse, type StatusResponse } from "./status-response.ts";

const NO_REQUEST = Buffer.alloc(0);

export interface MemberStatus {
  /** Of the etcd cluster that it belongs to. */
  readonly clusterId: string;
  /** In decimal. */
  readonly memberId: string;
  readonly version: string;
  /** It knows a leader, and takes part in the votes: only then it takes requests. */
  readonly serves: boolean;
  /** It follows the cluster without a vote. */
  readonly isLearner: boolean;
  readonly isLeader: boolean;
  readonly term: number;
  /** How far it has applied the Raft log. */
  readonly appliedIndex: number;
  readonly fileBytes: number;
  /** Of the file, what is not free to be written again. */
  readonly inUseBytes: number;
  /** 0 if it does not say, as before 3.6. */
  readonly quotaBytes: number;
}

/** Rejects as etcd3's calls do. */
export function askStatus(etcd: Etcd3, options: CallOptions): Promise<MemberStatus> {
  // etcd3's own call would drop the quota.
  return poolOf(etcd.maintenance).withConnection("Maintenance", ({ client, metadata }) => {
    const { promise, resolve, reject } = Promise.withResolvers<MemberStatus>();
    const decode = (bytes: Buffer): MemberStatus => memberStatus(decodeStatusResponse(bytes));
    const settle = (error: Error | null, status?: MemberStatus): void => (error === null ? resolve(status!) : reject(error));
    client.makeUnaryRequest("/etcdserverpb.Maintenance/Status", (bytes: Buffer) => bytes, decode, NO_REQUEST, metadata, options, settle);
    return promise;
  });
}

function memberStatus(response: StatusResponse): MemberStatus {
  const { header, version, leader, isLearner, raftTerm, raftAppliedIndex, dbSize, dbSizeInUse, dbSizeQuota } = response;
  return {
    clusterId: header.cluster_id,
    memberId: header.member_id,
    version,
    serves: leader !== "0" && !isLearner,
    isLearner,
    isLeader: leader === header.member_id,
    term: Number(raftTerm),
    appliedIndex: Number(raftAppliedIndex),
    fileBytes: Number(dbSize),
    inUseBytes: Number(dbSizeInUse) || Number(dbSize),
    quotaBytes: Math.max(0, Number(dbSizeQuota)),
  };
}
