/**
 * Keeps the space of plain volumes and of the host's etcd member when a disk fills. It holds a reserve on each disk that can have
 * volumes, keeps blocks allocated for etcd's database, and reports a shortage to the rest of the agent.
 */
import { rm, statfs } from "node:fs/promises";
import { join } from "node:path";
import type { Logger } from "../../telemetry/logs/logger.ts";
import { repeat } from "../../util/async/abort.ts";
import type { Clock } from "../../util/async/clock.ts";
import { allocateEtcdDatabase, etcdDatabaseIn, resizeAllocated, sizeOf } from "./allocation.ts";
import { type DiskSpace, diskSpaceOf, floorBytes, ReservePolicy, STEP_BYTES, tightBytes } from "./reserve-policy.ts";
import { deviceOf, type PromisedSpace } from "./volume-promises.ts";

export const RESERVE_FILE = "space-reserve";
/** For the files that etcd creates: segments of its log, and snapshots. */
const ETCD_PROMISE_BYTES = 256 * 1024 ** 2;
/** A check of a disk with room is one statfs(2). */
const CHECK_MS = { tight: 250, roomy: 1_000 };
/** Promises and etcd's database are reviewed this often, and at each check while a disk is being filled. */
const REVIEW_MS = 5_000;
const MEASURE_MS = 500;
/** The tasks and volumes of a restarted host become known within this time. Until then, a reserve is not too large. */
const STARTUP_MS = 120_000;
/** The pause after a failed allocation. Some file systems do not support it. */
const RETRY_MS = 60_000;

export interface SpaceGuardOptions {
  /** The work directory, and then a directory on each PATH disk. */
  readonly directories: readonly string[];
  /** The data directory of the host's etcd member. It need not exist. */
  readonly etcdDirectory: string | undefined;
  readonly promised: (now: number) => Promise<PromisedSpace>;
  /** Starts a measurement of the volumes and sandboxes. */
  readonly measure: () => void;
  /** Removes the sandboxes of ended tasks. It never rejects. */
  readonly reclaim: () => Promise<void>;
  /** Called at each check with whether the work directory's disk is below its floor. */
  readonly onCheck: (isShort: boolean) => void;
  readonly clock: Clock;
  readonly log: Pick<Logger, "info" | "warn">;
}

interface Disk {
  readonly directory: string;
  readonly policy: ReservePolicy;
  promisedBytes: number;
  heldBytes: number;
  /** The most that was free since the disk was last found to be filling. */
  peakFree: number;
  isLacking: boolean;
}

export async function removeReserves(directories: readonly string[]): Promise<void> {
  await Promise.all(directories.map((directory) => rm(join(directory, RESERVE_FILE), { force: true })));
}

export class SpaceGuard {
  readonly #options: SpaceGuardOptions;
  readonly #startedAt: number;
  /** By device number. The first is that of the work directory. */
  #disks = new Map<number, Disk>();
  #reviewedAt = -Infinity;
  #measuredAt = -Infinity;
  #filledAt = -Infinity;
  #failedAt = -Infinity;
  #reclaimedAt = -Infinity;
  #lastFailure = "";

  constructor(options: SpaceGuardOptions) {
    this.#options = options;
    this.#startedAt = options.clock.now();
  }

