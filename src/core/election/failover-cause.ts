/**
 * Works out why the previous leader ended, for the record of a failover (5.6, D15). A queued master feeds it observations of the
 * queue, and asks for the conclusion when it is elected. It is pure. All times are milliseconds on the caller's monotonic clock.
 *
 * Example: the queue is m1, m2, m3. The leader m1 crashes, and m2 passes its turn because its copy of the registry is behind. m3 observes:
 *
 *   time   first in line   evidence                           result
 *   1000   m1              m1 is alive                        m1 is the leader
 *   2000   m1              the link to m1 has closed          a crash at 2000 is suspected
 *   2005   m1              m1 is dead, and may be deposed     the crash is detected at 2005
 *   2010   m2              m2 is alive, and has never led     no change: m1 is still the leader to report
 *   2110   m3 itself       m2 has given up its key            no change
 *
 * So m3 records the crash of m1, and not the removal of m2's key.
 */
import type { VerdictKind } from "./suspicion.ts";

/** `expiry` is a key that disappeared with no other explanation. `bootstrap` is the first leadership of a registry. */
export type FailoverCause = "bootstrap" | "crash" | "silence" | "stuck" | "handover" | "expiry";

export interface Detection {
  readonly cause: FailoverCause;
  /** The last contact with a leader that crashed. */
  readonly crashedAt?: number | undefined;
  /** When this master found that the leader could be deposed, or that its key was gone. */
  readonly detectedAt: number;
}

/** This master's knowledge of another candidate, whose key may be gone by now. */
export interface Evidence {
  /** This master's own verdict (2.9). */
  readonly verdict: VerdictKind;
  /** The verdict that a closed link or another master suggests. It may not be enough to depose the candidate. */
  readonly suspectedVerdict: VerdictKind | undefined;
  readonly isDeposable: boolean;
  /** It sent the last heartbeat of a leader, or wrote the last batch. */
  readonly isLastLeader: boolean;
  /** It is queued, and its latest heartbeat announces a handover. */
  readonly isHandingOver: boolean;
  /** It has announced a handover of this key at some time. */
  readonly hasHandedOver: boolean;
  /** When its link closed, or else when its last heartbeat arrived. Undefined if none ever did. */
  readonly lastContactAt: number | undefined;
}

export interface Observation<Candidate> {
  readonly now: number;
  /** The first in line. Undefined if that is this master. */
  readonly first: Candidate | undefined;
  readonly evidenceOn: (candidate: Candidate) => Evidence;
}

/** The facts that explain an election if this master did not observe the previous leader's end. */
export interface Election {
  readonly electedAt: number;
  readonly isFirstLeadership: boolean;
  /** The previous leadership was this master's own, and ended in a handover. */
  readonly followsOwnHandover: boolean;
}

const CAUSE_OF_VERDICT: Readonly<Record<VerdictKind, FailoverCause | undefined>> = {
  dead: "crash",
  silent: "silence",
  stuck: "stuck",
  alive: undefined,
  neverHeard: undefined,
};

export class FailoverCauseTracker<Candidate extends { readonly key: string }> {
  readonly #queuedAt: number;
  /** The first in line at the previous observation. */
  #previousFirst: Candidate | undefined;
  #leader: Candidate | undefined;
  /** Explains the leader's end if another master deletes its key before this one has enough evidence. */
  #suspected: Omit<Detection, "detectedAt"> | undefined;
  #detection: Detection | undefined;

  constructor(queuedAt: number) {
    this.#queuedAt = queuedAt;
  }

  /** The candidate whose end the record will describe. */
  get leader(): Candidate | undefined {
    return this.#leader;
  }

  /** Undefined until the leader's end is detected, and again if the leader recovers. */
  get detection(): Detection | undefined {
    return this.#detection;
  }

  observe(observation: Observation<Candidate>): void {
    this.#identifyLeader(observation);
    if (this.#leader !== undefined) this.#detectEnd(this.#leader, observation);
  }

  conclude({ electedAt, isFirstLeadership, followsOwnHandover }: Election): Detection {
    if (this.#detection !== undefined) return this.#detection;
    if (isFirstLeadership) return { cause: "bootstrap", detectedAt: electedAt };

    // The previous leader was already gone when this master enqueued. A master that steps down without a standby succeeds itself.
    return { cause: followsOwnHandover ? "handover" : "expiry", detectedAt: this.#queuedAt };
  }

  /** The first in line is assumed to lead at the start. A later one replaces it only if it has led or failed, since it may pass its turn. */
  #identifyLeader({ first, evidenceOn }: Observation<Candidate>): void {
    // The previous first may have led and lost its key between two observations.
    for (const candidate of [this.#previousFirst, first]) {
      if (candidate === undefined || candidate.key === this.#leader?.key) continue;
      if (this.#leader === undefined || hasLedOrFailed(evidenceOn(candidate))) this.#startOverWith(candidate);
    }
    this.#previousFirst = first;

    // If this master enqueued between two leaders, the assumed leader is a standby. So is the owner of an old key after a power cut.
    if (this.#leader === undefined || this.#leader.key === first?.key) return;
    const wasSuspected = this.#suspected !== undefined || this.#detection !== undefined;
    if (!wasSuspected && wasOnlyStandby(evidenceOn(this.#leader))) this.#startOverWith(first);
  }

  #startOverWith(leader: Candidate | undefined): void {
    this.#leader = leader;
    this.#suspected = undefined;
    this.#detection = undefined;
  }

  #detectEnd(leader: Candidate, { now, first, evidenceOn }: Observation<Candidate>): void {
    const evidence = evidenceOn(leader);
    const hasKey = leader.key === first?.key;

    if (hasKey && !evidence.isDeposable) {
      // It still leads, or has recovered.
      const cause = CAUSE_OF_VERDICT[evidence.suspectedVerdict ?? "alive"];
      this.#suspected = cause === undefined ? undefined : describeEnd(cause, evidence);
      this.#detection = undefined;
      return;
    }
    if (this.#detection !== undefined) return;

    // A leader that still sends heartbeats may have lost its lease, so only its own announcement makes this a handover.
    const isHandover = hasKey ? evidence.isHandingOver : evidence.hasHandedOver;
    if (isHandover) {
      this.#detection = { cause: "handover", detectedAt: now };
    } else if (hasKey) {
      const cause = CAUSE_OF_VERDICT[evidence.verdict] ?? "silence";
      this.#detection = { ...describeEnd(cause, evidence), detectedAt: now };
    } else if (this.#suspected !== undefined) {
      this.#detection = { ...this.#suspected, detectedAt: now };
    } else {
      this.#detection = { cause: "expiry", detectedAt: now };
    }
  }
}

function describeEnd(cause: FailoverCause, { lastContactAt }: Evidence): Omit<Detection, "detectedAt"> {
  return cause === "crash" ? { cause, crashedAt: lastContactAt } : { cause };
}

function hasLedOrFailed({ isLastLeader, verdict }: Evidence): boolean {
  return isLastLeader || CAUSE_OF_VERDICT[verdict] !== undefined;
}

function wasOnlyStandby(evidence: Evidence): boolean {
  return !hasLedOrFailed(evidence) && !evidence.hasHandedOver;
}
