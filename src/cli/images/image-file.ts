/** An image on this machine, in the form in which it is uploaded. */
import { createReadStream, createWriteStream } from "node:fs";
import { open } from "node:fs/promises";
import { pipeline } from "node:stream/promises";
import { createGunzip } from "node:zlib";
import { ArchiveSource } from "../../agent/images/archive.ts";
import { chooseManifest, type Descriptor, readConfigFile, readDocument } from "../../agent/images/manifest.ts";
import { readSmallBlob, type Source } from "../../agent/images/source.ts";
import { MesarchError } from "../../util/base/errors.ts";
import { fileTrouble } from "../../util/base/file-errors.ts";
import type { LocalArchive } from "../compose/local-images.ts";

export interface ImageFile extends Pick<Source, "read">, AsyncDisposable {
  readonly manifest: Uint8Array;
  /** The configuration and the layers. */
  readonly blobs: readonly Descriptor[];
  readonly architecture: string;
}

const MAX_INDEXES = 3;

/** A compressed archive is unpacked to `scratch` first. Of several platforms, it chooses `architecture`. */
export async function openArchive({ path, tag }: LocalArchive, architecture: string, scratch: string, signal: AbortSignal): Promise<ImageFile> {
  const isCompressed = await isGzip(path);
  if (isCompressed) {
    await pipeline(createReadStream(path), createGunzip(), createWriteStream(scratch), { signal }).catch((cause: Error) => {
      signal.throwIfAborted();
      throw new MesarchError("invalid", `${path} cannot be decompressed: ${cause.message}`, { remedy: "Save the image again.", cause });
    });
  }
  const file = isCompressed ? scratch : path;
  await using onFailure = new AsyncDisposableStack();
  const source = onFailure.use(await ArchiveSource.open({ kind: "archive", path: tag === undefined ? file : `${file}#${tag}`, tag: undefined }));
  let digest: string | undefined;
  for (let depth = 0; depth <= MAX_INDEXES; depth += 1) {
    const manifest = await source.document(digest);
    const document = readDocument(manifest);
    if (document.kind === "index") {
      digest = chooseManifest(document, { architecture }).digest;
      continue;
    }
    const config = readConfigFile(await readSmallBlob(source, document.config, signal));
    const resources = onFailure.move();
    return {
      manifest,
      blobs: [document.config, ...document.layers],
      architecture: config.architecture,
      read: (...args) => source.read(...args),
      [Symbol.asyncDispose]: () => resources.disposeAsync(),
    };
  }
  throw new MesarchError("invalid", `the indexes of ${path} are nested too deeply`, { remedy: "Save the image again." });
}

async function isGzip(path: string): Promise<boolean> {
  try {
    await using file = await open(path);
    const { buffer } = await file.read(Buffer.alloc(2), 0, 2, 0);
    return buffer[0] === 0x1f && buffer[1] === 0x8b;
  } catch (cause) {
    throw new MesarchError("invalid", `${path} cannot be read: ${fileTrouble(cause)}`, {
      remedy: "Create it with docker save, or correct the path.",
      cause,
    });
  }
}
