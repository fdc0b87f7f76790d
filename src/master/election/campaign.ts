/**
 * One candidacy: queued behind the leader until it is this master's turn, or until its key is lost (2.2-2.6, 2.10).
 */
import { type Clock, untilTick } from "../../util/async/clock.ts";
import { anySignal, delay } from "../../util/async/abort.ts";
import { Wakeup } from "../../util/async/wakeup.ts";
import { whySetBack } from "../../core/master/state/lineage.ts";
import type { Logger } from "../../telemetry/logs/logger.ts";
import type { Candidate, Fence, Store } from "../../core/interfaces/registry.ts";
import type { Follower } from "../standby/follower.ts";
import type { LeaseKeeper } from "./lease-keeper.ts";
import type { MasterReport } from "../reporting/master-report.ts";
import type { KnownCandidate, Watchtower } from "./watchtower.ts";

export interface CampaignOptions {
  readonly store: Store;
  readonly follower: Follower;
  readonly watchtower: Watchtower;
  readonly lease: LeaseKeeper;
  readonly clock: Clock;
  readonly log: Logger;
  readonly canaryMs: number;
  readonly report: MasterReport;
  /** The candidate set as a transaction just saw it. */
  readonly onCandidates: (candidates: readonly Candidate[], revision?: number) => void;
}

export type FailoverCause = "bootstrap" | "crash" | "silence" | "stuck" | "handover" | "expiry";

/** What was seen of a leader's end. */
type Trouble = Pick<Victory, "cause" | "firstSignAt" | "detectedAt">;

/** How a leadership was won, with times on the monotonic clock. `bootstrap`: there never was a leader before (5.6). */
export interface Victory {
  readonly kind: "leading";
  readonly revision: number;
  readonly cause: FailoverCause;
  readonly previous: KnownCandidate | undefined;
  readonly firstSignAt: number;
  readonly detectedAt: number;
  readonly electedAt: number;
}

export type CampaignResult =
  | Victory
  | { readonly kind: "lost" }
  | { readonly kind: "setBack" }
  /** It was this master's turn, but another one could lead sooner, or has the agents: the key was given up. What the fold lacked is there. */
  | { readonly kind: "passed" };

/** Not next in line: leave it to the one who is for this long (2.10). */
const OTHERS_TURN_MS = 100;
/** A fold that is behind may stand still for this long when it is this master's turn (2.5), and for this long before. */
const STILL_MS = 200;
const STILL_QUEUED_MS = 2_000;
/** How often a fold that is behind is looked at. */
const LOOK_MS = 20;
/** Pause after an election transaction failed. */
const RETRY_MS = 50;
/** Two barriers this far apart prove the store while the leader is stuck (2.11). */
const STUCK_PROOF_MS = 300;

export class Campaign {
  readonly #options: CampaignOptions;
  readonly #fence: Fence;
  readonly #news: Wakeup;
  #lost = false;
  /** The first in the queue at the last check. */
  #first: KnownCandidate | undefined;
  /** The candidate whose end the next failover record describes. */
  #leader: KnownCandidate | undefined;
  #trouble: Trouble | undefined;
  /** What seemed to be wrong with the leader when its key was last seen, though it could not be deposed yet. */
  #sign: Omit<Trouble, "detectedAt"> | undefined;
  #accusedAt: number | undefined;
  /** Whom a transaction under way deposes, and what gives it up. */
  #deposing: { readonly accused: readonly KnownCandidate[]; readonly over: AbortController } | undefined;
  /** The last two samples of the head. A master that has folded up to the older one follows closely. */
  #heads: readonly [number, number];
  #headsSampledAt: number;
  readonly #queuedAt: number;

  constructor(options: CampaignOptions, fence: Fence) {
    this.#options = options;
    this.#queuedAt = options.clock.now();
    this.#news = new Wakeup(options.clock);
    this.#fence = fence;
    this.#heads = [options.follower.headModRevision, options.follower.headModRevision];
    this.#headsSampledAt = this.#queuedAt;
  }

