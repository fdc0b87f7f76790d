/** Decodes etcd's status as etcd3 would, but with the quota that etcd 3.6 added. 64-bit numbers are decimal strings. */
import type { IResponseHeader, IStatusResponse } from "etcd3";
import { Reader, WireType } from "../../wire/protobuf/reader.ts";

/** The types of etcd3 do not declare it. */
const ABSENT = null as never;

export const varint = (field: number): number => (field << 3) | WireType.Varint;
export const delimited = (field: number): number => (field << 3) | WireType.LengthDelimited;

/** The fields that a master uses. */
export type StatusResponse = Omit<IStatusResponse, "raftIndex" | "errors"> & { dbSizeQuota: string };

export function decodeStatusResponse(input: Buffer): StatusResponse {
  const reader = new Reader(input);
  const response: StatusResponse = {
    header: ABSENT,
    version: "",
    dbSize: "0",
    leader: "0",
    raftTerm: "0",
    raftAppliedIndex: "0",
    dbSizeInUse: "0",
    isLearner: false,
    dbSizeQuota: "0",
  };
  while (reader.pos < input.length) {
    const tag = reader.uint32();
    if (tag === delimited(1)) response.header = decodeHeader(reader);
    else if (tag === delimited(2)) response.version = reader.string();
    else if (tag === varint(3)) response.dbSize = reader.int64Text();
    else if (tag === varint(4)) response.leader = String(reader.uint64());
    else if (tag === varint(6)) response.raftTerm = String(reader.uint64());
    else if (tag === varint(7)) response.raftAppliedIndex = String(reader.uint64());
    else if (tag === varint(9)) response.dbSizeInUse = reader.int64Text();
    else if (tag === varint(10)) response.isLearner = reader.bool();
    else if (tag === varint(12)) response.dbSizeQuota = reader.int64Text();
    else reader.skip(tag & 7);
  }
  return response;
}

/** Reads the first field of any response, after its tag. */
export function decodeHeader(reader: Reader): IResponseHeader {
  return nested(reader, header);
}

function nested<T>(reader: Reader, decode: (reader: Reader, end: number) => T): T {
  const end = reader.enter(reader.uint32());
  const message = decode(reader, end);
  if (reader.pos !== end) throw new RangeError("a field extends beyond the end of its message");
  reader.leave();
  return message;
}

function header(reader: Reader, end: number): IResponseHeader {
  const message: IResponseHeader = { cluster_id: "0", member_id: "0", revision: "0", raft_term: "0" };
  while (reader.pos < end) {
    const tag = reader.uint32();
    if (tag === varint(3)) message.revision = reader.int64Text();
    else if (tag === varint(1)) message.cluster_id = String(reader.uint64());
    else if (tag === varint(2)) message.member_id = String(reader.uint64());
    else if (tag === varint(4)) message.raft_term = String(reader.uint64());
    else reader.skip(tag & 7);
  }
  return message;
}
