/** The decisions of cron: events, commands and the time in, writes and calls out. It does no I/O and reads no clock. */
import { isUploadedImage } from "../../../core/model/images/uploaded-images.ts";
import type { SchedulerEvent, TrackerCall } from "../../../sdk/index.ts";
import type { JobImage } from "../../common/service-access.ts";
import type { Demand } from "../../common/waiting/demand.ts";
import type { JobSpec } from "../jobs/job.ts";
import type { ObjectCount } from "../../common/framework.ts";
import type { Output } from "../../common/machine-runner.ts";
import { drainTracker } from "../../common/tracking.ts";
import { triggerIfReady } from "./dependencies.ts";
import { CLOCK_TOLERANCE_MS, followClockBack, onDue, upcomingTimes } from "./due-times.ts";
import { advanceQueue, reviewOffered } from "./launches.ts";
import { Loader } from "./load.ts";
import { demandOf } from "./placement.ts";
import { childrenOf } from "./parents.ts";
import { reviewRun, wakeRuns } from "./runs.ts";
import type { Settings } from "./settings.ts";
import { type Lookup, State, type TermInfo, type Time } from "./state.ts";
import { applyChange, screenUpdate } from "./task-updates.ts";
import { jobView, type JobView } from "./views.ts";

/** The wall clock is read at least this often, because it can jump. */
const CLOCK_POLL_MS = 1_000;

/** Pass it the stored entries, call `activateNext` until it returns false, and then pass it events. */
export class CronMachine {
  readonly #state: State;
  readonly #loader: Loader;
  #latestWall: number;
  #trackerWakeAt: number | undefined;
  /** The kinds of work that `advance` does in turn. Each returns whether it had something to do. */
  readonly #work: (() => boolean)[] = [
    () => this.#nextDueJob(),
    () => this.#nextRunTimer(),
    () => this.#nextSweep(),
    () => this.#nextThrottledJob(),
    () => advanceQueue(this.#state),
  ];

  constructor(settings: Settings, term: TermInfo, now: Time) {
    this.#state = new State(settings, term, now);
    this.#loader = new Loader(this.#state);
    this.#latestWall = now.wall;
  }

  load(key: string, value: Uint8Array): void {
    this.#loader.load(key, value);
  }

  activateNext(now: Time): boolean {
    return this.#step(now, () => this.#loader.activateNext());
  }

