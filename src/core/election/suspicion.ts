/**
 * Which candidates may this master depose (2.9 to 2.12)? This class has the queue of candidates, and passes each through three stages:
 *
 *   heartbeats.ts           verdict.ts                       vote.ts
 *   what has arrived   ->   alive, silent, dead or stuck  -> do enough of the other masters agree?
 *
 * A candidate that hands over consents, and needs no vote. A wrong result costs only a change of leader, because every write is fenced (3.2).
 */
import { type HeardHeartbeat, Heartbeats, type Suspect } from "./heartbeats.ts";
import type { PaceFacts } from "./pace.ts";
import { type ClusterSize, pauseAllowanceMs } from "./pause-allowance.ts";
import { SlowLeaders } from "./slow-leaders.ts";
import { isAccusation, type OwnFacts, timeoutMs, type VerdictKind, verdictOn } from "./verdict.ts";
import { countVotes, type OtherCandidate, type Vote, votesOf } from "./vote.ts";

export type { HeardHeartbeat, Suspect, VerdictKind };

export interface SuspicionSettings {
  /** The minimum silence before a candidate counts as silent (2.9). */
  readonly silenceMs: number;
  /** The time that a voter has to repeat that a dead candidate is alive (2.10). */
  readonly contradictionMs: number;
  /** How long a leader's transaction must be unanswered before the leader can count as stuck (2.11). */
  readonly stuckMs: number;
  /** How far apart two barriers of this master must be to prove that the store works (2.11). */
  readonly stuckProofMs: number;
}

export const defaultSuspicionSettings: SuspicionSettings = Object.freeze({
  silenceMs: 400,
  contradictionMs: 50,
  stuckMs: 500,
  stuckProofMs: 300,
});

const MAX_BARRIERS = 8;

export class Suspicion implements OwnFacts {
  readonly barriersAt: number[] = [];
  readonly stuckProofMs: number;
  /** This master's name. */
  readonly #self: string;
  readonly #settings: SuspicionSettings;
  readonly #heartbeats = new Heartbeats();
  readonly #slowLeaders: SlowLeaders;
  #candidates: readonly Suspect[] = [];
  /** The candidates other than this master. */
  #others: readonly Suspect[] = [];
  /** This master's latest key. */
  #ownKey: string | undefined;
  #calledStuckAt = -Infinity;
  #pauseAllowanceMs = 0;

  constructor(self: string, settings: SuspicionSettings, leaseMs: number) {
    this.#self = self;
    this.#slowLeaders = new SlowLeaders(leaseMs);
    this.#settings = settings;
    this.stuckProofMs = settings.stuckProofMs;
  }

