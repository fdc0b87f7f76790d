/**
 * Watches the other masters: sends heartbeats from the main loop, hears theirs, probes those whose link closed, and
 * says whom this master may depose. The judgement is `core/election/suspicion`; here are only its clock and its wires.
 */
import { isDeepStrictEqual } from "node:util";
import { type Clock, untilTick } from "../../util/async/clock.ts";
import { Timer } from "../../util/async/timer.ts";
import { waitOverDistance } from "../../core/model/network/distance.ts";
import { type HeardHeartbeat, type Suspect, Suspicion, type SuspicionSettings, type VerdictKind } from "../../core/election/suspicion.ts";
import type { Candidate } from "../../core/interfaces/registry.ts";
import type { PeerLinks } from "../../core/interfaces/peers.ts";
import { mayOmit, type Pace, paceOf } from "../../core/election/pace.ts";
import type { ClusterSize } from "../../core/election/pause-allowance.ts";
import type { Logger } from "../../telemetry/logs/logger.ts";
import { Pace as WirePace, type PeerHeartbeat, Verdict_Kind } from "../../wire/gen/mesarch/v1/peers.ts";
import type { CandidateRecord } from "../../wire/gen/mesarch/v1/registry.ts";
import { decodeCandidate } from "../registry-codec.ts";
import { DeathProbes } from "./death-probes.ts";
import { releaseError } from "../../core/model/releases.ts";

export interface KnownCandidate {
  readonly key: string;
  readonly createRevision: number;
  readonly record: CandidateRecord;
  readonly candidate: Candidate;
}

/** The part of a heartbeat that the master's present state decides. */
export type OwnState = Omit<PeerHeartbeat, "verdicts" | "challenge" | "proof" | "pace">;

export interface WatchtowerOptions {
  readonly self: { readonly master: string; readonly incarnation: string; readonly address: string };
  readonly links: PeerLinks;
  readonly clock: Clock;
  readonly heartbeatMs: number;
  readonly suspicion: SuspicionSettings;
  /** Bounds the waits that grow with the leader's distance (3.23), or with its predecessors' slowness (2.11). */
  readonly leaseMs: number;
  readonly clusterSize: () => ClusterSize;
  readonly log: Logger;
  readonly ownState: () => OwnState;
  /** A verdict may have changed: look at `deposable()`. */
  readonly onChange: () => void;
  /** A candidate key holds what no master wrote: it blocks the queue until its lease ends or somebody deletes it. */
  readonly onUnreadable: (key: string) => void;
  /** A queued master was heard: it may say that it leads, or leads no longer. `record`: its row. */
  readonly onPeer: (beat: PeerHeartbeat, record: CandidateRecord) => void;
}

const toWire: { readonly [K in VerdictKind]: Verdict_Kind } = {
  alive: Verdict_Kind.KIND_ALIVE,
  silent: Verdict_Kind.KIND_SILENT,
  dead: Verdict_Kind.KIND_DEAD,
  stuck: Verdict_Kind.KIND_STUCK,
  neverHeard: Verdict_Kind.KIND_NEVER_HEARD,
};
const fromWire = new Map<Verdict_Kind, VerdictKind>(Object.entries(toWire).map(([kind, wire]) => [wire, kind as VerdictKind]));
const paceToWire = { alert: undefined, calm: WirePace.PACE_CALM, resting: WirePace.PACE_RESTING } as const;
const paceFromWire = new Map<WirePace | undefined, Pace>(Object.entries(paceToWire).map(([pace, wire]) => [wire, pace as Pace]));

const none = new Uint8Array(0);
/** After a pause of this length, the age of a heartbeat that has waited matters to the record of a gap (5.6). */
const LONG_PAUSE_MS = 500;

export class Watchtower implements AsyncDisposable {
  readonly #options: WatchtowerOptions;
  readonly #suspicion: Suspicion;
  readonly #probes: DeathProbes;
  readonly #timer: Timer;
  #candidates: readonly KnownCandidate[] = [];
  /** When a link to a candidate closed, by incarnation. That is the first sign of its death, and its next heartbeat deletes the entry. */
  readonly #closedAt = new Map<string, number>();
  #lastVerdicts = "";
  #lastSent: { readonly state?: OwnState; readonly pace: Pace; readonly sentAt: number } = { pace: "alert", sentAt: -Infinity };
  /** Whether nothing was suspected when `onChange` was last called. */
  #wasCalm = false;
  #lastBeatAt: number;
  #longPauseEndedAt = -Infinity;
  #cancelBeat: () => void = () => {};
  #closed = false;

  constructor(options: WatchtowerOptions) {
    this.#options = options;
    this.#suspicion = new Suspicion(options.self.master, options.suspicion, options.leaseMs);
    const { links, clock, log } = options;
    this.#probes = new DeathProbes({ links, clock, log, onDead: (master, incarnation) => this.#provedDead(master, incarnation) });
    this.#timer = new Timer(options.clock, () => this.#reconsider());
    this.#lastBeatAt = options.clock.now();
  }

