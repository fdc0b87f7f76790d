/** Converts times to the wall clock of Mesos messages, which counts from the Unix epoch. */
import { fromMilliseconds } from "../../model/duration.ts";
import type { TimeInfo } from "../../../wire/gen/mesos/v1/mesos.ts";
import type { LiveFacts } from "../live-facts.ts";

/** `ms` is undefined for a time that an older master did not store. */
export function timeInfo(ms: number | undefined): TimeInfo | undefined {
  return ms === undefined ? undefined : fromMilliseconds(Math.floor(ms));
}

/** Converts a time of this leadership to Unix milliseconds. */
export function wallOf({ startedAtMs, startedAt }: LiveFacts, at: number): number {
  return startedAtMs + (at - startedAt);
}

/** Converts cluster clock time to Unix milliseconds. That clock stops between leaders, so times of earlier leaderships are upper bounds. */
export function wallOfClock({ startedAtMs, clockAtStart }: LiveFacts, seconds: number): number {
  return startedAtMs + 1000 * (seconds - clockAtStart);
}