  /** Sets the queue, oldest key first. Only candidates are sent heartbeats, so silence counts from when this master has a new key. */
  candidatesAre(now: number, candidates: readonly Suspect[]): void {
    this.#candidates = candidates;
    this.#others = candidates.filter(({ master }) => master !== this.#self);
    const own = candidates.findLast(({ master }) => master === this.#self);
    if (own === undefined || own.key === this.#ownKey) return;
    this.#ownKey = own.key;
    this.restartSilence(now);
  }

  /** In a large cluster, it takes longer until a master counts as silent or stuck (2.9, 2.11). */
  setClusterSize(size: ClusterSize): void {
    this.#pauseAllowanceMs = pauseAllowanceMs(size);
  }

  heard(now: number, beat: HeardHeartbeat): void {
    const peer = this.#heartbeats.record(now, beat, this.#stuckAfterMs(now, beat), this.#candidates);
    if (peer === undefined) return;
    if (this.#ownKey !== undefined && peer.verdicts.get(this.#ownKey) === "stuck") this.#calledStuckAt = now;
    this.#noteStuck(now, peer.verdicts);
  }

  #stuckAfterMs(now: number, beat: HeardHeartbeat): number {
    // A leader that pauses does not read the response to its transaction either.
    const baseMs = Math.max(this.#settings.stuckMs, this.#pauseAllowanceMs, beat.distanceAllowanceMs ?? 0);
    if (beat.stuckMs >= baseMs) this.#slowLeaders.noteSlow(now);
    return this.#slowLeaders.limitMs(beat.candidateKey, baseMs);
  }

  #noteStuck(now: number, verdicts: ReadonlyMap<string, VerdictKind>): void {
    for (const [key, verdict] of verdicts) if (verdict === "stuck") this.#slowLeaders.noteStuck(now, key);
  }

  /** The link to that process has closed, and its port has refused a new connection. */
  provedDead(now: number, master: string, incarnation: string): void {
    this.#heartbeats.recordRefusal(now, master, incarnation);
  }

  /** This master has paused, or was sent no heartbeats. That time does not count as the silence of others (2.9). */
  restartSilence(now: number): void {
    this.#heartbeats.restartSilence(now);
  }

  /** Call it in each interval in which this master is not alert (2.24). */
  acceptRest(now: number): void {
    this.#heartbeats.acceptRest(now);
  }

  /** The store has answered this master (2.11). */
  barrierPassed(now: number): void {
    this.barriersAt.push(now);
    if (this.barriersAt.length > MAX_BARRIERS) this.barriersAt.shift();
  }

  /** The keys that this master may depose now. */
  deposable(now: number): ReadonlySet<string> {
    const keys = new Set(this.handingOver());
    for (const suspect of this.#others) if (this.#mayDepose(now, suspect)) keys.add(suspect.key);
    return keys;
  }

  #mayDepose(now: number, suspect: Suspect): boolean {
    const verdict = this.verdict(now, suspect);
    if (!isAccusation(verdict)) return false;
    const deadSince = verdict === "dead" ? (this.#heartbeats.holderOf(suspect)?.refusedAt ?? now) : undefined;
    const { contradictionMs } = this.#settings;
    return countVotes({ deadSince, votes: this.#votesOn(now, suspect), contradictionMs }, now) !== "noMajority";
  }

  #votesOn(now: number, { key }: Suspect): Vote[] {
    const describe = (other: Suspect): OtherCandidate => {
      const peer = this.#heartbeats.holderOf(other);
      const restedMs = peer && Math.max(0, peer.restedUntil - peer.heartbeatAt);
      return { isDead: this.verdict(now, other) === "dead", heartbeatAt: peer?.heartbeatAt, restedMs, verdict: peer?.verdicts.get(key) };
    };
    const others = this.#others.filter((other) => other.key !== key);
    return votesOf(others.map(describe), this.silenceMs, now);
  }

  verdict(now: number, suspect: Suspect): VerdictKind {
    return verdictOn(this.#heartbeats.heardFrom(suspect), suspect.deposals, this, now);
  }

  /** This master's verdicts on all other candidates, for its heartbeat. A leader that it calls stuck raises the limit for the next (2.11). */
  verdicts(now: number): ReadonlyMap<string, VerdictKind> {
    const verdicts = new Map<string, VerdictKind>();
    for (const suspect of this.#others) verdicts.set(suspect.key, this.verdict(now, suspect));
    this.#noteStuck(now, verdicts);
    return verdicts;
  }

  /** Another voter's accusation of the candidate, if there is one. */
  accusation(now: number, suspect: Suspect): VerdictKind | undefined {
    return this.#votesOn(now, suspect).find(({ verdict }) => isAccusation(verdict))?.verdict;
  }

  /** Whether every other candidate is alive, and none of them hands over or accuses a candidate. */
  isCalm(now: number): boolean {
    for (const suspect of this.#others) {
      const peer = this.#heartbeats.holderOf(suspect);
      if (peer === undefined || peer.isHandingOver || this.verdict(now, suspect) !== "alive") return false;
      for (const verdict of peer.verdicts.values()) if (isAccusation(verdict)) return false;
    }
    return true;
  }

  /** Describes the other candidates, for this master's pace (2.24). */
  paceOfOthers(now: number): Pick<PaceFacts, "leaderSilenceMs" | "isAnyPeerAlert"> {
    const peers = this.#others.map((suspect) => this.#heartbeats.holderOf(suspect));
    const leader = peers.find((peer) => peer?.isLeading === true);
    return { leaderSilenceMs: now - (leader?.heartbeatAt ?? -Infinity), isAnyPeerAlert: peers.some((peer) => (peer?.pace ?? "alert") === "alert") };
  }

  /** The next time at which a verdict or a vote can change without a new heartbeat. */
  nextDeadline(now: number): number | undefined {
    let next = Infinity;
    for (const suspect of this.#candidates) {
      const peer = this.#heartbeats.holderOf(suspect);
      if (peer === undefined) continue;
      const deadSince = suspect.deposals === 0 ? peer.refusedAt : undefined;
      const due = deadSince === undefined ? peer.silentSince + timeoutMs(peer, suspect.deposals, this) : deadSince + this.#settings.contradictionMs;
      if (due > now) next = Math.min(next, due);
    }
    return next === Infinity ? undefined : next;
  }

  /** The keys whose holders consent to their deposal. */
  handingOver(): ReadonlySet<string> {
    return new Set(this.#candidates.filter((suspect) => this.consents(suspect)).map(({ key }) => key));
  }

  consents(suspect: Suspect): boolean {
    return this.#heartbeats.holderOf(suspect)?.isHandingOver === true;
  }

  /** Whether the holder of this key announced a handover, even if it has queued with another key since. */
  hasHandedOver({ master, key }: Suspect): boolean {
    return this.#heartbeats.named(master)?.handedOverKey === key;
  }

  /** Whether a leader reports an overdue transaction. This master then sends more barriers, to prove that the store works (2.11). */
  leaderStuck(): boolean {
    return this.#others.some((suspect) => this.#heartbeats.holderOf(suspect)?.stuckSince !== undefined);
  }

  /** For how long that master has been silent. Undefined if it has never been heard. */
  lastHeard(now: number, master: string): number | undefined {
    const peer = this.#heartbeats.named(master);
    return peer && now - peer.silentSince;
  }

  /** The shortest silence that counts. */
  get silenceMs(): number {
    return Math.max(this.#settings.silenceMs, this.#pauseAllowanceMs);
  }

  /** When another master last called this one stuck (2.11). */
  get calledStuckAt(): number {
    return this.#calledStuckAt;
  }
}
