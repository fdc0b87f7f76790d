/**
 * The leader compacts the store's history, and monitors its size (13.3).
 *
 * The leader tracks which revision is five minutes old. For the time before it led, it uses the rows of former leaderships, which record
 * the revision at which they queued and the cluster clock when they began. A master queues long before it leads, so this estimate lags by
 * one leadership for each master. Future revisions, which come from an etcd that the rows were copied from, are ignored.
 */
import type { Clock } from "../../util/async/clock.ts";
import { withDeadline } from "../../util/async/abort.ts";
import type { Tables } from "../../core/registry/tables.ts";
import type { Logger } from "../../telemetry/logs/logger.ts";
import type { Store } from "../../core/interfaces/registry.ts";
import { MAKE_ROOM, StoreRefused } from "../../core/interfaces/store-errors.ts";
import type { Chore } from "../../core/model/problems/chores.ts";
import type { LeaderLoop } from "./leader-loop.ts";
import type { MasterReport } from "../reporting/master-report.ts";
import type { MasterOptions } from "../options.ts";

/** How often history is sampled, compacted, and the store's size read; and when for the first time, as leaderships may be short. */
const INTERVAL_MS = 10_000;
const FIRST_MS = 1_000;
/** Above this share of the store's quota nothing is launched (13.3); below the other, launches go on. */
const FULL_SHARE = 0.8;
const ROOM_SHARE = 0.75;

/** Bytes of batches behind the head after which history is compacted sooner, and from which nobody is waited for. */
const HISTORY_BYTES = 256 * 2 ** 20;
const HISTORY_BYTES_MAX = 512 * 2 ** 20;
/** etcd counts as compacting by itself for this long after it has done so. That covers a daily job of its operator. */
const OTHERS_COMPACTION_MS = 25 * 3_600_000;

interface Sample {
  readonly at: number;
  readonly revision: number;
  /** Written by this leadership until then. */
  readonly bytes: number;
}

export interface HousekeepingOptions {
  readonly options: MasterOptions;
  readonly store: Store;
  readonly clock: Clock;
  readonly log: Logger;
  readonly loop: LeaderLoop;
  /** As they are at promotion. */
  readonly tables: Tables;
  readonly report: MasterReport;
}

export class Housekeeping {
  readonly #options: HousekeepingOptions;
  /** Oldest first. */
  #samples: Sample[];
  #compacted = 0;
  /** The store's oldest revision at the last refusal of a compaction. */
  #oldest: number | undefined;
  #nearlyFull = false;
  #stopped = false;
  #cancel: () => void = () => {};

  constructor(options: HousekeepingOptions) {
    this.#options = options;
    // In an etcd that the rows were copied to, the revisions of before may be still to come: nothing can be compacted to those.
    this.#samples = beginnings(options.tables, options.clock.now()).filter(({ revision }) => revision <= options.loop.committer.revision);
    this.#next(FIRST_MS);
  }

  stop(): void {
    this.#stopped = true;
    this.#cancel();
    this.#options.report.chores.clear("compaction");
    this.#options.report.chores.clear("size");
  }

