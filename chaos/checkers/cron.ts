/** I45: no run of a cron job is repeated or silently skipped, and the history agrees with what ran. */
import type { EventOf } from "../history/event.ts";
import type { CronEntry } from "../history/framework-events.ts";
import type { Evidence } from "./evidence.ts";
import { Tally, type Verdict } from "./verdict.ts";

/** Tested: starts, and due times. */
export function cron(evidence: Evidence): readonly Verdict[] {
  const tally = new Tally("I45");
  const attempts = Map.groupBy(evidence.of("cronProcess"), ({ value }) => nameOf(value.job, value.dueAt, value.attempt));
  for (const [name, starts] of attempts) {
    tally.tested();
    if (starts.length > 1) tally.violated(`${name} started ${starts.length} times`, ...starts);
  }
  for (const history of evidence.of("cronHistory")) {
    const { job, dueTimes, entries } = history.value;
    followsPolicy(tally, evidence, history);
    for (const dueAt of dueTimes) {
      tally.tested();
      // After a restore, a run that was found running has an entry beside the one for all due times since the backup.
      const count = entries.filter((entry) => covers(entry, dueAt) && entry.attempt <= 1 && entry.trigger !== "recovered").length;
      if (count !== 1) tally.violated(`${nameOf(job, dueAt, 1)} has ${count} entries in the history`, history);
    }
    for (const { dueAt, attempt, outcome } of entries) {
      const name = nameOf(job, dueAt, attempt);
      const isConfirmed = outcome !== "succeeded" || attempts.get(name)?.some(({ value }) => value.status === 0) === true;
      if (!isConfirmed) tally.violated(`${name} is recorded as succeeded, but no process of it did`, history);
    }
    for (const process of evidence.of("cronProcess").filter(({ value }) => value.job === job)) {
      const { dueAt, attempt } = process.value;
      const name = nameOf(job, dueAt, attempt);
      if (!dueTimes.includes(dueAt)) tally.violated(`${name} ran, but the job was not due then`, process);
      else if (!entries.some((entry) => covers(entry, dueAt) && allowsStart(entry, attempt))) {
        tally.violated(`${name} ran, but the history does not show that it may have`, process, history);
      }
    }
  }
  return [tally.verdict()];
}

/** An attempt is retried only after a failure, and within the job's limit. Runs overlap only if the job allows it. */
function followsPolicy(tally: Tally, evidence: Evidence, history: EventOf<"cronHistory">): void {
  const { job, entries, policy } = history.value;
  if (policy === undefined) return;
  const processes = evidence.of("cronProcess").filter(({ value }) => value.job === job);
  const isUnknown = (dueAt: number): boolean => entries.some((entry) => covers(entry, dueAt) && entry.outcome === "unknown");
  for (const [position, process] of processes.entries()) {
    const { dueAt, attempt } = process.value;
    const name = nameOf(job, dueAt, attempt);
    if (attempt > policy.retries + 1) tally.violated(`${name} exceeds the job's retries`, process);
    for (const earlier of processes.slice(0, position)) {
      const { task, dueAt: earlierDueAt, status, endedAt = Infinity } = earlier.value;
      if (earlierDueAt === dueAt && status === 0) tally.violated(`${name} ran after ${task} had succeeded`, earlier, process);
      // Cron does not wait for a run that it has lost track of.
      if (policy.mayOverlap || isUnknown(dueAt) || isUnknown(earlierDueAt)) continue;
      if (endedAt > process.t) tally.violated(`${name} started while ${task} was running`, earlier, process);
    }
  }
  for (const { dueAt, attempt, outcome, trigger, mayHaveRetried } of entries) {
    if (outcome !== "failed" || attempt > policy.retries || trigger === "recovered" || mayHaveRetried === true) continue;
    const isRetried = entries.some((entry) => entry.dueAt === dueAt && entry.attempt === attempt + 1);
    if (!isRetried) tally.violated(`${nameOf(job, dueAt, attempt)} failed, but was not retried`, history);
  }
}

function covers({ dueAt, lastDueAt = dueAt }: CronEntry, time: number): boolean {
  return dueAt <= time && time <= lastDueAt;
}

/** A restore loses the retries of a run, whose last entry is then unknown or marked. */
function allowsStart(entry: CronEntry, attempt: number): boolean {
  if (entry.outcome === "unknown" || entry.mayHaveRetried === true) return entry.attempt <= attempt;
  return entry.attempt === attempt && entry.outcome !== "missed" && entry.outcome !== "skipped";
}

function nameOf(job: string, dueAt: number, attempt: number): string {
  return `attempt ${attempt} of ${job} at ${new Date(dueAt).toISOString()}`;
}
