/**
 * Works out when the gap before a new leadership began: when a leader last served calls (5.6). It is pure.
 *
 *   a leader served        it had stopped          elected
 *   ------|......................|====================|--->
 *      earliestAt             latestAt
 *
 *   the last leader                              earliest                       latest
 *   reported a gap that its row lacks            as it reported                 as it reported
 *   reported a gap that its row has              the end of that gap            when its next batch was due
 *   crashed right after a heartbeat              when its link closed           the same
 *   fell silent, and may only have been cut off  its last heartbeat or batch    when its next batch was due
 *   led before a restore of etcd                 as above                       the election
 *
 * A leader reports in its heartbeats and in the head of each batch. If no heartbeat has reached this process, the last batch must be dated.
 * Only that depends on the masters' wall clocks. Times that end in `At` are on this process's monotonic clock.
 *
 * A report has the time since the leadership began, and any gap that the leader's row lacks: a stall (5.10), a handover, or its own
 * failover. The last batch is dated by the wall clock in `head`, unless the revisions of this master's own barriers contradict that.
 */
import { compareEpochs, type Epoch, NO_EPOCH } from "../../util/base/epoch.ts";
import type { ServingState } from "../../wire/gen/mesarch/v1/peers.ts";
import type { HeadRecord, LeaderRecord } from "../../wire/gen/mesarch/v1/registry.ts";
import type { CommitBounds } from "./revision-times.ts";

export interface GapStart {
  readonly earliestAt: number;
  readonly latestAt: number;
}

/** The latest state of a leader that this process knows: from a heartbeat, or from the end of its own leadership. */
export interface KnownLeader extends ServingState {
  readonly epoch: Epoch;
  readonly beganAt: number;
}

export interface GapEvidence {
  readonly now: number;
  readonly wallMs: number;
  readonly heartbeatMs: number;
  readonly leader: KnownLeader | undefined;
  readonly crashedAt: number | undefined;
  readonly head: HeadRecord | undefined;
  readonly headCommit: CommitBounds;
  /** The registry's generation, which a restore raises. */
  readonly generation: number;
  readonly newestRow: LeaderRecord | undefined;
}

/** A leader writes every 5 s of the cluster clock, which counts whole seconds (11.1). */
const BATCH_INTERVAL_MAX_MS = 6_000;
/** How much slower than this master's clock the leader's may run. */
const DRIFT_MAX = 0.01;
/** How long before its commit a batch may have been sent. With the default lease, a leader that waits longer has lost its key. */
const COMMIT_MAX_MS = 5_000;
/** Wall clocks that differ by less are as good as this process's own observations. */
const SKEW_MAX_MS = 500;

/**
 * The quickest heartbeat relates the two clocks, so one that has waited in a queue does not count as recent.
 * A leader may still report after its successor has, and is then ignored.
 */
export function updateKnownLeader(known: KnownLeader | undefined, epoch: Epoch, state: ServingState, now: number): KnownLeader {
  if (known !== undefined && compareEpochs(known.epoch, epoch) > 0) return known;
  const isSame = known !== undefined && compareEpochs(known.epoch, epoch) === 0;
  const expectedAt = isSame ? known.beganAt + DRIFT_MAX * (state.ledMs - known.ledMs) : Infinity;
  return { ...state, epoch, beganAt: Math.min(expectedAt, now - state.ledMs) };
}

/** Heartbeats that have waited during this process's own pause cannot relate the clocks, so they add only to a leader that is known. */
export function canUseHeartbeat(known: KnownLeader | undefined, epoch: Epoch, hasBacklog: boolean): boolean {
  return !hasBacklog || (known !== undefined && compareEpochs(known.epoch, epoch) === 0);
}

/** The end of a row's last gap, in milliseconds since its leadership began. */
export function recordedUntilMs({ stalls }: LeaderRecord): number {
  const last = stalls?.listed.at(-1);
  return last === undefined ? 0 : last.ledMs + last.durationMs;
}

