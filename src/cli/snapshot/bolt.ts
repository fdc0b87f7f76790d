/**
 * Reads a bbolt database, the file format of etcd 3.4 to 3.7. All numbers are little-endian.
 *
 *     page            id u64, flags u16, count u16, overflow u32, then `count` elements; it spans 1 + overflow pages
 *     meta (0 and 1)  magic u32, version u32, page size u32, flags u32, root u64, sequence u64, freelist u64, pages u64, txid u64
 *     branch element  offset u32, key size u32, child u64
 *     leaf element    flags u32, offset u32, key size u32, value size u32; the offset is relative to the element
 *     bucket (value)  root u64, sequence u64; if the root is 0, its only page follows
 */

/** Returns exactly `length` bytes, or throws. */
export type ReadAt = (position: number, length: number) => Buffer;

export type Entry = readonly [key: Buffer, value: Buffer];

const MAGIC = 0xed0cdaed;
const HEADER_BYTES = 16;
const ELEMENT_BYTES = 16;
export const META_BYTES = HEADER_BYTES + 64;
const [BRANCH, LEAF] = [1, 2];
/** A B+ tree of any real size is far shallower. */
const MAX_DEPTH = 32;

export interface BoltMeta {
  readonly pageBytes: number;
  readonly root: number;
  readonly pages: number;
  readonly transaction: number;
}

/** Returns undefined if the bytes are not a meta page. */
export function readMeta(page: Buffer): BoltMeta | undefined {
  if (page.length < META_BYTES || page.readUInt32LE(16) !== MAGIC || page.readUInt32LE(20) !== 2) return undefined;
  const number = (offset: number): number => Number(page.readBigUInt64LE(offset));
  return { pageBytes: page.readUInt32LE(24), root: number(32), pages: number(56), transaction: number(64) };
}

/** Yields the entries of a top-level bucket in key order. Throws if the bucket is missing or the structure is invalid. */
export function* bucketEntries(readAt: ReadAt, name: string): Generator<Entry> {
  const first = readMeta(readAt(0, META_BYTES))!;
  const second = readMeta(readAt(first.pageBytes, META_BYTES));
  const meta = second !== undefined && second.transaction > first.transaction ? second : first;
  const visited = new Set<number>();

  const load = (id: number): Buffer => {
    if (id >= meta.pages || visited.has(id)) throw new Error(`page ${id} is out of range, or is used twice`);
    visited.add(id);
    const page = readAt(id * meta.pageBytes, meta.pageBytes);
    const overflow = page.readUInt32LE(12);
    if (Number(page.readBigUInt64LE(0)) !== id || id + overflow >= meta.pages) throw new Error(`page ${id} has an invalid header`);
    return overflow === 0 ? page : readAt(id * meta.pageBytes, (1 + overflow) * meta.pageBytes);
  };

  function* walk(page: Buffer, depth: number): Generator<Entry> {
    const [flags, count] = [page.readUInt16LE(8), page.readUInt16LE(10)];
    if ((flags !== BRANCH && flags !== LEAF) || depth > MAX_DEPTH) throw new Error("a page is not part of a valid tree");
    for (let index = 0; index < count; index += 1) {
      const element = HEADER_BYTES + index * ELEMENT_BYTES;
      if (flags === BRANCH) yield* walk(load(Number(page.readBigUInt64LE(element + 8))), depth + 1);
      else yield leafEntry(page, element);
    }
  }

  const bucket = [...walk(load(meta.root), 0)].find(([key]) => key.toString() === name)?.[1];
  if (bucket === undefined) throw new Error(`it has no bucket named ${name}`);
  const root = Number(bucket.readBigUInt64LE(0));
  yield* walk(root === 0 ? bucket.subarray(16) : load(root), 0);
}

function leafEntry(page: Buffer, element: number): Entry {
  const keyStart = element + page.readUInt32LE(element + 4);
  const valueStart = keyStart + page.readUInt32LE(element + 8);
  const end = valueStart + page.readUInt32LE(element + 12);
  if (end > page.length) throw new Error("an entry extends beyond its page");
  return [page.subarray(keyStart, valueStart), page.subarray(valueStart, end)];
}
