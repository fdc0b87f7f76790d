/** Reads one page of a range. etcd3's own call would build two objects and four 64-bit numbers as text for each row. */
import type { CallOptions } from "@grpc/grpc-js";
import type { Etcd3, IRangeRequest, IResponseHeader } from "etcd3";
import { decodeEtcdKeyValue, type EtcdKeyValue } from "../../wire/etcd-key-value.ts";
import { Reader } from "../../wire/protobuf/reader.ts";
import { poolOf, rangeMethodOf } from "./etcd3-internals.ts";
import { decodeHeader, delimited, varint } from "./status-response.ts";

export interface Page {
  /** The endpoint checks in it that the expected cluster has responded. */
  header?: IResponseHeader;
  readonly rows: EtcdKeyValue<Buffer>[];
  /** The number of keys in the whole range. */
  count: number;
}

/** Rejects as etcd3's calls do. */
export function readPage(etcd: Etcd3, request: IRangeRequest, options: CallOptions): Promise<Page> {
  return poolOf(etcd.kv).withConnection("KV", ({ client, metadata }) => {
    const { path, requestSerialize } = rangeMethodOf(client);
    const { promise, resolve, reject } = Promise.withResolvers<Page>();
    const settle = (error: Error | null, page?: Page): void => (error === null ? resolve(page!) : reject(error));
    client.makeUnaryRequest(path, requestSerialize, decodePage, request, metadata, options, settle);
    return promise;
  });
}

function decodePage(input: Buffer): Page {
  const reader = new Reader(input);
  const page: Page = { rows: [], count: 0 };
  while (reader.pos < reader.len) {
    const tag = reader.uint32();
    if (tag === delimited(2)) page.rows.push(decodeEtcdKeyValue(reader.bytes() as Buffer));
    else if (tag === delimited(1)) page.header = decodeHeader(reader);
    else if (tag === varint(4)) page.count = reader.int64Number();
    else reader.skip(tag & 7);
  }
  return page;
}
