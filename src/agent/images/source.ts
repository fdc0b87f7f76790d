import { MesarchError } from "../../util/base/errors.ts";
import type { Descriptor } from "./manifest.ts";

/** Manifests, indexes and configurations are small. A larger one is rejected as invalid. */
export const MAX_DOCUMENT_BYTES = 4 * 1024 * 1024;

/** The origin of one image. All methods reject with a `MesarchError` that names the source, or with the signal's reason. */
export interface Source {
  /** The name used in messages. */
  readonly name: string;
  /** True once a request has gone to an isolated container. What it sent is then not public, even if it asked for no credentials. */
  readonly isIsolated?: boolean | undefined;
  /** Returns the manifest or index that the reference points to, or the one with `digest`, which an index lists. */
  document(digest: string | undefined, signal: AbortSignal): Promise<Uint8Array>;
  /** Reads a blob from an offset. The caller verifies its digest. */
  read(blob: Descriptor, offset: number, signal: AbortSignal): AsyncIterable<Uint8Array>;
  /** Reports that a blob did not match its digest. A source has this method if reading the blob again may give other bytes. */
  reportCorrupt?(blob: Descriptor): void;
}

/** Reads a whole blob into memory. Rejects with `invalid` if its declared size exceeds `MAX_DOCUMENT_BYTES`. */
export async function readSmallBlob(source: Source, blob: Descriptor, signal: AbortSignal): Promise<Uint8Array> {
  if (blob.size > MAX_DOCUMENT_BYTES) throw new MesarchError("invalid", "invalid image metadata: it is larger than 4 MiB");
  const chunks: Uint8Array[] = [];
  for await (const chunk of source.read(blob, 0, signal)) chunks.push(chunk);
  return Buffer.concat(chunks);
}

/** Merges a stream into chunks of at least `length` bytes, except for the last, because each chunk costs a round trip. */
export async function* mergeChunks(bytes: AsyncIterable<Uint8Array>, length: number): AsyncGenerator<Uint8Array, void> {
  let buffered: Uint8Array[] = [];
  let size = 0;
  for await (const chunk of bytes) {
    buffered.push(chunk);
    size += chunk.length;
    if (size < length) continue;
    yield Buffer.concat(buffered);
    [buffered, size] = [[], 0];
  }
  if (size > 0) yield Buffer.concat(buffered);
}