  /** Something changed: candidates, verdicts or the fold. */
  poke(): void {
    if (this.#deposing?.accused.some((one) => this.#isHeardAgain(one))) this.#deposing.over.abort();
    this.#news.notify();
  }

  #isHeardAgain({ key }: KnownCandidate): boolean {
    const { watchtower } = this.#options;
    const queued = watchtower.candidates.find((one) => one.key === key);
    return queued !== undefined && watchtower.verdictOn(queued) === "alive" && !watchtower.handingOver().has(key);
  }

  /**
   * Sends what deposes them for as long as they are not heard again. The store may answer only much later: what kept it away
   * may have been all there was to their silence.
   */
  async #depose<T>(accused: readonly KnownCandidate[], signal: AbortSignal, send: (signal: AbortSignal) => Promise<T>): Promise<T> {
    const over = new AbortController();
    using both = anySignal([signal, over.signal]);
    this.#deposing = { accused, over };
    try {
      return await send(both.signal);
    } finally {
      this.#deposing = undefined;
    }
  }

  async #remove(accused: readonly KnownCandidate[], signal: AbortSignal): Promise<void> {
    const { store } = this.#options;
    for (const one of accused) await this.#depose([one], signal, (inner) => store.remove(one.key, one.createRevision, inner));
  }

  /** Resolves when this master leads, its key is gone, or nobody is to lead (9.6). Rejects with the signal's reason when aborted. */
  async run(signal: AbortSignal): Promise<CampaignResult> {
    const ending = new AbortController();
    using both = anySignal([signal, ending.signal]);
    const canary = this.#canary(both.signal);
    try {
      for (;;) {
        signal.throwIfAborted();
        if (this.#lost) return { kind: "lost" };
        if (whySetBack(this.#options.follower.tables) !== "") return { kind: "setBack" };
        const wait = await this.#look(signal).catch((error: unknown) => {
          if (signal.aborted) throw error;
          this.#options.log.debug("an election transaction failed", { error: String(error) });
          return RETRY_MS;
        });
        if (typeof wait === "object") return wait;
        await this.#news.wait(wait, signal);
      }
    } finally {
      ending.abort();
      await canary;
    }
  }

  /** One look at the queue. Returns how long to wait for a change, or the outcome. */
  async #look(signal: AbortSignal): Promise<number | CampaignResult> {
    const { watchtower, store, follower, clock } = this.#options;
    const candidates = watchtower.candidates;
    const own = candidates.findIndex((one) => one.createRevision === this.#fence.createRevision);
    // Not listed: gone, or this view is older than the key. The canary tells.
    if (own < 0) return this.#options.canaryMs;
    const ahead = candidates.slice(0, own);
    const deposable = watchtower.deposable();
    this.#noticeTrouble(ahead, deposable);
    const accused = ahead.filter((one) => deposable.has(one.key));
    if (accused.length < ahead.length) {
      if (accused.length === 0) {
        this.#accusedAt = undefined;
        return this.#options.canaryMs;
      }
      this.#accusedAt ??= clock.now();
      const left = this.#accusedAt + OTHERS_TURN_MS - clock.now();
      if (left > 0) return left;
      await this.#remove(accused, signal);
      return OTHERS_TURN_MS;
    }
    if (this.#trouble?.cause === "handover" && (await this.#letReachedLead(signal))) return { kind: "passed" };
    const result = await this.#depose(ahead, signal, (inner) =>
      store.promote(
        this.#fence,
        { modRevision: follower.headModRevision },
        ahead.map((one) => one.candidate),
        inner,
      ),
    );
    switch (result.kind) {
      case "leading":
        return this.#victory(result.revision);
      case "gone":
        return { kind: "lost" };
      case "queued":
        this.#options.onCandidates(result.candidates);
        return RETRY_MS;
      case "behind":
        // The accused go in a transaction of their own: whoever leads next must not wait for this fold (2.5).
        await this.#remove(ahead, signal);
        return this.#catchUp(result.headModRevision, signal);
    }
  }

  /** Nothing presses in a handover: one that agents hardly reach leaves it to one that they do (2.15). */
  async #letReachedLead(signal: AbortSignal): Promise<boolean> {
    const { report, store, log } = this.#options;
    const other = report.outreachedBy(this.#heads[0], this.#leader?.record.master);
    if (other === undefined) return false;
    const [agents, theirs] = [report.reach().agents, report.agentsOf(other)];
    log.info(`${other.record.master} reaches ${theirs} agents, and this master ${agents}: letting it lead`);
    await store.remove(this.#fence.candidateKey, this.#fence.createRevision, signal);
    return true;
  }

  /** Waits for as long as the fold gets on; a place that another one could take at once is not kept (2.5). */
  async #catchUp(revision: number, signal: AbortSignal): Promise<number | CampaignResult> {
    const { follower, clock, store, log } = this.#options;
    const patientUntil = clock.now() + OTHERS_TURN_MS;
    while (follower.revision < revision && !this.#lost) {
      signal.throwIfAborted();
      // Folding what is missing may take a moment; loading takes longer than any successor.
      const isLong = follower.revision === 0 || clock.now() >= patientUntil;
      if (isLong && this.#options.report.hasSuccessor(revision)) {
        log.info("another master has the registry already; letting it lead", { revision });
        await store.remove(this.#fence.candidateKey, this.#fence.createRevision, signal);
        await follower.reached(revision, signal);
        return { kind: "passed" };
      }
      follower.expect(revision, STILL_MS);
      await this.#news.wait(LOOK_MS, signal);
    }
    return 0;
  }

  /** Remembers when and how the leader's end was first seen, for the record of this failover (D15). */
  #noticeTrouble(ahead: readonly KnownCandidate[], deposable: ReadonlySet<string>): void {
    const { watchtower, clock } = this.#options;
    this.#trackLeader(ahead[0]);
    const leader = this.#leader;
    if (leader === undefined) return;
    const now = clock.now();
    if (leader.key !== ahead[0]?.key) {
      // A leader that still sends heartbeats may have lost its lease, so only its own announcement makes this a handover.
      const sign = watchtower.hasHandedOver(leader) ? { cause: "handover" as const, firstSignAt: now } : this.#sign;
      this.#trouble ??= { ...(sign ?? { cause: "expiry", firstSignAt: this.#firstSign(leader) }), detectedAt: now };
    } else if (deposable.has(leader.key)) {
      const cause = watchtower.handingOver().has(leader.key) ? "handover" : causes[watchtower.verdictOn(leader)];
      if (this.#trouble === undefined) this.#options.log.debug(`may depose ${leader.record.master}`, { cause });
      this.#trouble ??= { cause: cause ?? "silence", firstSignAt: cause === "handover" ? now : this.#firstSign(leader), detectedAt: now };
    } else {
      this.#trouble = undefined;
      const suspected = watchtower.suspected(leader);
      this.#sign = suspected && { cause: causes[suspected]!, firstSignAt: this.#firstSign(leader) };
    }
  }

  /**
   * The first in the queue counts as the leader once it has led or failed. If m1 crashes and m2 passes its turn to m3,
   * m3 records the crash of m1, and not the removal of m2's key.
   */
  #trackLeader(first: KnownCandidate | undefined): void {
    const { watchtower, report } = this.#options;
    // The previous first may have led and lost its key since the last check.
    for (const candidate of [this.#first, first]) {
      if (candidate === undefined || candidate.key === this.#leader?.key) continue;
      const hasFailed = causes[watchtower.verdictOn(candidate)] !== undefined;
      if (this.#leader !== undefined && !hasFailed && !report.isLastLeader(candidate)) continue;
      this.#leader = candidate;
      this.#trouble = undefined;
      this.#sign = undefined;
    }
    this.#first = first;
    if (this.#leader !== undefined && this.#leader.key !== first?.key && this.#isHealthyStandby(this.#leader)) this.#leader = first;
  }

  /** A campaign that begins between two leaders takes a standby for the leader. If that one leaves the queue, no lease has expired. */
  #isHealthyStandby(candidate: KnownCandidate): boolean {
    const { watchtower, report } = this.#options;
    if (this.#trouble !== undefined || this.#sign !== undefined) return false;
    return watchtower.verdictOn(candidate) === "alive" && !report.isLastLeader(candidate) && !watchtower.hasHandedOver(candidate);
  }

  #victory(revision: number): Victory {
    const electedAt = this.#options.clock.now();
    const trouble = this.#trouble ?? this.#unseen() ?? { cause: "bootstrap", firstSignAt: electedAt, detectedAt: electedAt };
    return { kind: "leading", revision, previous: this.#leader, electedAt, ...trouble };
  }

  /** The end of a leader that was gone when this candidacy began; undefined if there never was one. */
  #unseen(): Trouble | undefined {
    const { follower, report } = this.#options;
    const { head, leaders } = follower.tables;
    if (head?.epoch === undefined && leaders.size === 0) return undefined;
    // A master that steps down without a standby succeeds itself.
    const { ownHandover } = report;
    if (ownHandover !== undefined && ownHandover.revision === head?.epoch?.revision) {
      return { cause: "handover", firstSignAt: ownHandover.at, detectedAt: this.#queuedAt };
    }
    return { cause: "expiry", firstSignAt: this.#lastSign(), detectedAt: this.#queuedAt };
  }

  /** Of a candidate's trouble. Who has never heard it came later than that. */
  #firstSign(candidate: KnownCandidate): number {
    const { watchtower } = this.#options;
    return watchtower.lastHeardMs(candidate.record.master) === undefined ? this.#lastSign() : watchtower.firstSign(candidate);
  }

  /** When a leader was last known to be there: by this process, or by its last batch. */
  #lastSign(): number {
    const { clock, follower, report } = this.#options;
    const { wallMs } = follower.tables.head ?? {};
    const batchAt = wallMs === undefined ? -Infinity : clock.now() - (clock.wall() - wallMs);
    const last = Math.max(report.ledAt, batchAt);
    return last === -Infinity ? this.#queuedAt : Math.min(last, this.#queuedAt);
  }

  /**
   * Two barriers can be moments apart: they are aligned to the wall clock, and an answer may come just before the next tick.
   * The samples must be further apart, because the heartbeats that are compared with the older one lag behind the head.
   */
  #sampleHead(): void {
    const { clock, follower, canaryMs } = this.#options;
    if (clock.now() - this.#headsSampledAt < canaryMs / 2) return;
    this.#headsSampledAt = clock.now();
    this.#heads = [this.#heads[1], follower.headModRevision];
  }

  /** Proves, while queued, that the store answers and the key is there (2.6). */
  async #canary(signal: AbortSignal): Promise<void> {
    const { store, follower, watchtower, lease, clock, canaryMs } = this.#options;
    while (!signal.aborted) {
      try {
        const sentAt = clock.now();
        const result = await store.barrier(this.#fence, signal);
        if (result.kind === "deposed") {
          this.#lost = true;
          this.poke();
          return;
        }
        lease.proved(sentAt);
        watchtower.barrierPassed();
        this.#sampleHead();
        // The store answers, so what the leader wrote should have come by now (3.15).
        follower.expect(this.#options.report.leaderWrote, STILL_QUEUED_MS);
        this.#options.onCandidates(result.candidates, result.revision);
        await delay(watchtower.leaderStuck() ? STUCK_PROOF_MS : untilTick(clock, canaryMs), signal, clock);
      } catch {
        if (!signal.aborted) await delay(RETRY_MS, signal, clock).catch(() => {});
      }
    }
  }
}

const causes: Partial<Record<string, FailoverCause>> = { dead: "crash", silent: "silence", stuck: "stuck" };
