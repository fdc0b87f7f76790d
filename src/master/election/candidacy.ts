/** This master's position in the election queue: joins the queue, campaigns, and joins again whenever its key is lost. */
import type { LeaderViews } from "../../api/master/leader-views.ts";
import type { Candidate, Fence } from "../../core/interfaces/registry.ts";
import { anySignal } from "../../util/async/abort.ts";
import type { Announcer } from "../announcer.ts";
import type { MasterDeps } from "../master.ts";
import type { MasterOptions } from "../options.ts";
import type { MasterReport } from "../reporting/master-report.ts";
import type { Follower } from "../standby/follower.ts";
import { Campaign, type CampaignResult, type Victory } from "./campaign.ts";
import { mayQueue } from "./entrance.ts";
import type { LeaseKeeper } from "./lease-keeper.ts";
import { type OwnCandidate, removeKey } from "./own-candidate.ts";
import { tellReach } from "./reach.ts";
import type { Watchtower } from "./watchtower.ts";

export interface CandidacyDeps extends MasterDeps {
  readonly options: MasterOptions;
  readonly own: OwnCandidate;
  readonly follower: Follower;
  readonly watchtower: Watchtower;
  readonly lease: LeaseKeeper;
  readonly report: MasterReport;
  readonly views: LeaderViews;
  readonly announcer: Announcer;
  readonly stopping: AbortSignal;
}

export class Candidacy {
  readonly #deps: CandidacyDeps;
  #fence: Fence | undefined;
  #campaign: Campaign | undefined;
  #queueRevision = 0;

  constructor(deps: CandidacyDeps) {
    this.#deps = deps;
  }

  /** The key with which this master is queued or leads. */
  get fence(): Fence | undefined {
    return this.#fence;
  }

  /** Call it when the queue, the state of a peer or the folded registry has changed. */
  wake(): void {
    this.#campaign?.wake();
  }

  async watchQueue(signal: AbortSignal): Promise<void> {
    await this.#deps.store.watchCandidates((candidates, revision) => this.#updateQueue(candidates, revision), signal);
  }

  /** Resolves when this master is elected. The caller must follow the registry meanwhile. */
  async win(signal: AbortSignal): Promise<Victory> {
    for (;;) {
      const result = await this.#campaignWithNewKey(signal);
      if (result.kind === "leading") return result;
      this.forgetKey();
      if (result.kind === "lost") this.recordLostKey();
    }
  }

  /** Deletes the current key from the store, if there is one. */
  async withdraw(): Promise<void> {
    const { store, clock, telemetry } = this.#deps;
    if (this.#fence !== undefined) await removeKey(store, this.#fence, clock, telemetry);
  }

  /** A key is never used twice. */
  forgetKey(): void {
    this.#fence = undefined;
    this.#deps.own.next();
  }

  /** Counts a mistaken deposal of this live process, unless the key was lost because the store did not respond (2.12). */
  recordLostKey(): void {
    const { lease, watchtower, own } = this.#deps;
    if (lease.mayHaveExpired || watchtower.calledStuckAt > lease.provedAt) return;
    own.deposed();
  }

  async #campaignWithNewKey(signal: AbortSignal): Promise<CampaignResult> {
    const { own, follower, views, lease, watchtower, telemetry, options } = this.#deps;
    await own.clearLeftOvers(signal);
    await mayQueue(follower, views, this.#deps, signal);
    await lease.ensure(signal);
    const { fence, candidates, revision } = await own.enqueue(signal);
    this.#updateQueue(candidates, revision);
    this.#fence = fence;
    watchtower.beat();
    const onCandidates = this.#updateQueue.bind(this);
    this.#campaign = new Campaign({ ...this.#deps, log: telemetry.log, idleBarrierMs: options.canaryMs, onCandidates }, fence);
    const over = new AbortController();
    using both = anySignal([signal, over.signal]);
    const publishing = this.#publishReach(fence, both.signal);
    try {
      return await this.#campaign.run(signal);
    } finally {
      over.abort();
      await publishing;
      this.#campaign = undefined;
    }
  }

  /** Writes the number of connected agents and clients into the key, for a leader that receives no heartbeats (2.20). */
  #publishReach(fence: Fence, signal: AbortSignal): Promise<void> {
    const { options, clock, watchtower, report, own } = this.#deps;
    return tellReach(
      {
        clock,
        patienceMs: options.cutOffMs,
        own: () => report.reach(),
        first: () => watchtower.candidates.slice(0, 1).find(({ record }) => record.master !== options.name),
        agentsOf: (candidate) => report.agentsOf(candidate),
        write: (reach) => own.tellReach(fence, reach, signal),
      },
      signal,
    );
  }

  /** A queue without a revision comes from a transaction, and is the newest. */
  #updateQueue(candidates: readonly Candidate[], revision?: number): void {
    if (revision !== undefined) {
      if (revision < this.#queueRevision) return;
      this.#queueRevision = revision;
    }
    const { watchtower, announcer, own, stopping } = this.#deps;
    watchtower.candidatesAre(candidates);
    announcer.announceMasters();
    if (!stopping.aborted) own.removeLeftOvers(candidates);
    announcer.checkLeader();
    this.wake();
  }
}
