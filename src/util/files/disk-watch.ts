/** Measures how full the file systems of some directories are. */
import { type StatsFs, statfsSync } from "node:fs";
import { realpath, stat, statfs } from "node:fs/promises";
import { dirname } from "node:path";

export interface DiskMeasure {
  /** `DiskWatch` gives the mount point. */
  readonly path: string;
  /** These two omit the blocks that only root may use, as `df` does. */
  readonly freeBytes: number;
  readonly usedPercent: number;
  /** 0 if the file system has no fixed number of inodes. */
  readonly inodesPercent: number;
}

const INTERVAL_MS = 10_000;

export function measureOf(path: string, { bavail, bfree, blocks, bsize, ffree, files }: StatsFs): DiskMeasure {
  const percent = (used: number, free: number): number => (used <= 0 ? 0 : Math.floor((100 * used) / (used + free)));
  return { path, freeBytes: bavail * bsize, usedPercent: percent(blocks - bfree, bavail), inodesPercent: percent(files - ffree, ffree) };
}

/** A directory that is missing or unreadable is skipped until it can be measured. */
export class DiskWatch implements Disposable {
  /** Resolves after the first measurement. */
  readonly ready: Promise<unknown>;
  /** By directory. */
  readonly #measures = new Map<string, DiskMeasure & { readonly device: number }>();
  /** A network file system may not answer. It then blocks one thread, and delays no other directory. */
  readonly #pending = new Set<string>();
  readonly #first: string;
  readonly #timer: NodeJS.Timeout;

  constructor(directories: readonly (string | undefined)[]) {
    const distinct = [...new Set(directories)].filter((each) => each !== undefined);
    this.#first = distinct[0] ?? "";
    const measureAll = (): Promise<unknown> => Promise.all(distinct.map((directory) => this.#measure(directory)));
    this.ready = measureAll();
    this.#timer = setInterval(() => void measureAll(), INTERVAL_MS).unref();
  }

  /** The latest measure of each file system. */
  get disks(): DiskMeasure[] {
    return [...new Map(this.#measures.values().map(({ device, ...measure }) => [device, measure])).values()];
  }

  /** Measures the first directory again with a blocking call, for a rare event. The others may be on a network file system that hangs. */
  measureNow(): DiskMeasure[] {
    const first = this.#measures.get(this.#first);
    if (first === undefined || this.#pending.has(this.#first)) return this.disks;
    try {
      const fresh = measureOf(first.path, statfsSync(this.#first));
      return this.disks.map((disk) => (disk.path === first.path ? fresh : disk));
    } catch {
      return this.disks;
    }
  }

  [Symbol.dispose](): void {
    clearInterval(this.#timer);
  }

  async #measure(directory: string): Promise<void> {
    if (this.#pending.has(directory)) return;
    this.#pending.add(directory);
    try {
      const [{ dev: device }, known] = [await stat(directory), this.#measures.get(directory)];
      const path = known?.device === device ? known.path : await mountPointOf(await realpath(directory), device);
      this.#measures.set(directory, { ...measureOf(path, await statfs(directory)), device });
    } catch {
      this.#measures.delete(directory);
    } finally {
      this.#pending.delete(directory);
    }
  }
}

async function mountPointOf(path: string, device: number): Promise<string> {
  const parent = dirname(path);
  return parent === path || (await stat(parent)).dev !== device ? path : mountPointOf(parent, device);
}
