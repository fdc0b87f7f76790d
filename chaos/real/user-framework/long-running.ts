/**
 * Finds the times at which the user's framework changed its long-running tasks. Short jobs are left out, because they come and go
 * whatever the cluster does. A task is long-running once it has lived twice as long as the framework's longest job, or for `MAX_JOB_MS`.
 *
 * | change | is                                                                       | so it is not                   |
 * | ------ | ------------------------------------------------------------------------ | ------------------------------ |
 * | growth | a launch after which more of them run than in the preceding `MAX_JOB_MS` | the replacement of an old task |
 * | kill   | the framework's kill of one of them                                      | an eviction or a preemption    |
 */
import { countUpTo } from "../../checkers/search.ts";
import { type Activity, type Task, wasHit } from "./activity.ts";

export type ChangeKind = "growth" | "kill";

export interface LongRunning {
  /** A task that was launched at `t` is known to be long-running at `t + minAgeMs`. */
  readonly minAgeMs: number;
  /** In the order of time. */
  readonly changes: Readonly<Record<ChangeKind, readonly number[]>>;
  readonly countBefore: (t: number) => number;
}

const MIN_AGE_MS = 5_000;
const MAX_JOB_MS = 30_000;

const endOf = ({ killedAt, endedAt }: Task): number => Math.min(killedAt, endedAt);
const ascending = (times: readonly number[]): number[] => times.filter(Number.isFinite).toSorted((a, b) => a - b);

export function longRunningOf({ evidence, tasks, until }: Activity): LongRunning {
  const isJob = (task: Task): boolean =>
    task.killedAt === Infinity && task.endedAt - task.launchedAt < MAX_JOB_MS && !wasHit(evidence, task, task.launchedAt, task.endedAt);
  const longestJobMs = tasks.filter(isJob).reduce((longest, { launchedAt, endedAt }) => Math.max(longest, endedAt - launchedAt), 0);
  const minAgeMs = Math.min(Math.max(2 * longestJobMs, MIN_AGE_MS), MAX_JOB_MS);
  const long = tasks.filter((task) => Math.min(endOf(task), until) - task.launchedAt >= minAgeMs);
  const launches = ascending(long.map(({ launchedAt }) => launchedAt));
  const ends = ascending(long.map(endOf));
  const countAt = (t: number): number => countUpTo(launches, t) - countUpTo(ends, t);

  // The count is highest at the start of a period, or just after a launch within it.
  const times = [...new Set(launches)];
  const growth = times.filter((t, index) => {
    const recent = [t - MAX_JOB_MS, ...times.slice(countUpTo(times, t - MAX_JOB_MS), index)];
    return recent.every((earlier) => countAt(earlier) < countAt(t));
  });
  return { minAgeMs, changes: { growth, kill: ascending(long.map(({ killedAt }) => killedAt)) }, countBefore: (t) => countAt(t - 1) };
}
