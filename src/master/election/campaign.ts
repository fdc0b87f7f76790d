/**
 * The election, as one candidate runs it with one key (docs/protocol/election.md). Candidates wait in a queue in etcd, and the first leads:
 *
 *   cand/m1  created 4711  leader            m1 is dead: m2 deletes m1's key
 *   cand/m2  created 4712  next in line  ->  and leads, in one transaction
 *   cand/m3  created 4720
 *
 * `Watchtower` decides from heartbeats which candidates are *accused*, meaning that this master may depose them: they are dead, silent or
 * stuck, or they hand over. After each change, the campaign checks the candidates ahead of its own key:
 *
 *   the candidates ahead           this master
 *   none is accused                waits
 *   some are accused               gives the next in line 100 ms, and then deletes the accused keys (2.10)
 *   all are accused, or gone       promotes itself (2.4), unless it passes its turn to a better candidate (2.5, 2.15, 2.23)
 *
 * A wrong accusation costs only a change of leader, because every write of a leader is fenced (3.2).
 */
import { type Detection, FailoverCauseTracker } from "../../core/election/failover-cause.ts";
import { findGapStart, type GapStart } from "../../core/election/gap-start.ts";
import type { Candidate, Fence, Store } from "../../core/interfaces/registry.ts";
import { whySetBack } from "../../core/master/state/lineage.ts";
import type { Logger } from "../../telemetry/logs/logger.ts";
import { anySignal, delay } from "../../util/async/abort.ts";
import { type Clock, untilTick } from "../../util/async/clock.ts";
import { Wakeup } from "../../util/async/wakeup.ts";
import type { MasterReport } from "../reporting/master-report.ts";
import type { Follower } from "../standby/follower.ts";
import { describeElection, describeGap, describeQueue } from "./failover-evidence.ts";
import type { LeaseKeeper } from "./lease-keeper.ts";
import type { KnownCandidate, Watchtower } from "./watchtower.ts";

export interface CampaignDeps {
  readonly store: Store;
  /** Has this master's copy of the registry. */
  readonly follower: Follower;
  readonly watchtower: Watchtower;
  readonly lease: LeaseKeeper;
  /** Knows how recent the other masters' copies are, and how many agents they reach. */
  readonly report: MasterReport;
  readonly clock: Clock;
  readonly log: Logger;
  /** The interval between idle barriers. */
  readonly idleBarrierMs: number;
  /** Receives the queue as a transaction has just listed it. */
  readonly onCandidates: (candidates: readonly Candidate[], revision?: number) => void;
}

/** This master leads. The times are on the monotonic clock. */
export interface Victory extends Detection {
  readonly kind: "leading";
  /** The store's revision at the promotion. */
  readonly revision: number;
  /** The previous leader, if this campaign saw its key. */
  readonly previous: KnownCandidate | undefined;
  readonly electedAt: number;
  /** When a leader last served calls. */
  readonly gapStart: GapStart;
}

export type CampaignResult =
  | Victory
  /** This master's key is gone: it was deposed, or its lease expired. */
  | { readonly kind: "lost" }
  /** This master gave up its key for a candidate that can lead sooner, reaches far more agents, or was named by the leader. */
  | { readonly kind: "passed" }
  /** The store was rolled back, so no master may lead (9.6). */
  | { readonly kind: "setBack" };

/** The campaign continues: it checks the queue again at the next change, or after `ms`. */
interface Wait {
  readonly kind: "wait";
  readonly ms: number;
}

/** The time that the next in line has to take over, before the others depose for it (2.10) or it passes its turn (2.5). */
const TURN_MS = 100;
/** After a leader's failure, the time that a candidate with far more agents has to show that it reaches the store (2.23). */
const DEFERRAL_MS = 3 * TURN_MS;
/** How long an outdated copy may make no progress before its watch is reopened (3.15): in this master's turn, and before that. */
const STALL_IN_TURN_MS = 200;
const STALL_IN_QUEUE_MS = 2_000;
const CATCH_UP_POLL_MS = 20;
/** The pause after a failed transaction. */
const RETRY_MS = 50;
/** Two barriers this far apart prove that the store works while the leader is stuck (2.11). */
const STUCK_PROOF_MS = 300;

