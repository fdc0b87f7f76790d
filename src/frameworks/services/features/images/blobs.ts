/** Reads the lists of blobs in manifests and requests. */
import { createHash } from "node:crypto";
import { isUploadDigest } from "../../../../core/model/images/uploaded-images.ts";
import { MesarchError } from "../../../../sdk/index.ts";

export interface Blob {
  readonly digest: string;
  readonly size: number;
}

export const MAX_MANIFEST_BYTES = 256 * 1024;
/** The overlay file system takes about 128 layers. */
const MAX_BLOBS_PER_IMAGE = 256;

export function blobOf(bytes: Uint8Array): Blob {
  return { digest: `sha256:${createHash("sha256").update(bytes).digest("hex")}`, size: bytes.length };
}

export function totalSize(blobs: Iterable<Pick<Blob, "size">>): number {
  return Iterator.from(blobs).reduce((sum, { size }) => sum + size, 0);
}

/** Returns the configuration and the layers, each once. Throws "invalid". */
export function blobsOfManifest(bytes: Uint8Array): Blob[] {
  const { config, layers } = parseSmallObject(bytes, "the manifest");
  if (!Array.isArray(layers)) throw new MesarchError("invalid", "the manifest has no layers", { remedy: "Upload one platform, not an index." });
  return readBlobs([config, ...layers]);
}

/** Returns each blob once. Throws "invalid". */
export function readBlobs(list: unknown): Blob[] {
  if (!Array.isArray(list) || list.length > MAX_BLOBS_PER_IMAGE) {
    throw new MesarchError("invalid", `an image must have a list of at most ${MAX_BLOBS_PER_IMAGE} blobs`);
  }
  const sizes = new Map<string, number>();
  for (const { digest, size } of list.map(readBlob)) {
    if ((sizes.get(digest) ?? size) !== size) throw new MesarchError("invalid", `blob ${digest} is listed with two sizes`);
    sizes.set(digest, size);
  }
  return Array.from(sizes, ([digest, size]) => ({ digest, size }));
}

export function readBlob(value: unknown): Blob {
  const { digest, size } = (value ?? {}) as Record<string, unknown>;
  if (isUploadDigest(digest) && typeof size === "number" && Number.isSafeInteger(size) && size >= 0) return { digest, size };
  throw new MesarchError("invalid", "a blob must have a SHA-256 digest and a size");
}

export function parseSmallObject(bytes: Uint8Array, what: string): Record<string, unknown> {
  if (bytes.length > MAX_MANIFEST_BYTES) throw new MesarchError("invalid", `${what} is larger than ${MAX_MANIFEST_BYTES} bytes`);
  try {
    return { ...(JSON.parse(new TextDecoder().decode(bytes)) as object) };
  } catch {
    throw new MesarchError("invalid", `${what} is not JSON`);
  }
}
