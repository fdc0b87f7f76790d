/** Moments as Mesos' messages have them: wall clock, since 1970. */
import { fromMilliseconds } from "../../../model/duration.ts";
import type { TimeInfo } from "../../../wire/gen/mesos/v1/mesos.ts";
import type { LiveFacts } from "../live-facts.ts";

/** Undefined for what an older master did not keep. */
export function timeInfo(ms: number | undefined): TimeInfo | undefined {
  return ms === undefined ? undefined : fromMilliseconds(Math.floor(ms));
}

/** Milliseconds since 1970 of a moment of this leadership. */
export function wallOf({ startedAtMs, startedAt }: LiveFacts, at: number): number {
  return startedAtMs + (at - startedAt);
}

/** The same of the cluster clock, which stands still while nobody leads: of earlier leaderships, at the latest. */
export function wallOfClock({ startedAtMs, clockAtStart }: LiveFacts, seconds: number): number {
  return startedAtMs + 1000 * (seconds - clockAtStart);
}
