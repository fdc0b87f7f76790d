/** This instance's directory of uploaded images. It has a subdirectory for each owner, named by the SHA-256 of the principal. */
import { createHash } from "node:crypto";
import { readdir, readFile, statfs } from "node:fs/promises";
import { join } from "node:path";
import { MesarchError } from "../../../../sdk/index.ts";
import { KeyedQueue } from "../../../../util/async/keyed-queue.ts";
import { tryLockFile } from "../../../../util/files/lock-file.ts";
import { makeDirectory } from "../../../../util/files/make-directory.ts";
import { totalSize } from "./blobs.ts";
import { OwnerStore, type StoreHooks } from "./owner-store.ts";

export interface DiskOptions extends StoreHooks {
  /** Undefined if there is no default on this host. */
  readonly directory: string | undefined;
  /** Names this host in errors. */
  readonly host: string;
  /** For tests. */
  readonly measureDisk?: (() => Promise<{ readonly free: number; readonly total: number }>) | undefined;
}

/** A tenth of the disk stays free for etcd and the other daemons, up to this much. */
const MAX_RESERVE_BYTES = 5 * 1024 ** 3;
/** Separates the owner from the project in the key of a staging store. No principal contains it. */
const SEPARATOR = "\0";
const DIRECTORY_REMEDY = "An operator must give the services framework a writable directory of its own with --image-dir.";

export class DiskStore implements AsyncDisposable {
  /** Also has the staging stores, which an older release therefore cleans up like any other. */
  readonly owners: Map<string, OwnerStore> = new Map();
  readonly #options: DiskOptions;
  readonly #queue: KeyedQueue = new KeyedQueue();
  #lock: AsyncDisposable | undefined;

  constructor(options: DiskOptions) {
    this.#options = options;
  }

  /** Reads what an earlier process has stored. The directory is created only by the first upload. */
  async load(): Promise<void> {
    const { directory } = this.#options;
    const isAbsent = (error: NodeJS.ErrnoException): boolean => error.code === "ENOENT";
    if (directory === undefined || (await readdir(directory).then(() => false, isAbsent))) return;
    await this.#queue.run("", () => this.translatingErrors(() => this.#open()));
  }

  /** Rejects with "refused" if the directory is unusable. */
  storeOf(owner: string): Promise<OwnerStore> {
    return this.#queue.run("", () =>
      this.translatingErrors(async () => {
        const directory = await this.#open();
        const known = this.owners.get(owner);
        if (known !== undefined) return known;
        const store = new OwnerStore(join(directory, createHash("sha256").update(owner).digest("hex")), this.#options);
        await store.create(owner);
        await store.load();
        this.owners.set(owner, store);
        return store;
      }),
    );
  }

  /** The store that holds the blobs of a deploy token until a manifest names them (23.8). It never has an image. */
  stagingOf(owner: string, project: string): Promise<OwnerStore> {
    return this.storeOf(owner + SEPARATOR + project);
  }

  /** The owner's staging stores, by project. */
  stagingsOf(owner: string): Map<string, OwnerStore> {
    const prefix = owner + SEPARATOR;
    return new Map(this.owners.entries().flatMap(([key, store]) => (key.startsWith(prefix) ? [[key.slice(prefix.length), store] as const] : [])));
  }

  /** A partial blob counts with its whole size, and a staging store counts for its owner. */
  bytesByOwner(): Map<string, number> {
    const sums = new Map<string, number>();
    for (const [key, { blobs }] of this.owners) {
      const [owner = ""] = key.split(SEPARATOR, 1);
      if (blobs.size > 0) sums.set(owner, (sums.get(owner) ?? 0) + totalSize(blobs.values()));
    }
    return sums;
  }

  /** The bytes that may still be written. Negative if the disk has less than its reserve. */
  async room(): Promise<number> {
    const { free, total } = await (this.#options.measureDisk?.() ?? measureDisk(this.#options.directory!));
    return free - Math.min(MAX_RESERVE_BYTES, total / 10);
  }

  async requireRoom(bytes: number): Promise<void> {
    if (bytes > 0 && bytes > (await this.room())) throw this.fullError();
  }

  fullError(): MesarchError {
    return new MesarchError("exhausted", `the disk for uploaded images on ${this.#options.host} is too full`, {
      remedy: "An operator must free space on that host, or move the images to a larger disk with --image-dir.",
    });
  }

  /** Turns the errors of the file system into ones with a remedy. */
  async translatingErrors<T>(work: () => Promise<T>): Promise<T> {
    try {
      return await work();
    } catch (error) {
      const { code, syscall } = error as NodeJS.ErrnoException;
      if (syscall === undefined) throw error;
      throw code === "ENOSPC" || code === "EDQUOT" ? this.fullError() : this.#unusable(`${this.#options.directory} is not usable (${code})`);
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#queue.idle();
    for (const store of this.owners.values()) await store.idle();
    await this.#lock?.[Symbol.asyncDispose]();
  }

  async #open(): Promise<string> {
    const { directory } = this.#options;
    if (directory === undefined) throw this.#unusable("it has no directory for them");
    if (this.#lock !== undefined) return directory;
    await makeDirectory(directory, 0o700);
    await using cleanup = new AsyncDisposableStack();
    if (cleanup.use(await tryLockFile(join(directory, "lock"))) === undefined) throw this.#unusable(`another instance uses ${directory}`);
    for (const name of await readdir(directory)) {
      const owner = await readFile(join(directory, name, "owner"), "utf8").catch(() => undefined);
      if (owner === undefined || createHash("sha256").update(owner).digest("hex") !== name) continue;
      const store = new OwnerStore(join(directory, name), this.#options);
      await store.load();
      this.owners.set(owner, store);
    }
    this.#lock = cleanup.move();
    this.#options.onChange();
    return directory;
  }

  #unusable(reason: string): MesarchError {
    return new MesarchError("refused", `the services framework on ${this.#options.host} cannot store images: ${reason}`, {
      remedy: DIRECTORY_REMEDY,
    });
  }
}

async function measureDisk(directory: string): Promise<{ readonly free: number; readonly total: number }> {
  const { bavail, blocks, bsize } = await statfs(directory);
  return { free: bavail * bsize, total: blocks * bsize };
}
