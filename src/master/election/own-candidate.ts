/** The candidate keys of this process, one after the other: what they say, and that none is left behind (2.1, 2.8). */
import { withDeadline } from "../../util/async/abort.ts";
import type { Clock } from "../../util/async/clock.ts";
import type { Candidate, Fence, Store } from "../../core/interfaces/registry.ts";
import { LeaseLost } from "../../core/interfaces/store-errors.ts";
import type { Telemetry } from "../../telemetry/telemetry.ts";
import { CandidateRecord } from "../../wire/gen/mesarch/v1/registry.ts";
import type { LeaseKeeper } from "./lease-keeper.ts";
import { NEWEST_FORMAT } from "../../core/registry/formats.ts";
import { SENT_FOR_PREVIOUS_RELEASE } from "../../core/model/rolling-upgrade.ts";

/** All that this version reads. */
const FORMATS = Array.from({ length: NEWEST_FORMAT }, (_, i) => i + 1);
/** Deposals older than this no longer count (2.12). */
const DEPOSAL_MEMORY_MS = 10 * 60_000;

export interface OwnCandidateOptions {
  /** What stays the same in every key of this process. */
  readonly self: Pick<CandidateRecord, "master" | "incarnation" | "address" | "version" | "secret" | "http" | "seal">;
  readonly store: Store;
  readonly clock: Clock;
  readonly telemetry: Telemetry;
  readonly lease: LeaseKeeper;
}

export class OwnCandidate {
  readonly #options: OwnCandidateOptions;
  #serial = 1;
  #deposals: number[] = [];
  /** What the last key says. */
  #row: CandidateRecord | undefined;

  constructor(options: OwnCandidateOptions) {
    this.#options = options;
  }

  /** The key this process is queued with, or queues with next. */
  get key(): string {
    const { master, incarnation } = this.#options.self;
    return `cand/${master}.${incarnation}.${this.#serial}`;
  }

  /** One leadership per key: the next candidacy has another. */
  next(): void {
    this.#serial += 1;
  }

  /** Somebody deposed this process, wrongly, as it lives. */
  deposed(): void {
    this.#deposals.push(this.#options.clock.now());
  }

  /** Puts the key on the lease. Tells its fence, and all candidates as of then. */
  async enqueue(signal: AbortSignal): Promise<{ fence: Fence; candidates: readonly Candidate[]; revision: number }> {
    const { self, store, clock, lease } = this.#options;
    this.#deposals = this.#deposals.filter((at) => clock.now() - at < DEPOSAL_MEMORY_MS);
    const candidateKey = this.key;
    this.#row = {
      ...self,
      formats: FORMATS,
      ...SENT_FOR_PREVIOUS_RELEASE.candidate,
      endsLogins: true,
      deposals: this.#deposals.length,
      reach: undefined,
    };
    const queued = await store.enqueue(candidateKey, CandidateRecord.encode(this.#row).finish(), signal).catch((error: unknown) => {
      if (error instanceof LeaseLost) lease.lost();
      throw error;
    });
    return { fence: { candidateKey, createRevision: queued.createRevision }, candidates: queued.candidates, revision: queued.revision };
  }

  /** Says in the row whom this master reaches (2.20). */
  tellReach(fence: Fence, reach: CandidateRecord["reach"], signal: AbortSignal) {
    return this.#options.store.restate(fence, CandidateRecord.encode({ ...this.#row!, reach }).finish(), signal);
  }

  /** Writes into the leader's row which candidate should lead next (2.15). */
  async nameSuccessor(fence: Fence, successorKey: string, signal: AbortSignal): Promise<void> {
    await this.#options.store.restate(fence, CandidateRecord.encode({ ...this.#row!, successorKey }).finish(), signal);
  }

  /** A key that could not be deleted in time stays in the queue, and nobody would accuse its living owner. */
  async clearLeftOvers(signal: AbortSignal): Promise<void> {
    const { store } = this.#options;
    for (const { key, createRevision } of this.#leftOvers(await store.candidates(signal))) await store.remove(key, createRevision, signal);
  }

  /** What fails is tried at the next sight of them; our lease keeps them, and they would stand before everybody. */
  removeLeftOvers(candidates: readonly Candidate[]): void {
    const { store, clock, telemetry } = this.#options;
    for (const { key, createRevision } of this.#leftOvers(candidates)) void removeKey(store, { candidateKey: key, createRevision }, clock, telemetry);
  }

  /** Older keys of this process: given up while the store did not answer, or made by a late copy of a request. */
  #leftOvers(candidates: readonly Candidate[]): readonly Candidate[] {
    const { master, incarnation } = this.#options.self;
    const own = `cand/${master}.${incarnation}.`;
    return candidates.filter(({ key }) => key.startsWith(own) && key !== this.key);
  }
}

/** Deletes a candidate key for good; where the store does not answer in time, it is a leftover, or the lease ends it. */
export async function removeKey(store: Store, fence: Fence, clock: Clock, telemetry: Telemetry): Promise<void> {
  using bounded = withDeadline(undefined, 2_000, clock);
  await store.remove(fence.candidateKey, fence.createRevision, bounded.signal).catch((error: unknown) => {
    telemetry.log.warn("the candidate key could not be deleted; it expires with its lease", { error });
  });
}
