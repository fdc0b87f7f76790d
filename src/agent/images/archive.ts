/** Reads an image from an uncompressed tar file that `docker save` wrote, or that contains an OCI image layout. */
import type { FileHandle } from "node:fs/promises";
import { basename } from "node:path";
import { MesarchError } from "../../util/base/errors.ts";
import type { UserIds } from "../../core/model/access/run-user.ts";
import { onHostPath } from "../util/host-paths.ts";
import { type Choice, chooseImage, type IndexEntry, listIndex } from "./archive-choice.ts";
import { type OpenArchive, openArchive } from "./archive-file.ts";
import { type Descriptor, digestOf, readConfigFile } from "./manifest.ts";
import type { ArchiveReference } from "../../core/model/images/image-reference.ts";
import { MAX_DOCUMENT_BYTES, type Source } from "./source.ts";
import { type Entry, readIndex } from "./tar.ts";

const CHUNK_BYTES = 1024 * 1024;
const LAYER = "application/vnd.oci.image.layer.v1.tar";

export class ArchiveSource implements Source {
  readonly name: string;
  readonly #file: FileHandle;
  readonly #entries: ReadonlyMap<string, Entry>;
  readonly #choice: Choice;
  /** Maps digests to paths in the archive, for blobs that are not stored under their digest. */
  readonly #names = new Map<string, string>();

  private constructor(file: FileHandle, entries: ReadonlyMap<string, Entry>, choice: Choice) {
    this.name = choice.path;
    this.#file = file;
    this.#entries = entries;
    this.#choice = choice;
  }

  /** Rejects with `not_found` or `invalid`. */
  static async open(reference: ArchiveReference, user?: UserIds): Promise<ArchiveSource> {
    const { file, path, chosen } = await openInTime(reference, user);
    const choice = { path, name: chosen ?? reference.tag, mustMatch: reference.tag === undefined };
    try {
      if (!(await onHostPath(path, () => file.stat())).isFile()) throw new MesarchError("invalid", "it is not a file");
      return new ArchiveSource(file, await readIndex((offset, length) => readAt(file, path, offset, length)), choice);
    } catch (error) {
      await close(file, path);
      throw error instanceof MesarchError ? new MesarchError(error.code, `${path}: ${error.message}`, { remedy: error.remedy, cause: error }) : error;
    }
  }

  async document(digest: string | undefined): Promise<Uint8Array> {
    if (digest !== undefined) return this.#readFile(this.#nameOf(digest));
    // Recent versions of Docker write both formats. The OCI layout has the layers as they were in the registry.
    const isLayout = this.#entries.has("index.json");
    const name = isLayout ? "index.json" : "manifest.json";
    const bytes = await this.#readFile(name);
    try {
      return isLayout ? this.#filterIndex(bytes) : await this.#convertDockerManifest(bytes);
    } catch (cause) {
      throw cause instanceof MesarchError ? cause : new MesarchError("invalid", `${name} in ${this.name} is damaged`, { cause });
    }
  }

  async *read({ digest, size }: Descriptor, offset: number, signal: AbortSignal): AsyncGenerator<Uint8Array, void> {
    const entry = this.#entry(this.#nameOf(digest));
    for (let at = offset; at < Math.min(size, entry.size);) {
      signal.throwIfAborted();
      const chunk = await readAt(this.#file, this.name, entry.offset + at, Math.min(CHUNK_BYTES, entry.size - at));
      if (chunk.length === 0) throw new MesarchError("invalid", `${this.name} is truncated`);
      at += chunk.length;
      yield chunk;
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await close(this.#file, this.name);
  }

  /** Restricts the index to the manifests of the chosen image. */
  #filterIndex(bytes: Uint8Array): Uint8Array {
    const index = JSON.parse(new TextDecoder().decode(bytes)) as { manifests: IndexEntry[] };
    const manifests = chooseImage(listIndex(index.manifests), this.#choice);
    return manifests.length === index.manifests.length ? bytes : Buffer.from(JSON.stringify({ ...index, manifests }));
  }

  /** Converts Docker's manifest.json to an OCI manifest. The layers are uncompressed, so their digests are the configuration's diff IDs. */
  async #convertDockerManifest(bytes: Uint8Array): Promise<Uint8Array> {
    const images = JSON.parse(new TextDecoder().decode(bytes)) as { Config: string; RepoTags?: string[] | null; Layers: string[] }[];
    const listed = images.map((entry) => ({ entry, id: basename(entry.Config, ".json").replace("sha256:", ""), names: entry.RepoTags ?? [] }));
    const { Config, Layers } = chooseImage(listed, this.#choice)[0]!;
    const config = await this.#readFile(Config);
    const { diffIds } = readConfigFile(config);
    const describe = (mediaType: string, digest: string, name: string): Descriptor => {
      this.#names.set(digest, name);
      return { mediaType, digest, size: this.#entry(name).size };
    };
    const manifest = {
      schemaVersion: 2,
      config: describe("application/vnd.oci.image.config.v1+json", digestOf(config), Config),
      layers: Layers.map((name, at) => describe(LAYER, diffIds[at] ?? "", name)),
    };
    return Buffer.from(JSON.stringify(manifest));
  }

  #nameOf(digest: string): string {
    return this.#names.get(digest) ?? `blobs/${digest.replace(":", "/")}`;
  }

  #entry(name: string): Entry {
    const entry = this.#entries.get(name);
    if (entry !== undefined) return entry;
    throw new MesarchError("invalid", `${this.name} has no ${name}`, {
      remedy: "Create it with docker save, or as a tar file of an OCI image layout.",
    });
  }

  async #readFile(name: string): Promise<Uint8Array> {
    const { offset, size } = this.#entry(name);
    if (size > MAX_DOCUMENT_BYTES) throw new MesarchError("invalid", `${name} in ${this.name} is too large`);
    return readAt(this.#file, this.name, offset, size);
  }
}

/** A file that is opened after the timeout is closed again. */
async function openInTime(reference: ArchiveReference, user: UserIds | undefined): Promise<OpenArchive> {
  let opening: Promise<OpenArchive> | undefined;
  try {
    return await onHostPath(reference.path, () => (opening = openArchive(reference, user)));
  } catch (error) {
    opening?.then(({ file, path }) => close(file, path)).catch(() => {});
    throw error;
  }
}

async function readAt(file: FileHandle, path: string, offset: number, length: number): Promise<Buffer> {
  const { buffer, bytesRead } = await onHostPath(path, () => file.read(Buffer.allocUnsafe(length), 0, length, offset));
  return buffer.subarray(0, bytesRead);
}

/** If a read hangs, the file is closed after that read. */
async function close(file: FileHandle, path: string): Promise<void> {
  await onHostPath(path, () => file.close()).catch(() => void file.close().catch(() => {}));
}
