/**
 * Removes the sandboxes of forgotten tasks after a while, and the oldest of them sooner when the disk fills up or there
 * are too many (8.10). The wait is told by the monotonic clock (11.2): a wall clock that jumps ends none, and what an
 * earlier process left waits anew from this one's start. Directories' times only tell which of those is the older.
 */
import { lstat, lutimes, mkdir, opendir, statfs } from "node:fs/promises";
import { join } from "node:path";
import type { Clock } from "../../util/async/clock.ts";
import { MesarchError } from "../../util/base/errors.ts";
import { NoSpaceError, freeFraction } from "../util/free-space.ts";
import { makeDirectory } from "../../util/files/make-directory.ts";
import { isLaunchId } from "../../core/model/ids.ts";
import type { DiskLimits } from "../../core/interfaces/disk-limits.ts";
import type { RemovalCounts, SandboxOwner, Sandboxes } from "../../core/interfaces/sandboxes.ts";
import { removeTree } from "../../util/files/remove-tree.ts";
import type { LogTimes } from "./log-times.ts";
import { link } from "./sandbox-links.ts";
import type { SandboxOwners } from "./sandbox-owners.ts";

export interface SandboxCollectorOptions {
  /** Absolute; holds one directory per run id, and nothing else in it is touched. */
  readonly directory: string;
  /** Whether a task of this run is still held: its sandbox stays. */
  readonly isHeld: (runId: string) => boolean;
  /** How long a sandbox is kept after its task was forgotten, or after this process's start, in milliseconds. */
  readonly keepMs: number;
  /** While less than this share of the disk's room, or of its inodes, is free, sandboxes go oldest first, whatever their age. */
  readonly freeShare: number;
  /** Sandboxes of forgotten tasks kept, the youngest. Default 20,000: a look dates each of them, in half a second. */
  readonly maxKept?: number | undefined;
  /** Time between two looks, in milliseconds. */
  readonly checkMs: number;
  readonly clock: Clock;
  /** Who remembers whose they are; default: nobody. */
  readonly owners?: SandboxOwners | undefined;
  readonly logTimes?: Pick<LogTimes, "drop"> | undefined;
  /** It counts the output that it has not exported yet. */
  readonly output?: { drop(runId: string): Promise<void> } | undefined;
  /** What they may take of the disk; default: anything. */
  readonly limits?: DiskLimits | undefined;
  /** Of a sandbox that cannot be removed; told once for each, however often it is tried. */
  readonly onProblem: (runId: string, error: unknown) => void;
  /** Share of the disk that is free, 0 to 1; for tests. */
  readonly freeNow?: () => Promise<number>;
}

const MAX_KEPT = 20_000;
/** Sandboxes dated at a time, which leaves node's few threads to others. */
const LOOKS = 16;
/** Tasks start in parallel, so on a busy agent one removal at a time would fall behind. */
const PARALLEL_REMOVALS = 8;
/** How often room is made for one request. Other tasks may take the room, and a sandbox may free less than its size. */
const MAX_EVICTION_ROUNDS = 4;

interface Sandbox {
  readonly runId: string;
  /** Since when it waits, monotonic milliseconds. */
  readonly since: number;
  /** The same by the wall clock of that time. */
  readonly mtimeMs: number;
}

export class SandboxCollector implements Sandboxes, AsyncDisposable {
  readonly #options: SandboxCollectorOptions;
  /** By run id, monotonic milliseconds. */
  readonly #since = new Map<string, number>();
  /** Sandboxes that could not be removed, as was told. */
  readonly #stuck = new Set<string>();
  /** Under way, by run id. */
  readonly #removals = new Map<string, Promise<void>>();
  /** Of what no look has seen yet, and nobody spoke of. */
  #unseenSince: number;
  readonly #outcomes = { succeeded: 0, failed: 0 };
  #cancel: (() => void) | undefined;
  #pass: Promise<void> = Promise.resolve();

  constructor(options: SandboxCollectorOptions) {
    this.#options = options;
    this.#unseenSince = options.clock.now();
    this.#schedule();
  }

