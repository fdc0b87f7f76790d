/** The part of the image store that every instance runs: it reports its images, and carries out the plans of the active instance. */
import { MAX_PART_BYTES } from "../../../../core/model/images/uploaded-images.ts";
import { type Clock, MesarchError } from "../../../../sdk/index.ts";
import { untilStalled } from "../../../../util/async/stalls.ts";
import { Wakeup } from "../../../../util/async/wakeup.ts";
import { toMesarchError } from "../../../../util/base/errors.ts";
import type { Log } from "../../../common/framework.ts";
import { type Blob, blobOf, blobsOfManifest, MAX_MANIFEST_BYTES, totalSize } from "./blobs.ts";
import { hostOf, PENDING_MS, type Plan, type Report } from "./catalog.ts";
import { type DiskOptions, DiskStore } from "./disk-store.ts";
import type { OwnerStore } from "./owner-store.ts";

export interface ReplicaOptions extends Pick<DiskOptions, "directory" | "host" | "measureDisk"> {
  readonly log: Pick<Log, "info" | "warn">;
  readonly clock: Clock;
  /** Reads the response of another instance. */
  readonly read: (url: string, path: string, signal: AbortSignal) => AsyncIterable<Uint8Array>;
}

type Copy = Plan["copies"][number];

export const PEER_BLOBS_PATH = "/mesarch/v1/image-store/peer-blobs";
const STALL_MS = 30_000;
const [MIN_RETRY_MS, MAX_RETRY_MS] = [1_000, 60_000];
const SWEEP_MS = 3_600_000;
/** An upload that was given up can be resumed for this long. */
export const ABANDONED_MS = 86_400_000;
/** A host counts as one of the framework's for this long after its last contact. */
const HOST_MEMORY_MS = 86_400_000;

export class Replica implements AsyncDisposable {
  readonly disk: DiskStore;
  readonly clock: Clock;
  readonly #options: ReplicaOptions;
  readonly #listeners: Set<() => void> = new Set();
  readonly #wakeup: Wakeup;
  readonly #end: AbortController = new AbortController();
  readonly #origin: number;
  /** When each host was last in contact. It outlasts terms, so that a new active instance knows that it is not the only one. */
  readonly #hosts: Map<string, number> = new Map();
  #copies: readonly Copy[] = [];
  #problem: string | undefined;
  #copying: Promise<void> = Promise.resolve();

  constructor(options: ReplicaOptions) {
    const { clock, log } = options;
    this.#options = options;
    this.clock = clock;
    this.#origin = clock.wall() - clock.now();
    this.#wakeup = new Wakeup(clock);
    this.disk = new DiskStore({
      ...options,
      now: () => this.now(),
      onChange: () => this.#changed(),
      onDamage: (path) => log.warn("a file of an uploaded image is damaged; it is copied again if another host has it", { path }),
    });
  }

