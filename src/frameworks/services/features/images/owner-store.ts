/**
 * The blobs and images of one owner on this host's disk.
 *
 *     owner           the principal
 *     partial/HEX     the received part of a blob
 *     blobs/HEX       a manifest, a configuration or a layer
 *     images/HEX      a file for each complete image, with its `uploadedFor` as JSON; its modification time is that of the upload
 *
 * A blob is verified and synced before it is renamed into `blobs`. An image's file is created after all its blobs, and removed before
 * them. So a power loss leaves at worst blobs without an image, and a damaged part, which fails its verification.
 */
import { createHash, type Hash } from "node:crypto";
import { constants, createReadStream } from "node:fs";
import { open, readdir, readFile, rename, rm, stat, utimes, writeFile } from "node:fs/promises";
import { dirname, join } from "node:path";
import { isUploadDigest } from "../../../../core/model/images/uploaded-images.ts";
import { MesarchError } from "../../../../sdk/index.ts";
import { KeyedQueue } from "../../../../util/async/keyed-queue.ts";
import { makeDirectory } from "../../../../util/files/make-directory.ts";
import { replaceFile, syncDirectory } from "../../../../util/files/replace-file.ts";
import { type Blob, blobOf, blobsOfManifest } from "./blobs.ts";

export interface LocalBlob extends Blob {
  /** Undefined once it is complete. */
  partial?: { received: number; hash?: Hash | undefined } | undefined;
  /** When an upload or a copy last needed it. Undefined once the image of that upload is complete. */
  neededAt?: number | undefined;
}

export interface LocalImage {
  readonly digest: string;
  readonly storedAt: number;
  /** Includes the manifest. */
  readonly blobs: readonly Blob[];
  /** The latest services and projects for which it was uploaded. Release 0.4.0 records none. */
  readonly uploadedFor: readonly string[];
}

export interface StoreHooks {
  now(): number;
  /** The list of images has changed. */
  onChange(): void;
  onDamage(path: string): void;
}

type Folder = "partial" | "blobs" | "images";

/** Hashing this much takes about a millisecond. */
const CHUNK_BYTES = 512 * 1024;
/** Bounds the size of a plan. */
const MAX_UPLOADED_FOR = 4;

export class OwnerStore {
  readonly blobs: Map<string, LocalBlob> = new Map();
  readonly images: Map<string, LocalImage> = new Map();
  readonly #directory: string;
  readonly #hooks: StoreHooks;
  /** All changes run one at a time, so that a removal never takes a blob from an image that is being added. */
  readonly #queue: KeyedQueue = new KeyedQueue();
  readonly #holds: Set<readonly Blob[]> = new Set();

  constructor(directory: string, hooks: StoreHooks) {
    this.#directory = directory;
    this.#hooks = hooks;
  }

