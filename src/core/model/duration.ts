/** Mesos durations: signed counts of nanoseconds. */
import type { DurationInfo, TimeInfo } from "../../wire/gen/mesos/v1/mesos.ts";

export function isNegative(duration: DurationInfo | undefined): boolean {
  return duration !== undefined && Number(duration.nanoseconds ?? 0) < 0;
}

/** Whole milliseconds, rounded down; undefined when there is no duration. */
export function millisecondsOf(duration: DurationInfo | undefined): number | undefined {
  return duration === undefined ? undefined : Math.max(0, Math.floor(exactMillisecondsOf(duration)));
}

/** With its fraction and its sign; 0 when there is no duration. */
export function exactMillisecondsOf(duration: DurationInfo | undefined): number {
  return Number(duration?.nanoseconds ?? 0) / 1e6;
}

/** A duration, or a time since 1970. Fractions of a millisecond are kept: round first to drop them. */
export function fromMilliseconds(ms: number): DurationInfo & TimeInfo {
  // In two parts, because a time in nanoseconds has more digits than a number holds.
  const whole = Math.trunc(ms);
  return { nanoseconds: BigInt(whole) * 1_000_000n + BigInt(Math.round((ms - whole) * 1e6)) };
}
