/**
 * Decides the number of instances of an autoscaled service from one measurement of its load, and from the needs of the recent past.
 *
 * The *demand* is the number of instances at which the measured load would be exactly on target. The count rises as soon as the demand
 * exceeds it. It falls only to a number that would have stayed at or below 90% of the target during the whole delay.
 *
 * For example, the target is 100 requests per second, and the delay is 300 s:
 *
 *     time   requests   demand   count
 *        0        190      1.9   2        two instances are enough
 *        5        450      4.5   2 -> 5
 *       60        390      3.9   5        four would be at 98% of the target, so five are still needed
 *       65        120      1.2   5        two would do, but five were needed at 60
 *      200    unknown            5        without data, all five count as needed
 *      500        120      1.2   5 -> 2   no more than two were needed since 200
 *
 * Missing data cannot move the count in either direction. An instance without a sample adds nothing to the demand, and prevents any fall.
 * An instance that is starting is kept in addition to those that the load needs, because it may not become ready. So if one of five is
 * restarting, and two would do, three count as needed.
 */
import { type Autoscale, DEFAULT_SCALE_DOWN_DELAY_SECONDS, withinRange } from "../../../definitions/autoscale.ts";

export interface Measurement {
  /** For each instance that is ready, warmed up and sampled: its use in percent of its `cpus`. */
  readonly cpuPercents: readonly number[];
  /** The total over all instances. */
  readonly requestsPerSecond: number | undefined;
  /** The number of indexes whose instance is not ready, or is warming up. */
  readonly starting: number;
  /** Every target has all of its data, except for the instances that are starting. */
  readonly isComplete: boolean;
}

/** A number of instances, and the last time at which it was needed. */
export interface Need {
  readonly count: number;
  readonly at: number;
}

export interface Decision {
  readonly count: number;
  /** The number that the measured load asks for, which can be outside of the range. */
  readonly needed: number;
  /** Pass these to the next decision. Each is smaller and newer than the one before it. */
  readonly needs: readonly Need[];
  /** When the count falls, if the load stays as it is. */
  readonly scalesDownAt: number | undefined;
}

/** The gap between this and the target keeps a load near a threshold from moving the count back and forth. */
const SCALE_DOWN_SHARE = 0.9;
/** One decision at most doubles the count, or adds this many, so that a single wrong measurement has a limited effect. */
const MIN_GROWTH_LIMIT = 4;

/** @param earlier empty for a new count, or after a takeover. The delay then begins now. */
export function decide(autoscale: Autoscale, count: number, measurement: Measurement, earlier: readonly Need[], now: number): Decision {
  const { cpuPercents, requestsPerSecond = 0, starting, isComplete } = measurement;
  const { cpuPercent: cpuTarget = Infinity, requestsPerSecond: requestTarget = Infinity } = autoscale;
  const cpuShare = (averageOf(cpuPercents) ?? 0) / cpuTarget;
  const demandWith = (instances: number): number => Math.max(cpuShare * instances, requestsPerSecond / requestTarget);
  // An update runs extra instances, whose idle use must not add up to a demand.
  const needed = roundUp(demandWith(Math.min(count, cpuPercents.length)));
  // An instance that waits for an agent counts as average, because the others may be too busy to show its share of the load.
  const serving = Math.max(1, roundUp(demandWith(count) / SCALE_DOWN_SHARE));
  const sufficient = isComplete ? withinRange(autoscale, serving + starting) : count;

  const delayMs = 1_000 * (autoscale.scaleDownDelaySeconds ?? DEFAULT_SCALE_DOWN_DELAY_SECONDS);
  const latest = { count: Math.min(count, sufficient), at: now };
  const known = earlier.length > 0 ? earlier : [{ count, at: now }];
  const needs = [...known.filter((need) => need.count > latest.count && need.at + delayMs > now), latest];
  const scalesDownAt = needs.length > 1 ? needs[0]!.at + delayMs : undefined;
  const highest = Math.min(autoscale.max, count + Math.max(count, MIN_GROWTH_LIMIT));
  return { count: needed > count ? Math.min(needed, highest) : needs[0]!.count, needed, needs, scalesDownAt };
}

export function averageOf(values: readonly number[]): number | undefined {
  return values.length === 0 ? undefined : values.reduce((sum, value) => sum + value, 0) / values.length;
}

/** Ignores the error of floating-point division. */
function roundUp(demand: number): number {
  return Math.max(0, Math.ceil(demand - 1e-9));
}
