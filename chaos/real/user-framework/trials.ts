/**
 * Decides whether interruptions cause a change of the long-running tasks, or whether the framework makes it on its own schedule.
 * Amid frequent faults both look alike, so only a *trial* counts: an interruption after a long rest without that change.
 *
 *     changes         x    x    x                 x                              x
 *     interruptions    |    |    |── rest ───────|── watch ──┤                  |── watch ──┤
 *                                                 └──────── a longer rest ───────┘
 *
 * The rest is longer than the gaps between the earlier changes, so a framework that is still scaling up never has a trial.
 *
 * | a trial                                        | result                            |
 * | ---------------------------------------------- | --------------------------------- |
 * | is not followed by the change                  | `refuted`, until the next change  |
 * | is followed by it                              | a second trial has to confirm it  |
 * | is followed by it again, after a longer rest   | `confirmed`                       |
 * | is followed by it, but a fault hit a task too  | none: that fault may be the cause |
 */
import { type Activity, type Interruption, type InterruptionKind, wasHit } from "./activity.ts";
import type { ChangeKind, LongRunning } from "./long-running.ts";

export type TrialResult =
  /** There was no such change since the first of these interruptions. */
  | { readonly state: "unchanged" }
  | { readonly state: "refuted" }
  | { readonly state: "confirmed"; readonly trials: readonly [Interruption, Interruption] }
  /** The change has continued long after the last interruption, so there is no rest to wait for. */
  | { readonly state: "ongoing" }
  /** A trial is being watched until `dueAt`. */
  | { readonly state: "watching"; readonly dueAt: number }
  /** An interruption from `dueAt` on would be a trial. */
  | { readonly state: "resting"; readonly dueAt: number };

/** From the new subscription on. It includes a framework's timeout for its reconciliation. */
const WATCH_MS = 20_000;
const MIN_REST_MS = 10_000;
/** The second trial may need twice as much, so that a slow schedule cannot coincide with both. */
const MAX_REST_MS = 60_000;
const REST_PER_GAP = 1.5;
const ONGOING_AFTER_MS = 40_000;

export function judgeTrials(activity: Activity, longRunning: LongRunning, kind: InterruptionKind, change: ChangeKind): TrialResult {
  const interruptions = activity.interruptions.filter((each) => each.kind === kind);
  const changes = longRunning.changes[change];
  const lastChangeAt = changes.at(-1) ?? -Infinity;
  if (lastChangeAt < (interruptions[0]?.from ?? Infinity)) return { state: "unchanged" };

  const startedAt = activity.tasks[0]!.launchedAt;
  const changesBefore = (t: number): number[] => [startedAt, ...changes.filter((at) => at < t)];
  /** The first of two trials, if the change followed it. */
  let first: { readonly trial: Interruption; readonly changeAt: number } | undefined;
  let refutedAt = -Infinity;
  /** A change long after the first trial shows that the framework has a schedule of its own, so that trial no longer counts. */
  const firstAt = (t: number): typeof first => (first !== undefined && changesBefore(t).at(-1)! < watchEnd(first.trial) ? first : undefined);
  const restBefore = (t: number): number => restAfter(changesBefore(t), firstAt(t) === undefined ? MAX_REST_MS : 2 * MAX_REST_MS);

  for (const trial of interruptions) {
    const restMs = trial.outageAt - changesBefore(trial.from).at(-1)!;
    if (restMs < restBefore(trial.from) || trial.from < (first?.changeAt ?? -Infinity)) continue;
    const changeAt = changes.find((at) => at >= trial.from && at < watchEnd(trial));
    if (changeAt !== undefined && wasAnyTaskHit(activity, trial.outageAt - MIN_REST_MS, changeAt)) continue;
    const earlier = firstAt(trial.from);
    const knownAt = watchEnd(trial) + longRunning.minAgeMs;
    if (changeAt !== undefined && earlier !== undefined) return { state: "confirmed", trials: [earlier.trial, trial] };
    if (changeAt === undefined && knownAt > activity.until) return { state: "watching", dueAt: knownAt };
    if (changeAt === undefined) refutedAt = trial.from;
    first = changeAt === undefined ? undefined : { trial, changeAt };
  }
  if (refutedAt > lastChangeAt) return { state: "refuted" };
  if (lastChangeAt > activity.interruptions.at(-1)!.subscribedAt + ONGOING_AFTER_MS) return { state: "ongoing" };
  return { state: "resting", dueAt: lastChangeAt + restBefore(Infinity) + longRunning.minAgeMs };
}

function wasAnyTaskHit({ evidence, tasks }: Activity, from: number, to: number): boolean {
  return tasks.some((task) => task.launchedAt < to && task.endedAt > from && wasHit(evidence, task, from, to));
}

function watchEnd({ subscribedAt }: Interruption): number {
  return subscribedAt + WATCH_MS;
}

function restAfter(times: readonly number[], maxMs: number): number {
  const longestGapMs = times.reduce((longest, t, index) => Math.max(longest, t - (times[index - 1] ?? t)), 0);
  return Math.min(Math.max(REST_PER_GAP * longestGapMs, MIN_REST_MS), maxMs);
}

export type NextStep = { readonly step: "done" | "interrupt" } | { readonly step: "wait"; readonly untilAt: number };

/** Returns what the harness must do next to decide about this kind of interruption. The other faults ended at `faultsEndedAt`. */
export function nextStep(activity: Activity, longRunning: LongRunning, kind: InterruptionKind, faultsEndedAt: number): NextStep {
  const results = (["growth", "kill"] as const).map((change) => judgeTrials(activity, longRunning, kind, change));
  if (results.some(({ state }) => state === "confirmed")) return { step: "done" };
  const open = results.filter((result) => "dueAt" in result);
  const knownAt = faultsEndedAt + longRunning.minAgeMs;
  const hasYoungTask = activity.tasks.some(({ launchedAt, endedAt }) => endedAt === Infinity && launchedAt > activity.until - longRunning.minAgeMs);
  if (open.length === 0) return hasYoungTask && knownAt > activity.until ? { step: "wait", untilAt: knownAt } : { step: "done" };
  const dueAt = Math.max(...open.map((result) => result.dueAt));
  return dueAt > activity.until ? { step: "wait", untilAt: dueAt } : { step: "interrupt" };
}
