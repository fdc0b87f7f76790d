/** Decodes the message in which etcd stores and sends one revision of a key. */
import { Reader } from "./protobuf/reader.ts";

const KEY_TAG = (1 << 3) | 2;
const CREATE_REVISION_TAG = 2 << 3;
const MOD_REVISION_TAG = 3 << 3;
const VERSION_TAG = 4 << 3;
const VALUE_TAG = (5 << 3) | 2;

export interface EtcdKeyValue<Bytes extends Uint8Array> {
  readonly key: Bytes;
  readonly value: Bytes;
  readonly modRevision: number;
}

/** The results are views of `bytes`. Throws if the message is malformed. */
export function decodeEtcdKeyValue<Bytes extends Uint8Array>(bytes: Bytes): EtcdKeyValue<Bytes> {
  const reader = new Reader(bytes);
  let key: Uint8Array | undefined;
  let value: Uint8Array | undefined;
  let modRevision = 0;
  while (reader.pos < reader.len) {
    const tag = reader.uint32();
    if (tag === KEY_TAG) key = reader.bytes();
    else if (tag === VALUE_TAG) value = reader.bytes();
    else if (tag === MOD_REVISION_TAG) modRevision = reader.int64Number();
    // Every row has these two, and `skip` would allocate a view of each.
    else if (tag === CREATE_REVISION_TAG || tag === VERSION_TAG) reader.uint32();
    else reader.skip(tag & 7);
  }
  key ??= bytes.subarray(0, 0);
  value ??= bytes.subarray(0, 0);
  return { key: key as Bytes, value: value as Bytes, modRevision };
}
