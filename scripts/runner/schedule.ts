/** Decides which job starts next, so that the cores are busy but not overloaded. */
import type { Job } from "./plan.ts";

/** A job's demand is an average, and it waits for part of its time. Without overbooking, the cores would often be idle. */
const OVERBOOKING = 1.4;

/**
 * Returns the longest waiting job that fits beside the running ones. The longest go first, so that none is left alone at the end.
 *
 * Example: two cores admit a demand of 2.8. Three clusters run, with a demand of 0.6 each. A fourth cluster must wait, because it
 * would exceed the number of clusters. A shared process with a demand of 0.9 starts, and then nothing else fits.
 */
export function nextJob(waiting: readonly Job[], running: readonly Job[], cores: number): Job | undefined {
  if (running.length >= cores + 3) return undefined;
  const spareCores = cores * OVERBOOKING - running.reduce((sum, job) => sum + demandOf(job), 0);
  // A cluster needs several times its average while it starts or fails over.
  const hasRoomForCluster = running.filter(({ hasCluster }) => hasCluster).length <= cores;
  const fits = (job: Job): boolean => running.length === 0 || (demandOf(job) <= spareCores && (hasRoomForCluster || !job.hasCluster));
  return waiting.toSorted((a, b) => b.cost.seconds - a.cost.seconds).find(fits);
}

/** The number of cores that a job uses on average. */
function demandOf({ cost }: Job): number {
  return cost.busySeconds / Math.max(cost.seconds, 1);
}

/** Runs all jobs. `run` must not reject. */
export async function runScheduled(jobs: readonly Job[], cores: number, run: (job: Job) => Promise<void>): Promise<void> {
  const waiting = new Set(jobs);
  const running = new Map<Job, Promise<unknown>>();
  while (waiting.size + running.size > 0) {
    const job = nextJob([...waiting], [...running.keys()], cores);
    if (job === undefined) {
      await Promise.race(running.values());
      continue;
    }
    waiting.delete(job);
    running.set(
      job,
      run(job).finally(() => running.delete(job)),
    );
  }
}
