/**
 * Runs a leadership's transactions, one at a time (3.1). It adds the head row to each batch, tracks the committed
 * revision, and keeps the time at which etcd last proved the leadership.
 */
import { recordedUntilMs } from "../../core/election/gap-start.ts";
import type { BarrierResult, Batch, BatchResult } from "../../core/interfaces/registry.ts";
import { MAKE_ROOM, StoreFull } from "../../core/interfaces/store-errors.ts";
import { limits } from "../../core/model/bounds/limits.ts";
import { announcement } from "../../core/registry/state-rows.ts";
import { DurationWindow } from "../../telemetry/metrics/duration-window.ts";
import { assert } from "../../util/base/assert.ts";
import type { Epoch } from "../../util/base/epoch.ts";
import { encoded } from "../../wire/encoded.ts";
import { HeadRecord } from "../../wire/gen/mesarch/v1/registry.ts";
import { reportCommit } from "../reporting/commit-telemetry.ts";
import { BatchLimit } from "./batch-limit.ts";
import { FenceProof } from "./fence-proof.ts";
import type { LeaderLoopOptions } from "./leader-contract.ts";
import { listsLeadership } from "../../core/master/state/lineage.ts";
import type { LeaderBatch } from "./uncommitted.ts";

/** With `tooLarge`, no copy of the batch can commit any more. */
export type TransactionResult = Exclude<BatchResult, { kind: "notCancelled" }> | BarrierResult;

interface Written {
  readonly batch: LeaderBatch;
  readonly head: HeadRecord;
  readonly revision: number;
}

interface Outcome {
  readonly result: TransactionResult;
  /** The batch that moved the head, if one did. */
  readonly written?: Written;
}

const EMPTY_BATCH: LeaderBatch = { writes: [], bytes: 0, atoms: 0, messages: [] };

export interface CommitterOptions extends LeaderLoopOptions {
  readonly epoch: Epoch;
  /** Aborted when the leadership ends. Later results are ignored. */
  readonly signal: AbortSignal;
  /** Called synchronously with the update of the committed revision, so that nothing can run between the two. */
  readonly onResult: (batch: LeaderBatch, result: TransactionResult) => void;
  /** Called when `checkFence` finds that the candidate key is gone. */
  readonly onDeposed: () => void;
}

export class Committer {
  /** The last revision that this leadership wrote, or that of its promotion. */
  revision: number;
  headModRevision: number;
  bytesCommitted = 0;
  /** Whether this leadership's batches are stored, but not its entry in the lineage (9.6). The probe of a full store precedes that entry. */
  isUnlisted = false;
  /** Written to the head once this leadership has a mark of its own (5.7). */
  tracedUntil: number | undefined;
  readonly commitTimes = new DurationWindow();
  readonly #options: CommitterOptions;
  readonly #proof: FenceProof;
  readonly #limit: BatchLimit;
  #batchNumber = 0;
  /** When the transaction in flight was sent. */
  #sentAt: number | undefined;
  #hasLoggedFullStore = false;

  constructor(options: CommitterOptions) {
    const { clock, registry, fence, signal, onProof } = options;
    this.#options = options;
    this.revision = options.machine.leadership.since;
    this.headModRevision = options.follower.headModRevision;
    this.#limit = new BatchLimit(options.batchLimit);
    this.#proof = new FenceProof({ clock, barrier: () => registry.barrier(fence, signal), onProof });
  }

  get isBusy(): boolean {
    return this.#sentAt !== undefined;
  }

  /** How long the transaction in flight has been unanswered, or 0 without one. */
  stuckMs(now: number): number {
    return this.#sentAt === undefined ? 0 : now - this.#sentAt;
  }

  /** The time since the newest answered transaction was sent. */
  proofAgeMs(now: number): number {
    return this.#proof.ageMs(now);
  }

  /** The first batch is never large, so that a takeover does not depend on etcd's limits and no empty batch opens an epoch. */
  maxRows(now: number): number {
    return this.#batchNumber === 0 ? this.#options.batchLimit.defaultRows : this.#limit.rows(now);
  }

