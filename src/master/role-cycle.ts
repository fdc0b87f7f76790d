/** Alternates between a master's two roles: it follows the registry until it is elected, and leads until the leadership ends. */
import { updateKnownLeader } from "../core/election/gap-start.ts";
import type { Fence } from "../core/interfaces/registry.ts";
import { StoreError } from "../core/interfaces/store-errors.ts";
import { anySignal, delay } from "../util/async/abort.ts";
import { MesarchError } from "../util/base/errors.ts";
import type { Announcer } from "./announcer.ts";
import type { Victory } from "./election/campaign.ts";
import type { Candidacy } from "./election/candidacy.ts";
import { STORE_RETRY_MS } from "./election/entrance.ts";
import { removeKey } from "./election/own-candidate.ts";
import type { LeadershipEnd } from "./leading/leader-contract.ts";
import { Leadership, type LeadershipDeps } from "./leading/leadership.ts";

export interface RoleCycleDeps extends LeadershipDeps {
  readonly candidacy: Candidacy;
  readonly announcer: Announcer;
  /** Once it is aborted, no further round begins. */
  readonly stopping: AbortSignal;
}

/** Pause before queueing again after a leadership that ended by a bug or a foreign writer. */
const FAILURE_PAUSE_MS = 5_000;

export class RoleCycle {
  readonly #deps: RoleCycleDeps;
  readonly #firstElection = new AbortController();
  #leadership: Leadership | undefined;

  constructor(deps: RoleCycleDeps) {
    this.#deps = deps;
  }

  get leadership(): Leadership | undefined {
    return this.#leadership;
  }

  /** Fires when this process leads for the first time. */
  get firstElection(): AbortSignal {
    return this.#firstElection.signal;
  }

  async run(signal: AbortSignal): Promise<void> {
    while (!signal.aborted && !this.#deps.stopping.aborted) await this.#followThenLead(signal);
  }

  /** A leader hands over, and a standby leaves the queue (2.15). */
  async resign(): Promise<void> {
    const leadership = this.#leadership;
    if (leadership === undefined) return this.#deps.candidacy.withdraw();
    await leadership.resign();
    await leadership.handover.yieldToSuccessor();
  }

  async #followThenLead(signal: AbortSignal): Promise<void> {
    const { candidacy, follower, clock, telemetry, stopping } = this.#deps;
    const following = new AbortController();
    using both = anySignal([signal, following.signal]);
    const follow = this.#follow(both.signal);
    const compete = candidacy.win(both.signal);
    try {
      const won = await Promise.race([compete, follow]);
      if (won === undefined || candidacy.fence === undefined) return;
      following.abort();
      // `resign` found a standby, so this leadership would end without a handover.
      if (stopping.aborted) return await candidacy.withdraw();
      // A batch that is newer than the election is another leader's, so this leadership ended before the store responded (2.8).
      if (follower.headModRevision > won.revision) {
        candidacy.recordLostKey();
        return await candidacy.withdraw();
      }
      const end = await this.#lead(won, candidacy.fence, signal);
      if (end.kind === "deposed") candidacy.recordLostKey();
      if (end.kind === "failed" || end.kind === "intruder") await delay(FAILURE_PAUSE_MS, signal, clock);
    } catch (error) {
      if (signal.aborted || stopping.aborted) return;
      // Leave the queue before the pause. Otherwise the key could become the first, and the cluster would have no leader (2.8).
      following.abort();
      await compete.catch(() => {});
      await candidacy.withdraw();
      if (error instanceof MesarchError && error.code === "refused") throw error;
      const isBug = !(error instanceof MesarchError) && !(error instanceof StoreError);
      telemetry.log[isBug ? "error" : "warn"]("this master had an error and starts again", { error });
      await delay(isBug ? FAILURE_PAUSE_MS : STORE_RETRY_MS, signal, clock).catch(() => {});
    } finally {
      following.abort();
      candidacy.forgetKey();
      await Promise.allSettled([follow, compete]);
    }
  }

  async #follow(signal: AbortSignal): Promise<undefined> {
    const { follower, candidacy, doors } = this.#deps;
    await follower.follow(signal, () => {
      candidacy.wake();
      doors.metaIs(follower.tables.meta);
    });
    return undefined;
  }

  /** Leads until the leadership is over, and then deletes its key (2.8). */
  async #lead(victory: Victory, fence: Fence, signal: AbortSignal): Promise<LeadershipEnd> {
    const { store, clock, telemetry, follower, doors, announcer, report, candidacy, watchtower } = this.#deps;
    const leadership = new Leadership(this.#deps, victory, fence);
    doors.metaIs(follower.tables.meta);
    announcer.withdrawLeader();
    this.#firstElection.abort();
    this.#leadership = leadership;
    try {
      return await leadership.serve(signal);
    } finally {
      this.#leadership = undefined;
      const { epoch, committer } = leadership.loop;
      const now = clock.now();
      report.lastLeader = updateKnownLeader(report.lastLeader, epoch, leadership.stalls.state(now), now);
      report.revisionTimes.note(committer.revision, now - committer.proofAgeMs(now), now);
      report.handedOverRevision = leadership.handover.isReleased ? fence.createRevision : undefined;
      candidacy.forgetKey();
      watchtower.beat();
      await leadership.handover.yieldToSuccessor();
      await removeKey(store, fence, clock, telemetry);
    }
  }
}
