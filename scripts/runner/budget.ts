/** Decides which jobs may start in a run that has a limited time. */
import type { Job } from "./plan.ts";
import { nextJob } from "./schedule.ts";

/** Single jobs differ from the average speed of a run, so each must fit even if it takes this much longer. */
const MARGIN = 1.4;
/** Covers the start of a process, which the recorded time of a short job lacks. */
const START_SECONDS = 20;

export class Budget {
  readonly #endsAt: number;
  readonly #now: () => number;
  #recordedSeconds = 0;
  #measuredSeconds = 0;

  /** `now` returns seconds. */
  constructor(seconds: number, now: () => number) {
    this.#endsAt = now() + seconds;
    this.#now = now;
  }

  /** Call it when a job starts, and call its result when the job ends. */
  measure({ cost }: Job): () => void {
    const began = this.#now();
    return () => {
      this.#recordedSeconds += cost.seconds;
      this.#measuredSeconds += this.#now() - began;
    };
  }

  /** Whether the job would end in time, by its recorded time and the speed of this run so far. */
  fits({ cost }: Job): boolean {
    const slowdown = this.#recordedSeconds === 0 ? 1 : this.#measuredSeconds / this.#recordedSeconds;
    return this.#now() + (cost.seconds + START_SECONDS) * slowdown * MARGIN <= this.#endsAt;
  }

  /**
   * `jobs` has all jobs of the run, the preferred ones first. The gate runs whatever the time is, and before any other job.
   *
   * A later job may start before the first one only if it leaves room for that. Otherwise small clusters would keep a large one waiting
   * until it no longer fits.
   *
   * Example: the order is L, a, b, c, and L is a large cluster. It has no room beside the running x and y, but the small a starts. When x
   * ends, b has room, but L could not run beside a and b. So b waits, and L starts when y ends.
   */
  next(jobs: readonly Job[], waiting: readonly Job[], running: readonly Job[], cores: number): Job | undefined {
    const gate = waiting.filter(({ isOptional }) => isOptional !== true);
    if (gate.length > 0) return nextJob(gate, running, cores);
    const hasRoom = (job: Job, beside: readonly Job[]): boolean => nextJob([job], beside, cores) !== undefined;
    const [first, ...later] = waiting.filter((job) => this.fits(job));
    if (first === undefined || hasRoom(first, running)) return first;
    const overtakers = running.filter((job) => jobs.indexOf(job) > jobs.indexOf(first));
    return later.find((job) => hasRoom(job, running) && hasRoom(first, [...overtakers, job]));
  }
}
