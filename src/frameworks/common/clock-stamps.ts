/**
 * Carries a time from one term to the next, whose host may show another time of day (11.3). A *stamp* is that time on the cluster clock.
 *
 *                        cluster clock    time of day     end of a retention of 24 h
 *     the first term     100 h            Monday 9:00     stored as Tuesday 9:00, with the stamp 124 h
 *     the next term      101 h            Friday 10:00    read as Saturday 9:00, because 23 h remain
 */
import type { Term } from "../../sdk/index.ts";

export interface ClockStamp {
  /** The stored time of day. Releases up to 0.6.0 keep a stamp when they change that, so it is valid only while the two are equal. */
  readonly of: number;
  readonly clusterMs: number;
}

/** The term's time of day minus the cluster clock. Undefined under masters up to release 0.6.0, which do not send their clock. */
export type ClockOffset = number | undefined;

/** Each term receives the cluster clock with another delay. That alone should not change the times that users see. */
const JITTER_MS = 1_000;

export function clockOffsetOf(term: Term, now: number): ClockOffset {
  const clusterMs = term.clusterClockMs?.();
  return clusterMs === undefined ? undefined : Math.round(now - clusterMs);
}

/** @param stored the value in the record, if another clock gave that. */
export function stampOf(offset: ClockOffset, time: number, stored: number = time): ClockStamp | undefined {
  return offset === undefined ? undefined : { of: stored, clusterMs: time - offset };
}

/** Returns the stored time on this term's clock, or undefined if that cannot be known. */
export function readStamp(offset: ClockOffset, stamp: ClockStamp | undefined, stored: number | undefined): number | undefined {
  if (offset === undefined || stamp === undefined || stamp.of !== stored) return undefined;
  const time = stamp.clusterMs + offset;
  return Math.abs(time - stored) <= JITTER_MS ? stored : time;
}