  /** The owner's file comes last, and marks the directory as complete. */
  async create(owner: string): Promise<void> {
    for (const folder of ["partial", "blobs", "images"]) await makeDirectory(join(this.#directory, folder), 0o700);
    await replaceFile(join(this.#directory, "owner"), owner, { isDurable: true });
    await syncDirectory(dirname(this.#directory));
  }

  async load(): Promise<void> {
    for await (const { digest, size, time } of this.#list("partial"))
      this.blobs.set(digest, { digest, size, partial: { received: size }, neededAt: time });
    for await (const { digest, size, time } of this.#list("blobs")) this.blobs.set(digest, { digest, size, neededAt: time });
    for await (const { digest, time } of this.#list("images")) {
      const bytes = await readFile(this.#path("blobs", digest)).catch(() => Buffer.alloc(0));
      const blobs = blobOf(bytes).digest === digest ? [blobOf(bytes), ...blobsOfManifest(bytes)] : [{ digest, size: -1 }];
      const damaged = blobs.filter((blob) => !this.has(blob));
      if (damaged.length === 0) this.#register({ digest, storedAt: time, blobs, uploadedFor: await readIds(this.#path("images", digest)) });
      else await rm(this.#path("images", digest));
      for (const blob of damaged) await this.#dropDamaged(blob.digest);
    }
  }

  has({ digest, size }: Blob): boolean {
    const blob = this.blobs.get(digest);
    return blob?.size === size && blob.partial === undefined;
  }

  requireComplete(blobs: readonly Blob[]): void {
    const missing = blobs.find((blob) => !this.has(blob));
    if (missing !== undefined) throw new MesarchError("conflict", `blob ${missing.digest} is incomplete`, { remedy: "Upload the image again." });
  }

  /** Protects the blobs from removal for a while, and returns those that are incomplete. Each lacks at least its last byte. */
  claim(blobs: readonly Blob[]): { digest: string; offset: number }[] {
    for (const blob of blobs.flatMap(({ digest }) => this.blobs.get(digest) ?? [])) blob.neededAt = this.#hooks.now();
    return blobs
      .filter((blob) => !this.has(blob))
      .map(({ digest, size }) => ({ digest, offset: Math.max(0, Math.min(size - 1, this.blobs.get(digest)?.partial?.received ?? 0)) }));
  }

  /** Protects the blobs from removal until the result is disposed. */
  hold(blobs: readonly Blob[]): Disposable {
    this.#holds.add(blobs);
    return { [Symbol.dispose]: (): void => void this.#holds.delete(blobs) };
  }

  /** Bytes that the blob has already are skipped. Rejects with "conflict" for a gap, and with "invalid" if the whole has another digest. */
  write({ digest, size }: Blob, offset: number, bytes: Uint8Array): Promise<void> {
    return this.#change(async () => {
      const blob = this.blobs.get(digest) ?? { digest, size, partial: { received: 0, hash: createHash("sha256") } };
      const { partial } = blob;
      if (partial === undefined && blob.size === size) return;
      if (partial === undefined) throw new MesarchError("invalid", `blob ${digest} has ${blob.size} bytes, not ${size}`);
      if (offset > partial.received) throw new MesarchError("conflict", `only ${partial.received} bytes of blob ${digest} have been received`);
      this.blobs.set(digest, { digest, size: Math.max(size, partial.received), partial, neededAt: this.#hooks.now() });
      await this.#append(digest, partial, bytes.subarray(partial.received - offset));
      if (partial.received >= size) await this.#finish({ digest, size }, partial);
    });
  }

  /** Rejects with "conflict" unless the manifest's blobs are complete. Repeating it renews the image's time. */
  async addImage(manifest: Uint8Array, storedAt: number, ids: readonly string[]): Promise<void> {
    const own = blobOf(manifest);
    const blobs = [own, ...blobsOfManifest(manifest)];
    this.requireComplete(blobs.slice(1));
    await this.write(own, 0, manifest);
    await this.#change(async () => {
      this.requireComplete(blobs);
      const path = this.#path("images", own.digest);
      const isNew = !this.images.has(own.digest);
      const known = this.images.get(own.digest)?.uploadedFor ?? [];
      const uploadedFor = [...new Set([...known, ...ids])].slice(-MAX_UPLOADED_FOR);
      if (isNew || ids.some((id) => !known.includes(id))) await writeFile(path, JSON.stringify(uploadedFor));
      await utimes(path, new Date(storedAt), new Date(storedAt));
      if (isNew) await syncDirectory(dirname(path));
      this.#register({ digest: own.digest, storedAt, blobs, uploadedFor });
      if (isNew) this.#hooks.onChange();
    });
  }

  /** Moves a complete blob out of another store on the same disk. */
  take({ digest, size }: Blob, from: OwnerStore): Promise<void> {
    return this.#change(() =>
      from.#change(async () => {
        from.requireComplete([{ digest, size }]);
        await rename(from.#path("blobs", digest), this.#path("blobs", digest));
        from.blobs.delete(digest);
        await syncDirectory(join(this.#directory, "blobs"));
        this.blobs.set(digest, { digest, size, neededAt: this.#hooks.now() });
        await rm(this.#path("partial", digest), { force: true });
      }),
    );
  }

  /** Removes the images, and then all blobs that belong to no image, unless they are held or an upload has needed them since `neededSince`. */
  remove(digests: readonly string[], neededSince: number): Promise<void> {
    return this.#change(async () => {
      await this.#removeImages(digests);
      const used = new Set(this.images.values().flatMap(({ blobs }) => blobs.map(({ digest }) => digest)));
      for (const blobs of this.#holds) for (const { digest } of blobs) used.add(digest);
      for (const { digest, neededAt = -Infinity } of this.blobs.values())
        if (!used.has(digest) && neededAt < neededSince) await this.#removeBlob(digest);
    });
  }

  /** Without an offset, it withholds the last chunk unless the blob is intact. A damaged blob is removed, so that it is copied again. */
  async *read(digest: string, offset: number): AsyncGenerator<Uint8Array, void> {
    if (offset > 0) return yield* this.#chunks("blobs", digest, offset);
    const hash = createHash("sha256");
    let last: Uint8Array = new Uint8Array();
    try {
      for await (const chunk of this.#chunks("blobs", digest)) {
        if (last.length > 0) yield last;
        hash.update(chunk);
        last = chunk;
      }
    } catch (error) {
      if (!["ENOENT", "EIO"].includes((error as NodeJS.ErrnoException).code ?? "")) throw error;
    }
    if (`sha256:${hash.digest("hex")}` === digest) return yield last;
    await this.#change(async () => (this.blobs.has(digest) ? this.#dropDamaged(digest) : undefined));
    throw new MesarchError("unavailable", `this host's copy of blob ${digest} is damaged`);
  }

  /** Resolves when no change is in progress. */
  idle(): Promise<void> {
    return this.#queue.idle();
  }

  #change(work: () => Promise<void>): Promise<void> {
    return this.#queue.run("", work);
  }

  #register(image: LocalImage): void {
    this.images.set(image.digest, image);
    for (const { digest } of image.blobs) this.blobs.get(digest)!.neededAt = undefined;
  }

  /** Each part is synced, because a large backlog of writes would delay those of an etcd member on the same disk. */
  async #append(digest: string, partial: NonNullable<LocalBlob["partial"]>, bytes: Uint8Array): Promise<void> {
    await using file = await open(this.#path("partial", digest), constants.O_WRONLY | constants.O_CREAT, 0o600);
    for (let at = 0; at < bytes.length;) {
      const { bytesWritten } = await file.write(bytes, at, Math.min(CHUNK_BYTES, bytes.length - at), partial.received);
      partial.hash?.update(bytes.subarray(at, at + bytesWritten));
      partial.received += bytesWritten;
      at += bytesWritten;
    }
    await file.datasync();
  }

  async #finish({ digest, size }: Blob, partial: NonNullable<LocalBlob["partial"]>): Promise<void> {
    const isResumed = partial.hash === undefined;
    const hash = partial.hash ?? createHash("sha256");
    partial.hash = undefined;
    if (isResumed) for await (const chunk of this.#chunks("partial", digest)) hash.update(chunk);
    if (partial.received !== size || `sha256:${hash.digest("hex")}` !== digest) {
      await this.#removeBlob(digest);
      // A power loss may have damaged the part that an earlier process received.
      throw new MesarchError(isResumed ? "conflict" : "invalid", `the received bytes do not have the digest ${digest}`);
    }
    await rename(this.#path("partial", digest), this.#path("blobs", digest));
    await syncDirectory(join(this.#directory, "blobs"));
    this.blobs.set(digest, { digest, size, neededAt: this.#hooks.now() });
  }

  /** The other blobs of its images stay for the repair. */
  async #dropDamaged(digest: string): Promise<void> {
    this.#hooks.onDamage(this.#path("blobs", digest));
    const images = [...this.images.values()].filter(({ blobs }) => blobs.some((blob) => blob.digest === digest));
    for (const { blobs } of images) this.claim(blobs);
    await this.#removeImages(images.map((image) => image.digest));
    await this.#removeBlob(digest);
  }

  async #removeImages(digests: readonly string[]): Promise<void> {
    const present = digests.filter((digest) => this.images.delete(digest));
    if (present.length === 0) return;
    this.#hooks.onChange();
    for (const digest of present) await rm(this.#path("images", digest), { force: true });
    await syncDirectory(join(this.#directory, "images"));
  }

  async #removeBlob(digest: string): Promise<void> {
    this.blobs.delete(digest);
    for (const folder of ["partial", "blobs"] as const) await rm(this.#path(folder, digest), { force: true });
  }

  async *#list(folder: Folder): AsyncGenerator<Blob & { readonly time: number }> {
    for (const name of await readdir(join(this.#directory, folder))) {
      const digest = `sha256:${name}`;
      if (!isUploadDigest(digest)) continue;
      const { size, mtimeMs } = await stat(this.#path(folder, digest));
      yield { digest, size, time: Math.round(mtimeMs) };
    }
  }

  #chunks(folder: Folder, digest: string, start: number = 0): AsyncIterable<Buffer> {
    return createReadStream(this.#path(folder, digest), { start, highWaterMark: CHUNK_BYTES });
  }

  #path(folder: Folder, digest: string): string {
    return join(this.#directory, folder, digest.slice("sha256:".length));
  }
}

/** The file is empty if release 0.4.0 has written it, and can be truncated after a power loss. */
async function readIds(path: string): Promise<string[]> {
  const text = await readFile(path, "utf8");
  try {
    return JSON.parse(text) as string[];
  } catch {
    return [];
  }
}