export class Campaign {
  readonly #deps: CampaignDeps;
  /** This master's candidate key. */
  readonly #fence: Fence;
  readonly #wakeup: Wakeup;
  /** The candidate that a leader has named in its row. It is remembered, because that row is deleted before this master's turn. */
  #successorKey: string | undefined;
  readonly #failover: FailoverCauseTracker<KnownCandidate>;
  #isKeyLost = false;
  /** Since when some of the candidates ahead have been accused. */
  #accusedSince: number | undefined;
  /** The transaction in flight that deposes candidates. */
  #deposal: { readonly accused: readonly KnownCandidate[]; readonly cancel: AbortController } | undefined;
  /** The last two samples of the head's revision. A master whose copy has reached the older one follows closely. */
  #headSamples: { readonly older: number; readonly newer: number; readonly takenAt: number };

  constructor(deps: CampaignDeps, fence: Fence) {
    const now = deps.clock.now();
    const head = deps.follower.headModRevision;
    this.#deps = deps;
    this.#fence = fence;
    this.#wakeup = new Wakeup(deps.clock);
    this.#failover = new FailoverCauseTracker(now);
    this.#headSamples = { older: head, newer: head, takenAt: now };
  }

  /** Waits in the queue until there is a result. Rejects with the signal's reason when it is aborted. */
  async run(signal: AbortSignal): Promise<CampaignResult> {
    const finished = new AbortController();
    using running = anySignal([signal, finished.signal]);
    const idleBarriers = this.#sendIdleBarriers(running.signal);
    try {
      for (;;) {
        signal.throwIfAborted();
        if (this.#isKeyLost) return { kind: "lost" };
        if (whySetBack(this.#deps.follower.tables) !== "") return { kind: "setBack" };
        const next = await this.#checkQueue(signal);
        if (next.kind !== "wait") return next;
        await this.#wakeup.wait(next.ms, signal);
      }
    } finally {
      finished.abort();
      await idleBarriers;
    }
  }

  /** Call it when the queue, a verdict or the copy of the registry has changed. */
  wake(): void {
    this.#successorKey = this.#deps.watchtower.candidates[0]?.record.successorKey ?? this.#successorKey;
    const deposal = this.#deposal;
    if (deposal?.accused.some((one) => this.#hasRecovered(one))) deposal.cancel.abort();
    this.#wakeup.notify();
  }

  async #checkQueue(signal: AbortSignal): Promise<CampaignResult | Wait> {
    const { watchtower, log, idleBarrierMs } = this.#deps;
    const position = watchtower.candidates.findIndex((one) => one.createRevision === this.#fence.createRevision);
    // Either the key is gone, or this list is older than the key. The next idle barrier shows which.
    if (position < 0) return { kind: "wait", ms: idleBarrierMs };

    try {
      const ahead = watchtower.candidates.slice(0, position);
      const deposable = watchtower.deposable();
      this.#observeLeader(ahead[0], deposable);

      const accused = ahead.filter((one) => deposable.has(one.key));
      const isOwnTurn = accused.length === ahead.length;
      if (isOwnTurn) return await this.#promote(accused, signal);
      return await this.#waitInLine(accused, signal);
    } catch (error) {
      if (signal.aborted) throw error;
      log.debug("an election transaction failed", { error: String(error) });
      return { kind: "wait", ms: RETRY_MS };
    }
  }

  /** The next in line deposes by promoting itself. Any other master waits for that first, and then only deletes the keys (2.10). */
  async #waitInLine(accused: readonly KnownCandidate[], signal: AbortSignal): Promise<Wait> {
    const { clock, idleBarrierMs } = this.#deps;
    if (accused.length === 0) {
      this.#accusedSince = undefined;
      return { kind: "wait", ms: idleBarrierMs };
    }
    this.#accusedSince ??= clock.now();
    const remainingMs = this.#accusedSince + TURN_MS - clock.now();
    if (remainingMs > 0) return { kind: "wait", ms: remainingMs };

    await this.#deleteKeys(accused, signal);
    return { kind: "wait", ms: TURN_MS };
  }

  /** One transaction deletes the accused keys and makes this master the leader, if its key exists and its copy is current (2.4). */
  async #promote(accused: readonly KnownCandidate[], signal: AbortSignal): Promise<CampaignResult | Wait> {
    const { store, follower, log, onCandidates } = this.#deps;
    const deferralMs = this.#remainingDeferralMs();
    if (deferralMs > 0 && this.#awaitsBetterConnected()) return { kind: "wait", ms: Math.min(deferralMs, CATCH_UP_POLL_MS) };

    const reasonToPass = this.#reasonToPass();
    if (reasonToPass !== undefined) {
      log.info(`${reasonToPass}: letting it lead`);
      await this.#giveUpKey(signal);
      return { kind: "passed" };
    }

    const head = { modRevision: follower.headModRevision };
    const keys = accused.map((one) => one.candidate);
    const result = await this.#depose(accused, signal, (inner) => store.promote(this.#fence, head, keys, inner));
    switch (result.kind) {
      case "leading":
        return this.#victory(result.revision);
      case "gone":
        return { kind: "lost" };
      case "queued":
        // The store has an earlier key that was not in this master's list.
        onCandidates(result.candidates);
        return { kind: "wait", ms: RETRY_MS };
      case "behind":
        // The accused are deposed anyway, because the next in line must not wait for this master to catch up (2.5).
        await this.#deleteKeys(accused, signal);
        return this.#catchUp(result.headModRevision, signal);
    }
  }

  /** The named successor goes first, or else a candidate with more than twice as many agents (2.15, 2.23). */
  #reasonToPass(): string | undefined {
    const { watchtower, report } = this.#deps;
    if (this.#successorKey === this.#fence.candidateKey) return undefined;
    const named = watchtower.candidates.find((one) => one.key === this.#successorKey && one.createRevision > this.#fence.createRevision);
    if (named !== undefined && watchtower.verdictOn(named) === "alive") return `the leader hands over to ${named.record.master}`;

    const hasTime = this.#failover.detection?.cause === "handover" || this.#remainingDeferralMs() > 0;
    const better = hasTime ? this.#betterConnected() : undefined;
    return better && `${better.record.master} reaches ${report.agentsOf(better)} agents, and this master ${report.reach().agents}`;
  }

  #betterConnected(): KnownCandidate | undefined {
    return this.#deps.report.outreachedBy(this.#headSamples.older, this.#failover.leader?.record.master);
  }

  /** This master keeps its key until the better candidate has read from the store that the failed leader's key is gone (2.23). */
  #awaitsBetterConnected(): boolean {
    const better = this.#betterConnected();
    return better !== undefined && this.#deps.report.listsCandidate(better, this.#failover.leader!.key);
  }

  /** Positive only shortly after a leader's failure. */
  #remainingDeferralMs(): number {
    const { detection } = this.#failover;
    if (detection === undefined || detection.cause === "handover") return 0;
    return detection.detectedAt + DEFERRAL_MS - this.#deps.clock.now();
  }

  /** Waits until this master's copy has the revision. If that is slow and another candidate has it, this master passes its turn (2.5). */
  async #catchUp(revision: number, signal: AbortSignal): Promise<CampaignResult | Wait> {
    const { follower, report, clock, log } = this.#deps;
    const turnEndsAt = clock.now() + TURN_MS;
    while (follower.revision < revision && !this.#isKeyLost) {
      signal.throwIfAborted();
      const isLoading = follower.revision === 0;
      const isSlow = isLoading || clock.now() >= turnEndsAt;
      if (isSlow && report.hasSuccessor(revision)) {
        log.info("another master has the registry already; letting it lead", { revision });
        await this.#giveUpKey(signal);
        // The caller enqueues again, and should do so with a current copy.
        await follower.reached(revision, signal);
        return { kind: "passed" };
      }
      follower.expect(revision, STALL_IN_TURN_MS);
      await this.#wakeup.wait(CATCH_UP_POLL_MS, signal);
    }
    return { kind: "wait", ms: 0 };
  }

  #giveUpKey(signal: AbortSignal): Promise<unknown> {
    const { candidateKey, createRevision } = this.#fence;
    return this.#deps.store.remove(candidateKey, createRevision, signal);
  }

