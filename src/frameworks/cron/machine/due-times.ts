/** Turns the due times of a job's schedule into runs or history entries, each exactly once. */
import { epsilonMsOf } from "../jobs/job.ts";
import { lastDueTimes, type Schedule, scheduleOf } from "../schedules/schedule.ts";
import { recordWithoutRun } from "./history.ts";
import type { TimeRange } from "./records.ts";
import { triggerRun } from "./runs.ts";
import { activeRunsOf, type Job, type State } from "./state.ts";

/** Smaller differences between clocks only delay a run. */
export const CLOCK_TOLERANCE_MS = 60_000;
const MAX_USED_RANGES = 4;
const RECONCILE_POLL_MS = 100;

/** The job's due times, without those that may have run already. */
export function unusedTimes({ definition: { spec, scheduledAt, dialect }, state: { used, checkedAt } }: Job): Schedule {
  if (spec.schedule === undefined) return () => undefined;
  const schedule = scheduleOf(spec.schedule, spec.scheduleTimeZone, scheduledAt, dialect, checkedAt < scheduledAt);
  return (after) => {
    let next = schedule(after);
    for (const [from, to] of used) if (next !== undefined && next >= from && next <= to) next = schedule(to);
    return next;
  };
}

export function upcomingTimes(job: Job, count: number): number[] {
  const [times, after] = [[] as number[], unusedTimes(job)];
  for (let next = job.state.nextDueAt; next !== undefined && times.length < count; next = after(next)) times.push(next);
  return times;
}

/** Continues the schedule with its first due time after `after`. */
export function continueAfter(state: State, job: Job, after: number): void {
  job.state.checkedAt = state.now.wall;
  job.state.nextDueAt = job.state.isPaused ? undefined : unusedTimes(job)(after);
  state.save(job);
  armSchedule(state, job);
}

export function armSchedule(state: State, { name, state: { nextDueAt } }: Job): void {
  if (nextDueAt === undefined) state.dueTimes.clear(name);
  else state.dueTimes.set(name, nextDueAt);
}

/** After an outage, a stored run may have ended long ago. The overlap policy must not be applied before that is known. */
export function onDue(state: State, job: Job): void {
  const { subscription, settings, now } = state;
  const isUnconfirmed = activeRunsOf(state, job).some(({ run, confirmedIn }) => run.launch !== undefined && confirmedIn !== subscription.number);
  if (isUnconfirmed && now.monotonic < subscription.at + settings.reconcileWaitMs) return state.dueTimes.set(job.name, now.wall + RECONCILE_POLL_MS);
  catchUp(state, job);
  armSchedule(state, job);
}

/** Handles all due times up to now: the latest ones get runs, as far as the job's policy allows, and the others are missed. */
export function catchUp(state: State, job: Job): void {
  const [{ spec }, first, now] = [job.definition, job.state.nextDueAt, state.now.wall];
  if (first === undefined || first > now) return;
  const schedule = unusedTimes(job);
  const allowed = spec.catchUp === "all" ? state.settings.maxRunsPerJob : 1;
  // One more than allowed, which is then the last missed one.
  const latest = (schedule(first) ?? Infinity) > now ? [first] : lastDueTimes(schedule, first - 1, now, allowed + 1);
  const started = latest.slice(-allowed).filter((dueAt) => now - dueAt <= epsilonMsOf(spec));
  const lastMissed = latest.at(-started.length - 1);
  if (lastMissed !== undefined) {
    const message = "cron was not active, or had no master, or its clock jumped, or too many jobs were due";
    recordWithoutRun(state, job, { trigger: "schedule", outcome: "missed", dueAt: first, lastDueAt: lastMissed, message });
  }
  for (const dueAt of started) triggerRun(state, job, "schedule", dueAt, started.length > 1);
  if (started.length > 0) markUsed(job, [started[0]!, started.at(-1)!]);
  continueAfter(state, job, now);
}

/**
 * A clock that was far ahead has moved the next due time far ahead, too. When it is corrected, the schedule continues from the
 * present, without the due times that have run.
 */
export function followClockBack(state: State, job: Job): void {
  const { wall } = state.now;
  if (job.definition.spec.schedule !== undefined && job.state.checkedAt > wall + CLOCK_TOLERANCE_MS) continueAfter(state, job, wall);
}

/** Extends the previous range only if no due time lies between them: one that was left out must be able to run if the clock is set back. */
export function markUsed(job: Job, [from, to]: TimeRange): void {
  const previous = job.state.used.findLast((range) => range[0] <= from);
  const isContiguous = previous !== undefined && (unusedTimes(job)(previous[1]) ?? from) >= from;
  const sorted = [...job.state.used, [isContiguous ? previous[0] : from, to] as TimeRange].sort((a, b) => a[0] - b[0]);
  const merged: TimeRange[] = [];
  for (const range of sorted) {
    const last = merged.at(-1);
    if (last !== undefined && range[0] <= last[1]) last[1] = Math.max(last[1], range[1]);
    else merged.push(range);
  }
  if (merged.length > MAX_USED_RANGES) merged.splice(0, 2, [merged[0]![0], merged[1]![1]]);
  job.state.used = merged;
}
