/** Decides which job starts next, so that the cores are busy but not overloaded. */
import type { Job } from "./plan.ts";

/** A job's demand is an average, and it waits for part of its time. Without overbooking, the cores would often be idle. */
const OVERBOOKING = 1.25;
const MIN_IDLE_CORES = 0.3;

/**
 * Returns the longest waiting job that fits beside the running ones. The longest go first, so that none is left alone at the end.
 *
 * A cluster needs several times its average while it starts or fails over, and uses processor time for as long as it lives. Clusters that
 * slow each other down therefore cost more. So their number is limited too, and a large one counts twice.
 *
 * Example: two cores admit four jobs, three clusters and a demand of 2.5. A large cluster with a demand of 1.0 runs, so the next large
 * one must wait. A small one with 0.6 starts. The third job cannot be a cluster, so a shared process with 0.9 starts.
 */
export function nextJob(waiting: readonly Job[], running: readonly Job[], cores: number): Job | undefined {
  const fits = (job: Job): boolean => {
    const jobs = [...running, job];
    const clusters = jobs.filter(({ hasCluster }) => hasCluster);
    const large = clusters.filter(({ isLarge }) => isLarge);
    const demand = jobs.reduce((sum, each) => sum + demandOf(each), 0);
    return demand <= cores * OVERBOOKING && jobs.length + large.length <= cores + 2 && clusters.length + large.length <= cores + 1;
  };
  return waiting.toSorted((a, b) => b.cost.seconds - a.cost.seconds).find((job) => running.length === 0 || fits(job));
}

/** The number of cores that a job uses on average. */
function demandOf({ cost }: Job): number {
  return cost.busySeconds / Math.max(cost.seconds, 1);
}

/**
 * Runs the jobs, and returns those that `choose` has left out. `run` must not reject.
 *
 * The recorded demands are too low on a slower machine. So beyond one job for each core, the next one also waits for idle time.
 */
export async function runScheduled(
  jobs: readonly Job[],
  cores: number,
  run: (job: Job) => Promise<void>,
  idleCores: () => Promise<number>,
  choose: typeof nextJob = nextJob,
): Promise<Job[]> {
  const waiting = new Set(jobs);
  const running = new Map<Job, Promise<unknown>>();
  while (waiting.size + running.size > 0) {
    const job = choose([...waiting], [...running.keys()], cores);
    if (job === undefined && running.size === 0) break;
    if (job === undefined) {
      await Promise.race(running.values());
      continue;
    }
    if (running.size >= cores) {
      const oneHasEnded = Promise.race(running.values()).then(() => 0);
      if ((await Promise.race([idleCores(), oneHasEnded])) < MIN_IDLE_CORES) continue;
    }
    waiting.delete(job);
    running.set(
      job,
      run(job).finally(() => running.delete(job)),
    );
  }
  return [...waiting];
}