  /** Attempts to remove a sandbox since this process started, and the sandboxes that wait for their removal. */
  get removalCounts(): RemovalCounts {
    return { ...this.#outcomes, pending: this.#since.size };
  }

  path(runId: string): string {
    return join(this.#options.directory, runId);
  }

  /** Room that it needs at once is made: what a task asked for comes before what others left. If that cannot be enough, nothing is removed. */
  async limit(runId: string, bytes: number): Promise<void> {
    for (let round = 0; ; round += 1) {
      try {
        return await this.#options.limits?.limit(runId, bytes);
      } catch (error) {
        const isFull = error instanceof MesarchError && error.code === "exhausted";
        const missingBytes = error instanceof NoSpaceError ? error.missingBytes : bytes;
        const evicted = isFull && round < MAX_EVICTION_ROUNDS ? await this.#oldestThatFree(missingBytes) : [];
        if (evicted.length === 0) throw error;
        for (const each of evicted) await this.#remove(each);
      }
    }
  }

  /** For who looks around: whoever knows its path finds it without. */
  async showTask(runId: string, executorRunId: string, taskId: string): Promise<void> {
    const sandbox = this.path(executorRunId);
    await mkdir(sandbox, { recursive: true })
      .then(() => link(`../../${runId}`, { sandbox, folder: "tasks", name: taskId }))
      .catch(() => {});
  }

  /** Its time begins now. */
  async forgotten(runId: string, owner?: SandboxOwner): Promise<void> {
    const { clock, owners, limits } = this.#options;
    this.#since.set(runId, clock.now());
    const wall = clock.wall() / 1000;
    const isThere = await lutimes(this.path(runId), wall, wall).then(
      () => true,
      () => false,
    );
    if (isThere && owner !== undefined) await owners?.keep(runId, owner);
    await limits?.ended(runId);
  }

  /** Looks at all sandboxes once. Never rejects. */
  async collect(): Promise<void> {
    const { clock, keepMs, maxKept = MAX_KEPT } = this.#options;
    const now = clock.now();
    // A directory that cannot be read now is left to the next look.
    const sandboxes = await this.#collectable(now).catch(() => []);
    const due = sandboxes.filter(({ since }, i) => now - since >= keepMs || sandboxes.length - i > maxKept);
    const queue = due.values();
    const removeDue = async (): Promise<void> => {
      for (const { runId } of queue) if (!this.#disposed) await this.#remove(runId);
    };
    await Promise.all(Array.from({ length: PARALLEL_REMOVALS }, removeDue));
    for (const { runId } of sandboxes.slice(due.length)) {
      if (this.#disposed || !(await this.#diskIsLow())) return;
      await this.#remove(runId);
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#cancel?.();
    this.#cancel = undefined;
    await this.#pass;
  }

  get #disposed(): boolean {
    return this.#cancel === undefined;
  }

  /** Oldest first. */
  async #collectable(now: number): Promise<Sandbox[]> {
    const found = new Map<string, Sandbox>();
    const names = this.#names();
    const dateOneByOne = async (): Promise<void> => {
      for await (const runId of names) {
        const stat = await lstat(this.path(runId)).catch(() => undefined);
        if (stat === undefined) continue;
        const since = this.#since.get(runId) ?? this.#unseenSince;
        found.set(runId, { runId, since, mtimeMs: stat.mtimeMs });
      }
    };
    await Promise.all(Array.from({ length: LOOKS }, dateOneByOne));
    if (this.#disposed) return [];
    for (const { runId, since } of found.values()) this.#since.set(runId, this.#since.get(runId) ?? since);
    for (const [runId, since] of this.#since) if (since < now && !found.has(runId)) this.#since.delete(runId);
    for (const runId of this.#stuck) if (!found.has(runId)) this.#stuck.delete(runId);
    this.#unseenSince = now;
    return [...found.values()].sort((a, b) => a.since - b.since || a.mtimeMs - b.mtimeMs);
  }

  /** Of all that nobody holds. */
  async *#names(): AsyncGenerator<string> {
    for await (const { name } of await opendir(this.#options.directory)) {
      if (this.#disposed) return;
      if (isLaunchId(name) && !this.#options.isHeld(name)) yield name;
    }
  }

  /** Returns the oldest sandboxes that together take `bytes`, or none if all of them take less. */
  async #oldestThatFree(bytes: number): Promise<string[]> {
    const { clock, limits } = this.#options;
    const chosen: string[] = [];
    let freed = 0;
    for (const { runId } of await this.#collectable(clock.now()).catch(() => [])) {
      if (this.#stuck.has(runId)) continue;
      chosen.push(runId);
      freed += (await limits?.usedBytes(runId)) ?? 0;
      if (freed >= bytes) return chosen;
    }
    return [];
  }

  /** Once, however many want that. Never rejects. */
  async #remove(runId: string): Promise<void> {
    const { limits, owners, logTimes, output } = this.#options;
    const removed = async (): Promise<void> => {
      try {
        await owners?.drop(runId);
        await output?.drop(runId);
        await logTimes?.drop(runId);
        await (limits === undefined ? removeTree(this.path(runId)) : limits.remove(runId));
      } catch (error) {
        this.#outcomes.failed += 1;
        throw error;
      }
      this.#outcomes.succeeded += 1;
      this.#since.delete(runId);
    };
    const removal = this.#removals.getOrInsertComputed(runId, () => removed().finally(() => this.#removals.delete(runId)));
    await removal.then(
      () => this.#stuck.delete(runId),
      (error: unknown) => this.#report(runId, error),
    );
  }

  #report(runId: string, error: unknown): void {
    if (this.#stuck.has(runId)) return;
    this.#stuck.add(runId);
    this.#options.onProblem(runId, error);
  }

  async #diskIsLow(): Promise<boolean> {
    const { directory, freeShare, freeNow = () => freeShareOf(directory) } = this.#options;
    return (await freeNow().catch(() => 1)) < freeShare;
  }

  #schedule(): void {
    this.#cancel = this.#options.clock.after(this.#options.checkMs, () => {
      this.#pass = this.collect().then(() => {
        if (!this.#disposed) this.#schedule();
      });
    });
  }
}

async function freeShareOf(directory: string): Promise<number> {
  await makeDirectory(directory, 0o755);
  return freeFraction(await statfs(directory));
}
