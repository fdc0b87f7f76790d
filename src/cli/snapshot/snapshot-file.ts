/** Verifies and reads a snapshot: etcd's database or [one cluster's keys](keys-file.ts), followed by the SHA-256 digest of that. */
import { createHash } from "node:crypto";
import { constants, readSync } from "node:fs";
import { type FileHandle, open } from "node:fs/promises";
import { MesarchError } from "../../util/base/errors.ts";
import { fileTrouble } from "../../util/base/file-errors.ts";
import { CANDIDATES, HEAD, META } from "../../master/etcd/keys.ts";
import { decodeEtcdKeyValue } from "../../wire/etcd-key-value.ts";
import { HeadRecord, MetaRecord } from "../../wire/gen/mesarch/v1/registry.ts";
import { bucketEntries, META_BYTES, type ReadAt, readMeta } from "./bolt.ts";
import { isKeysFile, keysFileEntries, type KeyVersion } from "./keys-file.ts";

const DIGEST_BYTES = 32;
const CHUNK_BYTES = 1024 * 1024;
/** etcd's key for a revision is 17 bytes long. One more byte marks a deletion. */
const REVISION_BYTES = 17;

export interface Snapshot {
  /** `etcd`: the file has all of etcd. `cluster`: it has only this cluster's keys. */
  readonly scope: "etcd" | "cluster";
  readonly bytes: number;
  readonly sha256: string;
  readonly revision: number;
  readonly meta: MetaRecord;
  readonly head: HeadRecord;
  /** All rows of the registry except `meta`, by their keys without the prefix. */
  readonly rows: ReadonlyMap<string, Uint8Array>;
}

/** Reports the bytes or rows that are done. Without a total, they are rows. */
export type Progress = (activity: string, done: number, total?: number) => void;

/** Rejects with `invalid` if the file is not a complete snapshot, and with `not_found` if it has no registry below the prefix. */
export async function readSnapshot(path: string, prefix: string, progress: Progress = () => {}, name = path): Promise<Snapshot> {
  const invalid = (reason: string): MesarchError =>
    new MesarchError("invalid", `${name} ${reason}`, { remedy: "Copy the file again, or use another snapshot from mesarch snapshot save." });
  // Without O_NONBLOCK, opening a FIFO would wait for a writer.
  await using file = await open(path, constants.O_RDONLY | constants.O_NONBLOCK).catch((error: unknown) => {
    throw new MesarchError("invalid", `${name} cannot be read: ${fileTrouble(error)}`);
  });
  const stats = await file.stat();
  if (!stats.isFile()) throw invalid("is not a regular file");
  const bytes = stats.size;
  const readAt = reader(file);
  const start = readAt(0, Math.min(bytes, META_BYTES));
  const scope = isKeysFile(start) ? "cluster" : "etcd";
  const problem = scope === "etcd" ? sizeProblem(start, bytes) : bytes <= DIGEST_BYTES ? "is truncated" : undefined;
  if (problem !== undefined) throw invalid(problem);
  const sha256 = await digestOf(file, bytes - DIGEST_BYTES, progress);
  if (sha256 !== readAt(bytes - DIGEST_BYTES, DIGEST_BYTES).toString("hex")) {
    throw invalid(`is ${scope === "etcd" ? "corrupt" : "truncated or corrupt"}: its checksum does not match its contents`);
  }
  try {
    const versions = scope === "etcd" ? databaseEntries(readAt) : keysFileEntries(readAt, bytes - DIGEST_BYTES);
    const { rows, revision, prefixes } = currentRows(versions, prefix);
    const meta = rows.get(META);
    if (meta === undefined) {
      const remedy = prefixes.length === 0 ? "Check that it was saved from this cluster's etcd." : `Try --etcd-prefix ${prefixes.join(" or ")}`;
      throw new MesarchError("not_found", `${name} contains no registry with the prefix ${prefix}`, { remedy });
    }
    rows.delete(META);
    return { scope, bytes, sha256, revision, meta: MetaRecord.decode(meta), head: HeadRecord.decode(rows.get(HEAD) ?? new Uint8Array()), rows };
  } catch (error) {
    throw error instanceof MesarchError ? error : invalid(`is corrupt: ${(error as Error).message}`);
  }
}

/** The first page states the size of the database. */
function sizeProblem(start: Buffer, bytes: number): string | undefined {
  if (bytes === 0) return "is empty";
  if (start[0] === 0x1f && start[1] === 0x8b) return "is compressed: unpack it with gunzip first";
  const meta = readMeta(start);
  if (meta === undefined) return "is not a snapshot of etcd";
  const expected = meta.pages * meta.pageBytes + DIGEST_BYTES;
  if (bytes === expected) return undefined;
  if (bytes >= expected - DIGEST_BYTES && bytes % meta.pageBytes === 0)
    return "has no checksum: it is truncated, or was copied from etcd's data directory";
  return bytes < expected ? `is truncated: it has ${bytes} of ${expected} bytes` : `is corrupt: it has ${bytes} bytes instead of ${expected}`;
}

function reader({ fd }: FileHandle): ReadAt {
  return (position, length) => {
    const buffer = Buffer.allocUnsafe(length);
    if (readSync(fd, buffer, 0, length, position) !== length) throw new Error("a page is beyond the end of the file");
    return buffer;
  };
}

async function digestOf(file: FileHandle, bytes: number, progress: Progress): Promise<string> {
  const hash = createHash("sha256");
  let done = 0;
  for await (const chunk of file.createReadStream({ start: 0, end: bytes - 1, highWaterMark: CHUNK_BYTES, autoClose: false })) {
    hash.update(chunk as Buffer);
    progress("verifying", (done += (chunk as Buffer).length), bytes);
  }
  return hash.digest("hex");
}

function* databaseEntries(readAt: ReadAt): Generator<KeyVersion> {
  for (const [version, message] of bucketEntries(readAt, "key")) {
    const { key, value } = decodeEtcdKeyValue(message);
    yield { revision: Number(version.readBigUInt64BE(0)), key, value: version.length > REVISION_BYTES ? undefined : value };
  }
}

/** Replays the revisions in order. The keys of candidates are left out: they belong to masters that have stopped. */
function currentRows(versions: Iterable<KeyVersion>, prefix: string): { rows: Map<string, Uint8Array>; revision: number; prefixes: string[] } {
  const rows = new Map<string, Uint8Array>();
  const prefixes = new Set<string>();
  const decoder = new TextDecoder();
  let revision = 0;
  for (const entry of versions) {
    revision = entry.revision;
    const key = decoder.decode(entry.key);
    if (key.endsWith(`/${META}`) && prefixes.size < 10) prefixes.add(key.slice(0, -META.length));
    if (!key.startsWith(prefix) || key.startsWith(CANDIDATES, prefix.length)) continue;
    if (entry.value === undefined) rows.delete(key.slice(prefix.length));
    // The copy keeps the value from retaining its whole page.
    else rows.set(key.slice(prefix.length), Buffer.from(entry.value));
  }
  return { rows, revision, prefixes: [...prefixes] };
}