  handle(event: SchedulerEvent, now: Time): void {
    this.#step(now, (state) => {
      if (event.type === "subscribed") state.subscription = { number: state.subscription.number + 1, at: now.monotonic };
      if (event.type === "subscribed" || event.type === "disconnected") state.isConnected = event.type === "subscribed";
      if (event.type === "subscribed") state.localRegion = event.region;
      if (event.type === "offers") reviewOffered(state);
      if (event.type !== "update" || screenUpdate(state, event.status)) state.tracker.handle(event);
      // A later command or timer must see the launches and ends that this event has caused.
      this.#drainTracker();
    });
  }

  callFailed(call: TrackerCall, error: unknown): void {
    this.#state.tracker.callFailed(call, error);
  }

  /** Runs a function from commands.ts. */
  command<T>(now: Time, run: (state: State) => T): T {
    return this.#step(now, run);
  }

  /**
   * Does one piece of the work that is due, whose cost does not depend on the number of jobs. Returns whether there was any. Nothing
   * becomes due while there is no master: that time counts as an outage.
   */
  advance(now: Time): boolean {
    return this.#step(now, ({ isConnected }) => {
      for (let tried = 0; isConnected && tried < this.#work.length; tried += 1) {
        const work = this.#work.shift()!;
        this.#work.push(work);
        if (work()) return true;
      }
      return false;
    });
  }

  /** Returns the output since the last call. `wakeAt` is when to call `advance` again, in monotonic time. */
  take(now: Time): Output<string> {
    this.#step(now, () => this.#drainTracker());
    const state = this.#state;
    const { writes, calls, events } = state;
    [state.writes, state.calls, state.events] = [[], [], []];
    if (!state.isConnected) return { writes, calls, events, wakeAt: undefined };
    const dueInMs = state.sweeps.size > 0 ? 0 : Math.min(CLOCK_POLL_MS, (state.dueTimes.next() ?? Infinity) - now.wall);
    const wakeAt = Math.min(
      now.monotonic + dueInMs,
      state.runTimers.next() ?? Infinity,
      state.queue.wakeAt(),
      state.throttle.wakeAt(),
      this.#trackerWakeAt ?? Infinity,
    );
    return { writes, calls, events, wakeAt };
  }

  /** Returns the requests for the services framework since the last call. Pass each result to `finishLookup`. */
  takeLookups(): Lookup[] {
    return this.#state.lookups.splice(0);
  }

  set isStoreFull(isFull: boolean) {
    this.#state.isStoreFull = isFull;
  }

  /** The size to which the store may grow. */
  set storeBytes(bytes: number) {
    this.#state.usage.storeBytes = bytes;
  }

  /** In no particular order. */
  uploadedImages(): JobImage[] {
    const images = this.#state.jobs
      .values()
      .map(({ name, definition: { owner, spec } }) => ({ job: name, owner: owner.principal, reference: spec.container?.image ?? "" }));
    return images.filter(({ reference }) => isUploadedImage(reference)).toArray();
  }

  names(): string[] {
    return [...this.#state.jobs.keys()];
  }

  view(name: string, wall: number = this.#state.now.wall): JobView | undefined {
    const job = this.#state.jobs.get(name);
    return job && jobView(this.#state, job, wall);
  }

  demandOf(spec: JobSpec, wall: number): Demand {
    return demandOf(this.#state, spec, wall);
  }

  upcoming(name: string, count: number): number[] {
    const job = this.#state.jobs.get(name);
    return job === undefined ? [] : upcomingTimes(job, count);
  }

  hasDependents(name: string): boolean {
    const job = this.#state.jobs.get(name);
    return job !== undefined && childrenOf(this.#state, job) !== undefined;
  }

  counts(): ObjectCount[] {
    const { jobs, runs, runsByTaskId } = this.#state;
    return [
      ["job", "defined", jobs.size],
      ["run", "waiting", runs.size - runsByTaskId.size],
      ["run", "launched", runsByTaskId.size],
    ];
  }

  #step<T>(now: Time, run: (state: State) => T): T {
    const state = this.#state;
    state.now = now;
    if (now.wall < this.#latestWall - CLOCK_TOLERANCE_MS) {
      state.sweeps.set("all", { names: state.jobs.keys() });
      state.events.push("clock_set_back");
      this.#latestWall = now.wall;
    }
    this.#latestWall = Math.max(this.#latestWall, now.wall);
    const result = run(state);
    state.endStep();
    return result;
  }

  #drainTracker(): void {
    const state = this.#state;
    this.#trackerWakeAt = drainTracker(state.tracker, state.now.monotonic, state.calls, (change) => applyChange(state, change));
  }

  #nextDueJob(): boolean {
    const state = this.#state;
    const name = state.dueTimes.takeDue(state.now.wall);
    if (name === undefined) return false;
    const job = state.jobs.get(name)!;
    if (!state.throttle.defer(job, state.now.monotonic)) onDue(state, job);
    return true;
  }

  #nextThrottledJob(): boolean {
    const state = this.#state;
    const job = state.throttle.next(state.now.monotonic);
    if (job !== undefined && state.jobs.get(job.name) === job) {
      onDue(state, job);
      triggerIfReady(state, job);
    }
    return job !== undefined;
  }

  #nextRunTimer(): boolean {
    const state = this.#state;
    const key = state.runTimers.takeDue(state.now.monotonic);
    if (key !== undefined) reviewRun(state, state.runs.get(key)!);
    return key !== undefined;
  }

  #nextSweep(): boolean {
    const state = this.#state;
    const [cause, sweep] = state.sweeps.entries().next().value ?? [];
    if (cause === undefined || sweep === undefined) return false;
    const next = sweep.names.next();
    state.sweeps.delete(cause);
    if (next.done === true) return true;
    state.sweeps.set(cause, sweep);
    const job = state.jobs.get(next.value)!;
    followClockBack(state, job);
    if (job.definition.spec.parents === undefined) return true;
    wakeRuns(state, job);
    if (!state.throttle.defer(job, state.now.monotonic)) triggerIfReady(state, job);
    return true;
  }
}