export function findGapStart(evidence: GapEvidence): GapStart {
  const { leader, head, now } = evidence;
  const knowsLastLeader = leader !== undefined && compareEpochs(leader.epoch, head?.epoch ?? NO_EPOCH) >= 0;
  const start = knowsLastLeader ? fromLeader(leader, evidence) : fromLastBatch(evidence);
  // A restore has lost the later batches, which would show how long leaders served.
  const latestAt = precedesRestore(knowsLastLeader ? leader.epoch : head?.epoch, evidence) ? now : start.latestAt;
  return { earliestAt: Math.min(start.earliestAt, now), latestAt: Math.min(latestAt, now) };
}

function precedesRestore(epoch: Epoch | undefined, { generation }: GapEvidence): boolean {
  return epoch?.generation !== generation;
}

function fromLastBatch(evidence: GapEvidence): GapStart {
  const { head, headCommit, now, wallMs } = evidence;
  const byWallClockAt = now - (wallMs - (head?.wallMs ?? wallMs));
  // Leaders up to 0.6.0 write nothing while they are idle.
  if (head?.ledMs === undefined || head.epoch === undefined) return { earliestAt: byWallClockAt, latestAt: now };

  // A restore may have written the head again, so its revision can be much younger than the batch.
  const sent = whenSent(byWallClockAt, precedesRestore(head.epoch, evidence) ? { ...headCommit, afterAt: -Infinity } : headCommit);
  const leader = { epoch: head.epoch, beganAt: sent.earliestAt - head.ledMs, ledMs: head.ledMs };
  const { earliestAt, latestAt } = fromLeader(leader, { ...evidence, crashedAt: undefined });
  return { earliestAt, latestAt: latestAt + (sent.latestAt - sent.earliestAt) };
}

/** The wall clocks date the last batch, unless this process has seen that they are wrong. */
function whenSent(byWallClockAt: number, { afterAt, beforeAt }: CommitBounds): GapStart {
  const earliestAt = afterAt - COMMIT_MAX_MS;
  const isPlausible = earliestAt <= byWallClockAt && byWallClockAt <= beforeAt + SKEW_MAX_MS;
  if (isPlausible) return { earliestAt: byWallClockAt, latestAt: byWallClockAt };
  return { earliestAt: Number.isFinite(earliestAt) ? earliestAt : beforeAt, latestAt: beforeAt };
}

function fromLeader({ epoch, beganAt, ledMs, gap }: KnownLeader, { head, newestRow, crashedAt, heartbeatMs }: GapEvidence): GapStart {
  const isOwn = (other: Epoch = NO_EPOCH): boolean => compareEpochs(other, epoch) === 0;
  const between = (fromMs: number, uncertainMs: number): GapStart => ({ earliestAt: beganAt + fromMs, latestAt: beganAt + fromMs + uncertainMs });
  const batch = isOwn(head?.epoch) ? head : undefined;
  const batchMs = batch?.ledMs ?? 0;
  const recordedMs = newestRow !== undefined && isOwn(newestRow.epoch) ? recordedUntilMs(newestRow) : -Infinity;
  // A later heartbeat without a gap shows that the batch has stored all of its own.
  const batchGap = gap === undefined && ledMs > batchMs ? undefined : batch?.gap;
  const unrecorded = [gap, batchGap].find((one) => one !== undefined && one.fromMs >= recordedMs);

  if (unrecorded !== undefined) return between(unrecorded.fromMs, unrecorded.uncertainMs);
  if (batchGap !== undefined) return between(recordedMs, batchMs - recordedMs + BATCH_INTERVAL_MAX_MS);
  if (gap !== undefined) return between(batchMs, BATCH_INTERVAL_MAX_MS);
  // A batch from after the link closed shows that only the connection was reset.
  const hasCrashed = crashedAt !== undefined && beganAt + batchMs <= crashedAt + heartbeatMs;
  if (hasCrashed && crashedAt - (beganAt + ledMs) <= 2 * heartbeatMs) return { earliestAt: crashedAt, latestAt: crashedAt };
  return between(Math.max(ledMs, batchMs), BATCH_INTERVAL_MAX_MS);
}
