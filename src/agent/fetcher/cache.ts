import { type FileHandle, open, rename, rm, statfs } from "node:fs/promises";
import { join } from "node:path";
import { abortable } from "../../util/async/abort.ts";
import { type Clock, systemClock } from "../../util/async/clock.ts";
import { makeDirectory } from "../../util/files/make-directory.ts";
import { usableBytes } from "../util/free-space.ts";
import { runWithPeriodicCheck } from "../util/periodic-check.ts";
import type { Version } from "./transfer.ts";

/** Appends the content to an empty file and returns its version, or returns "keep" if the `cached` version is to be used. */
export type Load = (file: FileHandle, cached: Version | undefined, signal: AbortSignal) => Promise<Version | undefined | "keep">;

/** Limits the number of cached files, regardless of their size. */
const MAX_FILES = 1_000;
/** A download can exceed its limits by what it writes in this time. */
const CHECK_INTERVAL_MS = 100;

/** A download has exceeded its owner's share, or has filled the cache's disk. */
export class NoCacheRoomError extends Error {}

interface Entry {
  /** Undefined for the host's own tasks, which only the disk limits. */
  readonly owner: string | undefined;
  /** The size of the load in progress at its last check. */
  loadedBytes: number;
  /** New content is renamed to this path, so readers of the old content are not disturbed. */
  readonly path: string;
  /** Undefined until the first load has succeeded. */
  size: number | undefined;
  /** Undefined if a change of the source cannot be detected. */
  version: Version | undefined;
  loading: { readonly done: Promise<void>; readonly controller: AbortController } | undefined;
  /** The number of callers that are waiting for the file or reading it. */
  users: number;
}

/**
 * Caches the most recently used files, up to a total size. A file with a version is revalidated on each use, and concurrent
 * callers share one load. Only this process can read the files, so no task changes what another one gets.
 */
export class FetchCache {
  /** 0 disables the cache. */
  readonly maxBytes: number;
  readonly #directory: string;
  readonly #clock: Clock;
  /** Least recently used first. */
  readonly #entries = new Map<string, Entry>();
  #files = 0;

  private constructor(directory: string, maxBytes: number, clock: Clock) {
    this.#directory = directory;
    this.#clock = clock;
    this.maxBytes = maxBytes;
  }

  /** Discards the files of an earlier process. The directory is created on first use, because the disk may be full at startup. */
  static async open(directory: string, maxBytes: number, clock: Clock = systemClock): Promise<FetchCache> {
    await rm(directory, { recursive: true, force: true }).catch(() => {});
    return new FetchCache(directory, maxBytes, clock);
  }

  /**
   * Calls `use` with its own descriptor of the cached file, and returns the result. Rejects with the error of `load` or `use`, a
   * `NoCacheRoomError`, or the signal's reason. A load continues as long as at least one caller waits for it. Owners share no files.
   */
  async use<T>(name: string, owner: string | undefined, load: Load, signal: AbortSignal, use: (file: number) => Promise<T>): Promise<T> {
    const key = JSON.stringify([name, owner]);
    const entry = this.#entries.get(key) ?? this.#newEntry(owner);
    this.#entries.delete(key);
    this.#entries.set(key, entry);
    entry.users += 1;
    try {
      if (entry.size === undefined || entry.version !== undefined) await abortable(this.#loadOnce(entry, load), signal);
      await using file = await open(entry.path);
      return await use(file.fd);
    } finally {
      entry.users -= 1;
      await this.#evict(key, entry);
    }
  }

  get usedBytes(): number {
    return [...this.#entries.values()].reduce((bytes, { size = 0 }) => bytes + size, 0);
  }

  #newEntry(owner: string | undefined): Entry {
    return { owner, loadedBytes: 0, path: this.#newPath(), size: undefined, version: undefined, loading: undefined, users: 0 };
  }

  #newPath(): string {
    return join(this.#directory, String((this.#files += 1)));
  }

  #loadOnce(entry: Entry, load: Load): Promise<void> {
    if (entry.loading !== undefined) return entry.loading.done;
    const controller = new AbortController();
    const done = this.#load(entry, load, controller.signal).finally(() => (entry.loading = undefined));
    // The load may fail after all callers have stopped waiting.
    done.catch(() => {});
    entry.loading = { done, controller };
    return done;
  }

  async #load(entry: Entry, load: Load, signal: AbortSignal): Promise<void> {
    const path = this.#newPath();
    try {
      await makeDirectory(this.#directory, 0o700);
      await using file = await open(path, "a", 0o600);
      const check = (): Promise<void> => this.#checkRoom(entry, file);
      const download = (combined: AbortSignal): ReturnType<Load> => load(file, entry.version, combined);
      const version = await runWithPeriodicCheck(check, CHECK_INTERVAL_MS, download, signal, this.#clock).catch(async (error: unknown) => {
        // The disk may have filled between two checks.
        if (!signal.aborted && !(error instanceof NoCacheRoomError)) await check();
        throw error;
      });
      if (version === "keep") return;
      await check();
      const { size } = await file.stat();
      await rename(path, entry.path);
      entry.size = size;
      entry.version = version;
    } finally {
      entry.loadedBytes = 0;
      await remove(path);
    }
  }

  /**
   * An owner's downloads, with its other files that cannot be evicted because they are in use, must fit into the cache. All its files
   * may take only as much of the disk as they leave free. An empty download passes, so a cached file can always be revalidated.
   */
  async #checkRoom(entry: Entry, file: FileHandle): Promise<void> {
    const freeBytes = usableBytes(await statfs(this.#directory));
    entry.loadedBytes = (await file.stat()).size;
    if (entry.loadedBytes === 0) return;
    let [held, inUse] = [0, 0];
    for (const each of this.#entries.values()) {
      if (entry.owner === undefined || each.owner !== entry.owner) continue;
      const bytes = each.loadedBytes + (each === entry ? 0 : (each.size ?? 0));
      held += bytes;
      if (each.users > 0) inUse += bytes;
    }
    if (held <= freeBytes && inUse <= this.maxBytes) return;
    // The owner's other downloads can continue with the space of this one.
    entry.loadedBytes = 0;
    throw new NoCacheRoomError("the cache has no room for the file");
  }

  /** Runs after each use of an entry. If that entry is unused and is incomplete or too large to cache, it is evicted before any other. */
  async #evict(key: string, entry: Entry): Promise<void> {
    if (entry.users === 0) await this.#cancelLoad(key, entry);
    if (entry.users === 0 && !(entry.size !== undefined && entry.size <= this.maxBytes)) await this.#removeEntry(key, entry);
    let bytes = this.usedBytes;
    for (const [oldKey, old] of this.#entries) {
      if (bytes <= this.maxBytes && this.#entries.size <= MAX_FILES) return;
      if (old.users > 0) continue;
      bytes -= old.size ?? 0;
      await this.#removeEntry(oldKey, old);
    }
  }

  /** The entry is out of the cache until its load has ended, so that no new caller joins a load that is being aborted. */
  async #cancelLoad(key: string, entry: Entry): Promise<void> {
    if (entry.loading === undefined) return;
    this.#entries.delete(key);
    entry.loading.controller.abort();
    await entry.loading.done.catch(() => {});
    if (this.#entries.has(key)) await remove(entry.path);
    else this.#entries.set(key, entry);
  }

  async #removeEntry(key: string, entry: Entry): Promise<void> {
    if (this.#entries.get(key) === entry) this.#entries.delete(key);
    await remove(entry.path);
  }
}

/** Errors are ignored, because the directory is emptied at the next start. */
function remove(path: string): Promise<void> {
  return rm(path, { force: true }).catch(() => {});
}