  /** Resolves when the signal aborts. The reserves stay, for the next agent. */
  run(signal: AbortSignal): Promise<void> {
    return repeat(signal, this.#options.clock, () => this.check().catch((error: unknown) => this.#failed(error) ?? CHECK_MS.roomy));
  }

  /** Returns the part of a device's promised space that its reserve does not hold. */
  unheldBytes(device: number): number {
    const disk = this.#disks.get(device);
    return disk === undefined ? 0 : Math.max(0, disk.promisedBytes - disk.heldBytes);
  }

  /** Returns the time until the next check. */
  async check(): Promise<number> {
    const { clock, directories, onCheck } = this.#options;
    const now = clock.now();
    if (now - this.#reviewedAt >= REVIEW_MS || now - this.#measuredAt < REVIEW_MS) await this.#review(now);
    let pauseMs = CHECK_MS.roomy;
    for (const disk of this.#disks.values()) {
      const space = diskSpaceOf(await statfs(disk.directory));
      // Some network file systems report no size.
      if (space.total === 0) continue;
      const isTight = space.available < tightBytes(space);
      const isShort = space.available < floorBytes(space);
      if (disk.directory === directories[0]) {
        onCheck(isShort);
        if (isShort) this.#reclaim(now);
      }
      const free = space.free + disk.heldBytes;
      disk.peakFree = Math.max(disk.peakFree, free);
      if (isTight && disk.peakFree - free >= STEP_BYTES) {
        disk.peakFree = free;
        this.#filledAt = now;
      }
      await this.#resize(disk, space, now).catch((error: unknown) => this.#failed(error));
      if (isShort) pauseMs = CHECK_MS.tight;
    }
    // A measurement in progress can miss the latest writes, so it is repeated for a while.
    const isFilling = now - this.#filledAt < REVIEW_MS;
    if (isFilling && now - this.#measuredAt >= MEASURE_MS) this.#measure(now);
    return isFilling ? CHECK_MS.tight : pauseMs;
  }

  async #review(now: number): Promise<void> {
    const { directories, etcdDirectory, promised } = this.#options;
    const { bytes, hasUnmeasured } = await promised(now);
    if (hasUnmeasured && now - this.#measuredAt >= 2 * REVIEW_MS) this.#measure(now);
    const etcdDevice = etcdDirectory === undefined ? undefined : await deviceOf(etcdDatabaseIn(etcdDirectory));
    const disks = new Map<number, Disk>();
    for (const directory of directories) {
      const device = await deviceOf(directory);
      if (device === undefined || disks.has(device)) continue;
      const known = this.#disks.get(device) ?? { directory, policy: new ReservePolicy(), peakFree: 0, isLacking: false };
      const promisedBytes = (bytes.get(device) ?? 0) + (device === etcdDevice ? ETCD_PROMISE_BYTES : 0);
      disks.set(device, { ...known, promisedBytes, heldBytes: await sizeOf(join(known.directory, RESERVE_FILE)) });
    }
    this.#disks = disks;
    this.#reviewedAt = now;
    if (etcdDevice !== undefined && this.#mayAllocate(now)) await protectEtcd(etcdDirectory!).catch((error: unknown) => this.#failed(error));
  }

  async #resize(disk: Disk, space: DiskSpace, now: number): Promise<void> {
    const { directory, policy, heldBytes, promisedBytes } = disk;
    const isComplete = now - this.#startedAt >= STARTUP_MS;
    const { bytes, missingBytes } = policy.decide({ disk: space, heldBytes, promisedBytes, isComplete, now });
    if (bytes < heldBytes || (bytes > heldBytes && this.#mayAllocate(now))) {
      const path = join(directory, RESERVE_FILE);
      await resizeAllocated(path, bytes).finally(async () => (disk.heldBytes = await sizeOf(path)));
    }
    if (disk.isLacking === missingBytes > 0) return;
    disk.isLacking = missingBytes > 0;
    const { log } = this.#options;
    if (disk.isLacking) log.warn("the disk is too full to reserve the space of its volumes and etcd", { directory, missingBytes });
    else log.info("the space of the disk's volumes and etcd is reserved again", { directory });
  }

  #measure(now: number): void {
    this.#measuredAt = now;
    this.#options.measure();
  }

  /** A removal can take long, so the checks do not wait for it. */
  #reclaim(now: number): void {
    if (now - this.#reclaimedAt < REVIEW_MS) return;
    this.#reclaimedAt = Infinity;
    void this.#options.reclaim().then(() => (this.#reclaimedAt = this.#options.clock.now()));
  }

  #mayAllocate(now: number): boolean {
    return now - this.#failedAt >= RETRY_MS;
  }

  #failed(error: unknown): undefined {
    this.#failedAt = this.#options.clock.now();
    if (String(error) !== this.#lastFailure) this.#options.log.warn("cannot reserve disk space for volumes and etcd", { error });
    this.#lastFailure = String(error);
  }
}

/** Does nothing on a disk that is nearly full. */
export async function protectEtcd(dataDirectory: string): Promise<void> {
  const space = diskSpaceOf(await statfs(dataDirectory));
  await allocateEtcdDatabase(dataDirectory, space.available - floorBytes(space));
}