  /** Commits the batch, or sends a barrier if it has no writes. The result goes to `onResult`. */
  async commit(batch: LeaderBatch, clusterClock: number): Promise<void> {
    const { registry, fence, clock, signal, telemetry, stalls } = this.#options;
    const sentAt = clock.now();
    this.#sentAt = sentAt;
    stalls?.sent(sentAt);
    const { result, written }: Outcome =
      batch.writes.length === 0 ? { result: await registry.barrier(fence, signal) } : await this.#write(batch, clusterClock);
    if (signal.aborted) return;
    this.#sentAt = undefined;
    this.#hasLoggedFullStore = false;
    const durationMs = clock.now() - sentAt;
    if (result.kind === "deposed") telemetry.instruments.fencedWrites.add(1);
    // A refusal for lack of space has also seen the candidate key (3.13).
    if (result.kind === "noSpace") this.#proof.proved(sentAt);
    if (written !== undefined) this.#advance(written, durationMs);
    if (result.kind === "committed" || result.kind === "passed") {
      this.#proof.proved(sentAt);
      // An idle leader rewrites its own row. Among so few writes, a single slow one would be the 99th percentile that alerts read.
      const isIdle = batch.writes.every(({ change }) => change?.table === "leaders");
      telemetry.instruments.commitDuration.record(durationMs / 1000, { outcome: isIdle ? "passed" : "committed" });
      telemetry.instruments.batchRows.record(batch.writes.length);
    }
    if (result.kind === "committed" || result.kind === "passed" || result.kind === "noSpace") stalls?.answered(result.kind, clock.now());
    this.#options.onResult(batch, result);
  }

  /** Sends a barrier alongside the transaction in flight. Without an answer the proof ages until the leadership expires. */
  async checkFence(): Promise<void> {
    if (await this.#proof.isGone().catch(() => false)) this.#options.onDeposed();
  }

  #head(batch: LeaderBatch, clusterClock: number): HeadRecord {
    const { epoch, machine, clock, follower, stalls } = this.#options;
    return {
      epoch,
      master: machine.leadership.master,
      n: this.#batchNumber + 1,
      ...announcement(batch.writes),
      clusterClock,
      wallMs: Math.floor(clock.wall()),
      ...stalls?.state(clock.now()),
      after: this.headModRevision,
      tracedUntil: this.tracedUntil ?? follower.tables.head?.tracedUntil,
    };
  }

  async #write(batch: LeaderBatch, clusterClock: number): Promise<Outcome> {
    const { registry, signal, clock, telemetry } = this.#options;
    const head = this.#head(batch, clusterClock);
    const request = { ...this.#request(batch, head), isLarge: this.#limit.isLarge(batch.writes.length, batch.atoms) };
    const result = await registry.commit(request, signal, this.#attemptFailed);
    if (result.kind === "committed") return { result, written: { batch, head, revision: result.revision } };
    assert(result.kind !== "notCancelled", "this batch cancels none");
    if (result.kind !== "tooLarge") return { result };
    this.#limit.rejected(batch.writes.length, clock.now());
    const fields = { rows: this.#limit.rows(clock.now()), detail: result.detail };
    telemetry.log.info(`using smaller batches; start etcd with --max-txn-ops=${limits.etcdTransactionOps} to save processor time`, fields);
    if (!result.inDoubt) return { result };

    // Another member may still commit a copy, and no member may accept a new one. An empty batch with the same
    // comparison decides the outcome, because only one of the two can move the head (3.19).
    const emptyHead = this.#head(EMPTY_BATCH, clusterClock);
    const cancel = await registry.commit({ ...this.#request(EMPTY_BATCH, emptyHead), cancels: request }, signal, this.#attemptFailed);
    if (cancel.kind === "committed") return { result, written: { batch: EMPTY_BATCH, head: emptyHead, revision: cancel.revision } };
    if (cancel.kind !== "notCancelled") return { result: cancel };
    return { result: { kind: "committed", revision: cancel.revision }, written: { batch, head, revision: cancel.revision } };
  }

  #request({ writes, changes = [] }: LeaderBatch, head: HeadRecord): Batch {
    return { fence: this.#options.fence, after: { modRevision: this.headModRevision }, head: encoded(HeadRecord, head), writes, atoms: changes };
  }

  #advance({ batch, head, revision }: Written, durationMs: number): void {
    const { follower, telemetry, clock, epoch, updates, stalls } = this.#options;
    this.revision = revision;
    this.headModRevision = revision;
    this.#batchNumber += 1;
    this.bytesCommitted += batch.bytes;
    this.commitTimes.add(durationMs);
    follower.tables.head = head;
    if (head.n === 1 || this.isUnlisted) this.isUnlisted = !(batch.changes ?? []).flat().some((change) => listsLeadership(change, epoch));
    for (const { change } of batch.writes) if (change?.table === "leaders") stalls?.stored(recordedUntilMs(change.record!));
    reportCommit(telemetry, batch.writes, { from: head.wallMs!, to: clock.wall(), revision, epoch }, updates);
  }

  /**
   * "Out of space" is not final while an earlier copy of the batch may still commit (3.5), and that state can last.
   * Barriers keep the leadership meanwhile, because no master can queue again in a full store (2.13).
   */
  readonly #attemptFailed = (error: unknown): void => {
    const { telemetry, signal } = this.#options;
    if (!(error instanceof StoreFull) || signal.aborted) return;
    if (!this.#hasLoggedFullStore) {
      telemetry.log.error(`stalled: etcd is out of space, and the outcome of the last write is unknown: ${MAKE_ROOM}`);
    }
    this.#hasLoggedFullStore = true;
    void this.checkFence();
  };
}
