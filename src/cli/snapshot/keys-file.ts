/**
 * The file with one cluster's keys, which takes the place of etcd's snapshot if only etcd's root may save that (13.2).
 *
 *     "mesarch keys 1\n"
 *     key length (4)  value length (4)  key  value     for each row; the key includes the prefix
 *     revision (8)                                     at which all rows were read
 *     SHA-256 (32)                                     of everything before it
 *
 * Numbers are big-endian. It is deliberately not etcd's format: etcd's tools would restore it as a whole etcd, without other keys or users.
 */
import { createHash, type Hash } from "node:crypto";
import type { FileHandle } from "node:fs/promises";
import type { Row } from "../../core/interfaces/registry.ts";
import type { ReadAt } from "./bolt.ts";

const MAGIC = Buffer.from("mesarch keys 1\n");
const LENGTHS_BYTES = 8;
const REVISION_BYTES = 8;

/** A version of a key in a snapshot. One without a value is a deletion. */
export interface KeyVersion {
  readonly revision: number;
  readonly key: Uint8Array;
  readonly value: Uint8Array | undefined;
}

export function isKeysFile(start: Buffer): boolean {
  return start.subarray(0, MAGIC.length).equals(MAGIC);
}

/** `load` passes all rows to its argument, a page at a time, and returns their revision. */
export async function writeKeysFile(
  file: FileHandle,
  prefix: string,
  load: (onPage: (rows: readonly Row[]) => Promise<void>) => Promise<number>,
): Promise<void> {
  const hash: Hash = createHash("sha256");
  const append = (bytes: Buffer): Promise<void> => {
    hash.update(bytes);
    return file.appendFile(bytes);
  };
  await append(MAGIC);
  const revision = await load((rows) => append(Buffer.concat(rows.flatMap(({ key, value }) => encodeRow(Buffer.from(prefix + key), value)))));
  const trailer = Buffer.alloc(REVISION_BYTES);
  trailer.writeBigUInt64BE(BigInt(revision));
  await append(trailer);
  await file.appendFile(hash.digest());
}

function encodeRow(key: Uint8Array, value: Uint8Array): Uint8Array[] {
  const lengths = Buffer.alloc(LENGTHS_BYTES);
  lengths.writeUInt32BE(key.length, 0);
  lengths.writeUInt32BE(value.length, 4);
  return [lengths, key, value];
}

/** `bytes` is the size of the file without its digest. Throws an Error if the rows do not fill the file exactly. */
export function* keysFileEntries(readAt: ReadAt, bytes: number): Generator<KeyVersion> {
  const end = bytes - REVISION_BYTES;
  const revision = Number(readAt(end, REVISION_BYTES).readBigUInt64BE());
  for (let position = MAGIC.length; position < end;) {
    const lengths = readAt(position, LENGTHS_BYTES);
    const keyBytes = lengths.readUInt32BE(0);
    const rowBytes = keyBytes + lengths.readUInt32BE(4);
    position += LENGTHS_BYTES;
    if (position + rowBytes > end) throw new Error("a row extends beyond the end of the file");
    const row = readAt(position, rowBytes);
    position += rowBytes;
    yield { revision, key: row.subarray(0, keyBytes), value: row.subarray(keyBytes) };
  }
}