  /** An unusable directory does not keep the framework from starting. */
  async start(): Promise<void> {
    await this.disk.load().catch((error: unknown) => this.#options.log.warn("the uploaded images on this host cannot be read", { error }));
    this.#copying = this.#copyForever();
  }

  /** Milliseconds since 1970. Setting the host's clock does not affect it, and so cannot end a grace period. */
  now(): number {
    return Math.round(this.#origin + this.clock.now());
  }

  report(url: string): Report {
    const images = this.disk.owners
      .entries()
      .flatMap(([owner, store]) => store.images.values().map(({ digest, storedAt }) => ({ owner, digest, storedAt })));
    return { url, images: [...images], problem: this.#problem };
  }

  /** Calls the listener whenever the report changes. Returns a function that ends that. */
  onChange(listener: () => void): () => void {
    this.#listeners.add(listener);
    return (): void => void this.#listeners.delete(listener);
  }

  noteHost(host: string, at: number): void {
    this.#hosts.set(host, Math.max(at, this.#hosts.get(host) ?? 0));
  }

  /** Includes this one. */
  knownHosts(): [host: string, lastContactAt: number][] {
    for (const [host, at] of this.#hosts) if (at + HOST_MEMORY_MS < this.now()) this.#hosts.delete(host);
    return [...this.#hosts];
  }

  /** Resolves when the removals are done. They also delete the owner's unfinished blobs that have been idle for `idleMs`. The copies continue. */
  async follow({ copies, removals }: Plan, idleMs: number = PENDING_MS): Promise<void> {
    const hasChanged = JSON.stringify(copies) !== JSON.stringify(this.#copies);
    this.#copies = copies;
    if (hasChanged) this.#wakeup.notify();
    for (const [owner, images] of Map.groupBy(removals, (image) => image.owner)) {
      const digests = images.map(({ digest }) => digest);
      await this.disk.owners.get(owner)?.remove(digests, this.now() - idleMs);
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#end.abort();
    await this.#copying;
    await this.disk[Symbol.asyncDispose]();
  }

  #changed(): void {
    for (const listener of this.#listeners) listener();
  }

  async #copyForever(): Promise<void> {
    const { signal } = this.#end;
    let retryMs = MIN_RETRY_MS;
    let sweptAt = this.now();
    while (!signal.aborted) {
      const problem = await this.#copyAll();
      if (signal.aborted) return;
      this.#setProblem(problem);
      retryMs = problem === undefined ? MIN_RETRY_MS : Math.min(MAX_RETRY_MS, 2 * retryMs);
      await this.#wakeup.wait(problem === undefined ? SWEEP_MS : retryMs, signal);
      if (this.now() < sweptAt + SWEEP_MS) continue;
      sweptAt = this.now();
      for (const store of this.disk.owners.values()) await store.remove([], sweptAt - ABANDONED_MS).catch(() => {});
    }
  }

  #setProblem(problem: string | undefined): void {
    if (problem === this.#problem) return;
    if (problem !== undefined) this.#options.log.warn("an uploaded image cannot be copied to this host; retrying", { problem });
    this.#problem = problem;
    this.#changed();
  }

  /** Tries each image of the latest plan once. The owners take turns, each with its newest image. Returns the first failure. */
  async #copyAll(): Promise<string | undefined> {
    const tried = new Set<string>();
    const lastTurns = new Map<string, number>();
    let problem: string | undefined;
    while (!this.#end.signal.aborted) {
      const [next] = this.#copies
        .filter(({ owner, digest }) => !tried.has(digest + owner) && this.disk.owners.get(owner)?.images.has(digest) !== true)
        .sort((a, b) => (lastTurns.get(a.owner) ?? 0) - (lastTurns.get(b.owner) ?? 0));
      if (next === undefined) break;
      tried.add(next.digest + next.owner);
      lastTurns.set(next.owner, tried.size);
      await this.disk.translatingErrors(() => this.#copy(next)).catch((error: unknown) => (problem ??= toMesarchError(error).message));
    }
    return problem;
  }

  async #copy(copy: Copy): Promise<void> {
    const store = await this.disk.storeOf(copy.owner);
    let failure: unknown;
    for (const url of copy.from) {
      try {
        return await this.#copyFrom(url, store, copy);
      } catch (error) {
        const isRemote = error instanceof MesarchError && error.code !== "exhausted";
        if (!isRemote) throw error;
        // Other owners see this message, so it names no image.
        failure = new MesarchError("unavailable", `${this.#options.host} cannot copy from ${hostOf(url)} (${error.code})`, { cause: error });
      }
    }
    throw failure;
  }

  async #copyFrom(url: string, store: OwnerStore, { owner, digest, storedAt, uploadedFor = [] }: Copy): Promise<void> {
    const read = (blob: string, offset: number): AsyncIterable<Uint8Array> => {
      const path = `${PEER_BLOBS_PATH}/${blob}?${new URLSearchParams({ owner, offset: String(offset) })}`;
      return untilStalled((signal) => this.#options.read(url, path, signal), STALL_MS, this.#end.signal, this.clock);
    };
    const manifest = await firstPart(read(digest, 0), MAX_MANIFEST_BYTES);
    if (manifest === undefined || blobOf(manifest).digest !== digest) throw new MesarchError("unavailable", "the manifest is damaged");
    const blobs = blobsOfManifest(manifest);
    const missing = store.claim(blobs).map((each): Blob & { offset: number } => ({ ...blobs.find((blob) => blob.digest === each.digest)!, ...each }));
    await this.disk.requireRoom(totalSize(missing.map(({ size, offset }) => ({ size: size - offset }))));
    for (const blob of missing) {
      let { offset } = blob;
      for await (const part of inParts(read(blob.digest, offset), MAX_PART_BYTES)) {
        if (offset + part.length > blob.size) throw new MesarchError("unavailable", "a blob is too long");
        await this.disk.requireRoom(part.length);
        await store.write(blob, offset, part);
        offset += part.length;
      }
    }
    await store.addImage(manifest, storedAt, uploadedFor);
  }
}

/** Yields parts of at least `length` bytes, and then the rest, which may be empty. */
async function* inParts(chunks: AsyncIterable<Uint8Array>, length: number): AsyncGenerator<Uint8Array, void> {
  let buffered: Uint8Array[] = [];
  let size = 0;
  for await (const chunk of chunks) {
    buffered.push(chunk);
    size += chunk.length;
    if (size < length) continue;
    yield Buffer.concat(buffered);
    [buffered, size] = [[], 0];
  }
  yield Buffer.concat(buffered);
}

async function firstPart(chunks: AsyncIterable<Uint8Array>, length: number): Promise<Uint8Array | undefined> {
  const parts = inParts(chunks, length);
  const { value } = await parts.next();
  await parts.return();
  return value ?? undefined;
}