  #next(afterMs = INTERVAL_MS): void {
    if (this.#stopped) return;
    this.#cancel = this.#options.clock.after(afterMs, () => {
      void this.#round().finally(() => this.#next());
    });
  }

  /** What runs must still be booked when the store is full, so launches stop before it is. */
  #watchRoom({ usedBytes, quotaBytes }: { readonly usedBytes: number; readonly quotaBytes: number }): void {
    if (quotaBytes === 0) return;
    const share = usedBytes / quotaBytes;
    const { loop, log } = this.#options;
    if (quotaBytes !== loop.machine.state.instances.etcdQuotaBytes) loop.deliver({ kind: "etcdQuota", bytes: quotaBytes });
    if (share > FULL_SHARE && !this.#nearlyFull) {
      this.#nearlyFull = true;
      log.error("launches are refused until etcd has free space", { usedBytes, quotaBytes });
    } else if (share < ROOM_SHARE && this.#nearlyFull) {
      this.#nearlyFull = false;
      log.info("etcd has free space again", { usedBytes, quotaBytes });
      loop.deliver({ kind: "nearlyFull", reason: "" });
    }
    // Each time: a machine that was made anew does not know (3.5).
    if (this.#nearlyFull) {
      const reason = `etcd uses ${usedBytes} of ${quotaBytes} bytes: ${MAKE_ROOM}, or raise its quota`;
      loop.deliver({ kind: "nearlyFull", reason });
    }
  }

  async #round(): Promise<void> {
    if (this.#options.options.compactsStore) await this.#run("compaction", (signal) => this.#compact(signal));
    await this.#run("size", (signal) => this.#readSize(signal));
  }

  /** Each chore has its own deadline and its own failures, so that none keeps another from running. */
  async #run(chore: Chore, work: (signal: AbortSignal) => Promise<void>): Promise<void> {
    const { clock, log, report } = this.#options;
    using bounded = withDeadline(undefined, INTERVAL_MS, clock);
    try {
      await work(bounded.signal);
      report.chores.clear(chore);
    } catch (error) {
      if (this.#stopped || !report.chores.add(chore, (error as Error).message, error instanceof StoreRefused)) return;
      if (chore === "compaction") log.warn("etcd could not be compacted; trying again", { error });
      else log.warn("etcd could not be asked for its size; trying again", { error });
    }
  }

  async #compact(signal: AbortSignal): Promise<void> {
    const { clock, store, loop, report, options } = this.#options;
    const now = clock.now();
    if (this.#samples.at(-1)?.revision !== loop.committer.revision)
      this.#samples.push({ at: now, revision: loop.committer.revision, bytes: loop.committer.bytesCommitted });
    // The target is the older of "five minutes ago" and the slowest standby's revision. So no live standby must reload, unless
    // history grows too fast (13.3).
    const behind = (sample: Sample): number => loop.committer.bytesCommitted - sample.bytes;
    const old = this.#samples.findLast((sample) => now - sample.at >= options.compactAfterMs || behind(sample) >= HISTORY_BYTES);
    const waited = behind(this.#samples[0]!) >= HISTORY_BYTES_MAX ? Infinity : report.slowestFold();
    const target = Math.min(old?.revision ?? 0, waited);
    if (target <= this.#compacted) return;
    // Old samples are dropped first, because the compaction may be refused for months.
    this.#samples = this.#samples.filter((sample) => sample.revision >= target);
    try {
      await store.compact(target, signal);
      this.#compacted = target;
      this.#oldest = undefined;
    } catch (error) {
      if (!(error instanceof StoreRefused && (await this.#isCompactedByOthers(target, signal)))) throw error;
    }
  }

  /** Only a change between two refusals shows that etcd compacts by itself, because an earlier compaction may have been a master's. */
  async #isCompactedByOthers(target: number, signal: AbortSignal): Promise<boolean> {
    const { clock, store, report } = this.#options;
    const before = this.#oldest;
    this.#oldest = await store.oldestRevision(before ?? 1, signal);
    if (before !== undefined && this.#oldest > before) report.etcdCompactedAt = clock.now();
    return this.#oldest >= target || clock.now() - (report.etcdCompactedAt ?? -Infinity) < OTHERS_COMPACTION_MS;
  }

  async #readSize(signal: AbortSignal): Promise<void> {
    const size = await this.#options.store.size(signal);
    this.#options.report.storeSize(size);
    this.#watchRoom(size);
  }
}

/**
 * The ages of former leaderships' first revisions. What is compacted depends on them, too, and not on how long this one
 * lasts: else a store whose leaders change every few minutes would only grow.
 */
function beginnings({ head, leaders }: Tables, now: number): Sample[] {
  const clock = head?.clusterClock ?? 0;
  const samples = [...leaders.values()].flatMap(({ epoch, clusterClock }) => {
    const isOfThisStore = epoch !== undefined && epoch.generation === head?.epoch?.generation;
    return isOfThisStore && clusterClock !== undefined ? [{ at: now - (clock - clusterClock) * 1_000, revision: epoch.revision, bytes: 0 }] : [];
  });
  return samples.sort((a, b) => a.revision - b.revision);
}
