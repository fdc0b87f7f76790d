/** I75: a guest runs only beside its holder, and has ended before the data gets its next writer. */
import type { Evidence } from "../evidence.ts";
import { Tally, type Verdict } from "../verdict.ts";
import { Writers } from "./writers.ts";

/** The watchdog of a guest notices the end of its holder within a second (24.4). */
const WATCH_MS = 1_500;

/** Tested: guests whose holder has ended. */
export function guests(evidence: Evidence): readonly Verdict[] {
  const tally = new Tally("I75");
  const writers = new Writers(evidence);
  const ends = new Map(evidence.of("guestEnd").map(({ t, value }) => [value.task, t]));
  for (const start of evidence.of("guestStart")) {
    const { task, host, holder: holderId } = start.value;
    const holder = writers.of(holderId);
    if (holder?.start.value.host !== host || holder.start.t > start.t) {
      tally.violated(`${task} started on ${host}, where its holder ${holderId} had not started`, start);
      continue;
    }
    if (holder.endedAt === Infinity) continue;
    tally.tested();
    const endedAt = ends.get(task) ?? evidence.end;
    const next = writers.all.find(({ previous }) => previous === holder);
    if (next !== undefined && endedAt > next.start.t) {
      tally.violated(`${task} still ran when ${next.start.value.task} started on the same data`, start, next.start);
    } else if (endedAt > Math.max(holder.endedAt, start.t) + WATCH_MS) tally.violated(`${task} has outlasted its holder ${holderId}`, start);
  }
  return [tally.verdict()];
}

/** From when on a guest may be killed with its holder (24.3). Infinity for any other task. */
export function holderEndsAt(evidence: Evidence, task: string): number {
  const holder = evidence.of("guestTask").find(({ value }) => value.task === task)?.value.holder;
  if (holder === undefined) return Infinity;
  const endedAt = evidence.of("writerEnd").find(({ value }) => value.task === holder)?.t ?? Infinity;
  const expiredAt = evidence.of("leaseExpired").find(({ value }) => value.task === holder)?.t ?? Infinity;
  return Math.min(endedAt, expiredAt, ...evidence.kills(holder).map(({ invokedAt }) => invokedAt));
}
