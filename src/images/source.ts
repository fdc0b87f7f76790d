import { MesarchError } from "../base/errors.ts";
import type { Descriptor } from "./manifest.ts";

/** Documents are small; what is larger is none. */
export const MAX_DOCUMENT_BYTES = 4 * 1024 * 1024;

/** Where one image comes from. All reject with a `MesarchError` that names it, or with the signal's reason. */
export interface Source {
  /** As people know it. */
  readonly name: string;
  /** The manifest or index that the reference means; `digest`: another one, which that names. */
  document(digest: string | undefined, signal: AbortSignal): Promise<Uint8Array>;
  /** A part of the image from this offset on. Who asks compares its digest. */
  read(blob: Descriptor, offset: number, signal: AbortSignal): AsyncIterable<Uint8Array>;
  /** Reports that a blob did not match its digest. A source has this method if reading the blob again may give other bytes. */
  reportCorrupt?(blob: Descriptor): void;
}

/** All of a small one. Rejects with `invalid` for one that is not, whatever an image says of it. */
export async function readWhole(source: Source, blob: Descriptor, signal: AbortSignal): Promise<Uint8Array> {
  if (blob.size > MAX_DOCUMENT_BYTES) throw new MesarchError("invalid", "invalid image metadata: it is larger than 4 MiB");
  const pieces: Uint8Array[] = [];
  for await (const piece of source.read(blob, 0, signal)) pieces.push(piece);
  return Buffer.concat(pieces);
}

/** The same bytes in larger pieces, each of which takes a turn of its own. */
export async function* inPieces(bytes: AsyncIterable<Uint8Array>, length: number): AsyncGenerator<Uint8Array, void> {
  let held: Uint8Array[] = [];
  let size = 0;
  for await (const piece of bytes) {
    held.push(piece);
    size += piece.length;
    if (size < length) continue;
    yield Buffer.concat(held);
    [held, size] = [[], 0];
  }
  if (size > 0) yield Buffer.concat(held);
}