  /** Begins to send and receive heartbeats. No callback of the options is called before this. */
  start(): void {
    this.#options.links.listen({
      heard: (beat, proved) => this.#heard(beat, proved),
      closed: (master, incarnation, proved) => this.#linkClosed(master, incarnation, proved),
      secretOf: (master, incarnation) => this.#queued(master, incarnation)?.record.secret,
    });
    this.#beatLoop();
  }

  /** The candidate set changed. What no master wrote is left out. */
  candidatesAre(candidates: readonly Candidate[]): void {
    this.#candidates = candidates.flatMap((candidate) => {
      const { key, createRevision } = candidate;
      const record = decodeCandidate(key, candidate.value);
      if (record === undefined) this.#options.onUnreadable(key);
      return record === undefined ? [] : [{ key, createRevision, record, candidate }];
    });
    this.#suspicion.candidatesAre(this.#present(), this.#candidates.map(asSuspect));
    const queued = new Set(this.#candidates.map(({ record }) => record.incarnation));
    for (const incarnation of this.#closedAt.keys()) if (!queued.has(incarnation)) this.#closedAt.delete(incarnation);
    const others = this.#candidates.map(({ record }) => record.address).filter((address) => address !== this.#options.self.address);
    this.#options.links.connect(new Set(others));
    this.#reconsider();
  }

  get heartbeatMs(): number {
    return this.#options.heartbeatMs;
  }

  /** Whether this process has just resumed, so that a heartbeat which it reads now may have waited for long. */
  get hasBacklog(): boolean {
    return this.#present() - this.#longPauseEndedAt <= this.#options.heartbeatMs;
  }

  get candidates(): readonly KnownCandidate[] {
    return this.#candidates;
  }

  /** Warnings about masters of an unsupported release, which have queued after this one (13.1). */
  get doubts(): readonly string[] {
    return this.#candidates.flatMap(({ record }) => releaseError(`master ${record.master}`, record.version) ?? []);
  }

  /** Keys this master may depose now. */
  deposable(): ReadonlySet<string> {
    return this.#suspicion.deposable(this.#present());
  }

  /** Keys whose holders hand over on purpose. */
  handingOver(): ReadonlySet<string> {
    return this.#suspicion.handingOver();
  }

  /** The leader itself says that its store does not answer (2.11). */
  leaderStuck(): boolean {
    return this.#suspicion.leaderStuck();
  }

  /** Whether no master is suspected, hands over or is stuck. */
  get isCalm(): boolean {
    return this.#isCalm(this.#present()) && !this.leaderStuck();
  }

  /** When another master last said that this one's store does not answer it. */
  get calledStuckAt(): number {
    return this.#suspicion.calledStuckAt;
  }

  verdictOn(candidate: KnownCandidate): VerdictKind {
    return this.#suspicion.verdict(this.#present(), asSuspect(candidate));
  }

  /** Whether its holder said itself that it hands over, be the key gone by now. */
  hasHandedOver(candidate: KnownCandidate): boolean {
    return this.#suspicion.hasHandedOver(asSuspect(candidate));
  }

  /** What seems to be wrong with a queued candidate, though it may be too little to depose it: its link has closed, or another master says so. */
  suspected(candidate: KnownCandidate): VerdictKind | undefined {
    if (this.#closedAt.get(candidate.record.incarnation) === this.firstSign(candidate)) return "dead";
    return this.#suspicion.accusation(this.#present(), asSuspect(candidate));
  }

  /** When the first sign of a candidate's trouble was seen, monotonic milliseconds: its link closed, or last heard. */
  firstSign(candidate: KnownCandidate): number {
    const now = this.#options.clock.now();
    const lastHeard = now - (this.lastHeardMs(candidate.record.master) ?? 0);
    const closed = this.#closedAt.get(candidate.record.incarnation);
    return closed !== undefined && closed >= lastHeard ? closed : lastHeard;
  }

  barrierPassed(): void {
    this.#suspicion.barrierPassed(this.#options.clock.now());
    this.#reconsider();
  }

  lastHeardMs(master: string): number | undefined {
    return this.#suspicion.lastHeard(this.#options.clock.now(), master);
  }

  /** Sends a heartbeat now: something changed. */
  beat(): void {
    const state = this.#options.ownState();
    this.#send(state, this.#pace(state, true));
  }

  #pace(state: OwnState, hasNews: boolean): Pace {
    const others = this.#suspicion.paceOfOthers(this.#present());
    return paceOf({ heartbeatMs: this.heartbeatMs, isCalm: this.isCalm, isLeading: state.leading !== undefined, hasNews, ...others });
  }

  #send(state: OwnState, pace: Pace): void {
    const now = this.#present();
    this.#lastSent = { state, pace, sentAt: now };
    const said = [...this.#suspicion.verdicts(now)];
    this.#lastVerdicts = String(said);
    const verdicts = said.map(([candidateKey, kind]) => ({ candidateKey, kind: toWire[kind] }));
    this.#options.links.broadcast({ ...state, pace: paceToWire[pace], verdicts, challenge: none, proof: none });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#closed = true;
    this.#probes.stop();
    this.#cancelBeat();
    this.#timer.armAt(undefined);
    await this.#options.links[Symbol.asyncDispose]();
  }

  #beatLoop(): void {
    const { clock, heartbeatMs } = this.#options;
    this.#suspicion.setClusterSize(this.#options.clusterSize());
    const now = this.#present();
    this.#lastBeatAt = now;
    const state = this.#options.ownState();
    // An observation of a link is reported only once, so an equal one is news too.
    const pace = this.#pace(state, state.links !== undefined || !isDeepStrictEqual(state, this.#lastSent.state));
    if (pace !== "alert") this.#suspicion.acceptRest(now);
    if (!mayOmit(pace, this.#lastSent, now + heartbeatMs)) this.#send(state, pace);
    this.#afterHeartbeat();
    this.#cancelBeat = clock.after(untilTick(clock, heartbeatMs), () => this.#beatLoop());
  }

  /**
   * The time to judge by. The heartbeat loop not having run is this process's silence, not the others' (2.9): after a
   * pause anything may be served before the peers' sockets, so whoever judges asks here.
   */
  #present(): number {
    const { clock, heartbeatMs } = this.#options;
    const now = clock.now();
    if (now - this.#lastBeatAt > heartbeatMs + this.#suspicion.silenceMs / 4) {
      if (now - this.#lastBeatAt > heartbeatMs + LONG_PAUSE_MS) this.#longPauseEndedAt = now;
      this.#lastBeatAt = now;
      this.#suspicion.restartSilence(now);
    }
    return now;
  }

  /** A heartbeat counts only if its sender has proved that it wrote its row (2.19). */
  #heard(beat: PeerHeartbeat, proved: boolean): void {
    if (beat.master === this.#options.self.master || !proved) return;
    const heartbeat: HeardHeartbeat = {
      master: beat.master,
      incarnation: beat.incarnation,
      candidateKey: beat.candidateKey,
      leading: beat.leading !== undefined,
      stuckMs: beat.stuckMs,
      distanceAllowanceMs: waitOverDistance("stall", 0, beat.roundTripMs ?? 0, this.#options.leaseMs),
      handingOver: beat.handingOver,
      pace: paceFromWire.get(beat.pace),
      verdicts: new Map(beat.verdicts.map(({ candidateKey, kind }) => [candidateKey, fromWire.get(kind) ?? "neverHeard"])),
    };
    if (beat.leading !== undefined) this.#probes.roundTripMs = beat.roundTripMs ?? 0;
    this.#suspicion.heard(this.#present(), heartbeat);
    this.#closedAt.delete(beat.incarnation);
    const queued = this.#queued(beat.master, beat.incarnation, beat.candidateKey);
    if (queued !== undefined) this.#options.onPeer(asQueued(beat, queued), queued.record);
    // An alert master already counts this one's silence, so the next interval may be too late (2.24).
    if (queued !== undefined && heartbeat.pace === "alert" && this.#lastSent.pace === "resting") this.beat();
    this.#afterHeartbeat();
  }

  /** The candidate of that process. Anybody may send any name: of others nothing is kept, and nobody is told. */
  #queued(master: string, incarnation: string, key?: string): KnownCandidate | undefined {
    const own = this.#candidates.filter(({ record }) => record.master === master && record.incarnation === incarnation);
    return own.find((one) => one.key === key) ?? own[0];
  }

  #linkClosed(master: string, incarnation: string, proved: boolean): void {
    const record = this.#queued(master, incarnation)?.record;
    if (record === undefined || !proved) return;
    this.#closedAt.set(incarnation, this.#options.clock.now());
    this.#probes.linkClosed(record);
  }

  #provedDead(master: string, incarnation: string): void {
    this.#suspicion.provedDead(this.#options.clock.now(), master, incarnation);
    this.#reconsider();
  }

  /** Nearly all heartbeats only postpone the next deadline. Those do not wake the campaign. */
  #afterHeartbeat(): void {
    if (this.#closed) return;
    const now = this.#present();
    if (this.#wasCalm && this.#isCalm(now)) this.#timer.armAt(this.#suspicion.nextDeadline(now));
    else this.#reconsider();
  }

  #isCalm(now: number): boolean {
    return this.#closedAt.size === 0 && this.#suspicion.isCalm(now);
  }

  #reconsider(): void {
    if (this.#closed) return;
    const now = this.#present();
    if (String([...this.#suspicion.verdicts(now)]) !== this.#lastVerdicts) this.beat();
    this.#timer.armAt(this.#suspicion.nextDeadline(now));
    this.#wasCalm = this.#isCalm(now);
    this.#options.onChange();
  }
}

function asSuspect({ key, record: { master, incarnation, deposals } }: KnownCandidate): Suspect {
  return { key, master, incarnation, deposals };
}

/** Where a master is and which epoch it leads in is believed as its row says, whatever it says itself. */
function asQueued(beat: PeerHeartbeat, { key, createRevision, record }: KnownCandidate): PeerHeartbeat {
  const leads = beat.leading !== undefined && beat.candidateKey === key;
  return { ...beat, address: record.address, leading: leads ? { generation: beat.leading!.generation, revision: createRevision } : undefined };
}