  async #deleteKeys(accused: readonly KnownCandidate[], signal: AbortSignal): Promise<void> {
    const { store } = this.#deps;
    for (const one of accused) {
      await this.#depose([one], signal, (inner) => store.remove(one.key, one.createRevision, inner));
    }
  }

  /**
   * Sends a transaction that deposes the accused. `wake` cancels it if one of them recovers before the store responds, because the fault
   * that delays the store may also be the only reason for their silence (2.10).
   */
  async #depose<T>(accused: readonly KnownCandidate[], signal: AbortSignal, send: (signal: AbortSignal) => Promise<T>): Promise<T> {
    const cancel = new AbortController();
    using either = anySignal([signal, cancel.signal]);
    this.#deposal = { accused, cancel };
    try {
      return await send(either.signal);
    } finally {
      this.#deposal = undefined;
    }
  }

  #hasRecovered({ key }: KnownCandidate): boolean {
    const { watchtower } = this.#deps;
    const queued = watchtower.candidates.find((one) => one.key === key);
    if (queued === undefined) return false;
    return watchtower.verdictOn(queued) === "alive" && !watchtower.handingOver().has(key);
  }

  /** Runs beside the election. Each barrier proves that the store responds, and that this master's key still exists (2.6). */
  async #sendIdleBarriers(signal: AbortSignal): Promise<void> {
    const { store, follower, watchtower, lease, report, clock, idleBarrierMs, onCandidates } = this.#deps;
    while (!signal.aborted) {
      try {
        const sentAt = clock.now();
        const result = await store.barrier(this.#fence, signal);
        if (result.kind === "deposed") {
          this.#isKeyLost = true;
          this.wake();
          return;
        }
        lease.proved(sentAt);
        report.revisionTimes.note(result.revision, sentAt, clock.now());
        watchtower.barrierPassed();
        this.#sampleHead();
        // The store responds, so the leader's writes should have reached this master's copy by now (3.15).
        follower.expect(report.leaderWrote, STALL_IN_QUEUE_MS);
        onCandidates(result.candidates, result.revision);

        const pauseMs = watchtower.leaderStuck() ? STUCK_PROOF_MS : untilTick(clock, idleBarrierMs);
        await delay(pauseMs, signal, clock);
        while (this.#isAtRest() && lease.restFor(idleBarrierMs)) {
          this.#sampleHead();
          await delay(untilTick(clock, idleBarrierMs), signal, clock);
        }
      } catch {
        if (!signal.aborted) await delay(RETRY_MS, signal, clock).catch(() => {});
      }
    }
  }

  /** This master waits behind a leader, nobody is suspected, and its copy has all that the leader has written. */
  #isAtRest(): boolean {
    const { watchtower, follower, report } = this.#deps;
    const position = watchtower.candidates.findIndex((one) => one.createRevision === this.#fence.createRevision);
    return position > 0 && watchtower.isCalm && follower.revision >= report.leaderWrote;
  }

  /**
   * Two barriers can be very close: they are aligned to the wall clock, and a response may come just before the next tick.
   * The samples must be further apart, because the heartbeats that are compared with the older one lag behind the head.
   */
  #sampleHead(): void {
    const { clock, follower, idleBarrierMs } = this.#deps;
    const { newer, takenAt } = this.#headSamples;
    if (clock.now() - takenAt < idleBarrierMs / 2) return;
    this.#headSamples = { older: newer, newer: follower.headModRevision, takenAt: clock.now() };
  }

  /** Tracks how the leader ends, for the record of the failover. The election itself uses only who led, and whether it hands over. */
  #observeLeader(first: KnownCandidate | undefined, deposable: ReadonlySet<string>): void {
    const before = this.#failover.detection;
    this.#failover.observe(describeQueue(this.#deps, first, deposable));
    const { leader, detection } = this.#failover;
    if (leader === undefined || detection === before) return;
    if (deposable.has(leader.key)) this.#deps.log.debug(`may depose ${leader.record.master}`, { cause: detection?.cause });
  }

  #victory(revision: number): Victory {
    const election = describeElection(this.#deps);
    const detection = this.#failover.conclude(election);
    const gapStart = findGapStart(describeGap(this.#deps, election.electedAt, detection.crashedAt));
    return { kind: "leading", revision, previous: this.#failover.leader, electedAt: election.electedAt, gapStart, ...detection };
  }
}
