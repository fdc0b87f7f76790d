/** Runs a `TaskTracker` on a `SchedulerSession`. */
import { type Clock, systemClock } from "../../util/async/clock.ts";
import type { SchedulerEvent } from "../scheduler/events.ts";
import type { SchedulerSession } from "../scheduler/scheduler.ts";
import type { TaskTracker } from "./task-tracker.ts";
import type { TaskChange, TrackerCall } from "./types.ts";
import * as keys from "../option-keys.ts";
import { checkOptions } from "../unknown-options.ts";

/** Well below a session's default limit of pending calls, which leaves room for the program's own. */
const MAX_CALLS_IN_FLIGHT = 5_000;
/** Launches and kills outlast an outage of the masters: a launch that timed out would have an unknown outcome. */
const LONG_TIMEOUT_MS = 24 * 3_600_000;

export interface TrackerDriverOptions {
  /** Called for each change, in order, before `persist`. It may call the tracker. */
  readonly onChange?: (change: TaskChange) => void;
  /**
   * Stores changes. The launches, kills and acknowledgements that belong to them are sent only after it has resolved. It is called
   * with one batch at a time. If it rejects, nothing more is sent, and `run` rejects.
   */
  readonly persist?: (changes: readonly TaskChange[]) => Promise<void>;
  /** Called for each event of the session, before the tracker handles it. */
  readonly onEvent?: (event: SchedulerEvent) => void;
  /** Called for information: the tracker recovers from failed calls. */
  readonly onCallError?: (error: unknown, call: TrackerCall) => void;
  /** For tests. */
  readonly clock?: Clock;
}

/** The session must not use `autoAcknowledge` together with `persist` or `retainEnded`. */
export class TrackerDriver {
  readonly #session: SchedulerSession;
  readonly #tracker: TaskTracker;
  readonly #options: TrackerDriverOptions;
  readonly #clock: Clock;
  #inFlight: number = 0;
  #onCallSettled: () => void = () => {};
  #flushing: Promise<void> | undefined;
  #hasOutput: boolean = false;
  #timer: { readonly at: number; readonly cancel: () => void } | undefined;
  #isStopped: boolean = true;
  #failure: { readonly error: unknown } | undefined;
  /** Wakes `run` to check whether it is over. */
  #wake: () => void = () => {};
  /** A read can outlive `run`. The next `run` continues with it. */
  #isReading: boolean = false;
  #arrived: Promise<IteratorResult<SchedulerEvent>> | undefined;

  constructor(session: SchedulerSession, tracker: TaskTracker, options: TrackerDriverOptions = {}) {
    checkOptions("TrackerDriver", options, keys.TRACKER_DRIVER);
    this.#session = session;
    this.#tracker = tracker;
    this.#options = options;
    this.#clock = options.clock ?? systemClock;
    tracker.onOutput = (): void => this.#schedule();
  }

  /**
   * Handles the session's events until the session ends, or until `until` returns true and all calls have been answered. It can
   * then be called again, but no other loop may read the events. Rejects with the error of the session, of `persist` or of a callback.
   */
  async run(options: { readonly until?: () => boolean } = {}): Promise<void> {
    checkOptions("TrackerDriver.run", options, keys.TRACKER_RUN);
    const { until } = options;
    const events = this.#session.events[Symbol.asyncIterator]();
    this.#isStopped = false;
    this.#schedule();
    try {
      for (;;) {
        if (this.#failure !== undefined) throw this.#failure.error;
        if (this.#flushing === undefined && this.#inFlight === 0 && until?.() === true) return;
        const next = await this.#eventOrWake(events);
        if (next?.done === true) break;
        if (next === undefined) continue;
        this.#options.onEvent?.(next.value);
        this.#tracker.handle(next.value);
      }
      await this.#flushing;
      if (this.#failure !== undefined) throw (this.#failure as { readonly error: unknown }).error;
    } finally {
      this.#isStopped = true;
      this.#setTimer(undefined);
    }
  }

  /** Resolves when the tracker's output so far has been stored and sent, or when the driver has stopped. */
  async flush(): Promise<void> {
    await this.#flushing;
  }

  /** Avoids `Promise.race`, which would leave a reaction on the pending read for every wake-up. */
  #eventOrWake(events: AsyncIterator<SchedulerEvent>): Promise<IteratorResult<SchedulerEvent> | undefined> {
    if (this.#arrived !== undefined) {
      const arrived = this.#arrived;
      [this.#arrived, this.#isReading] = [undefined, false];
      return arrived;
    }
    if (!this.#isReading) {
      this.#isReading = true;
      const read = events.next();
      const onSettled = (): void => {
        this.#arrived = read;
        this.#wake();
      };
      read.then(onSettled, onSettled);
    }
    return new Promise((resolve) => (this.#wake = (): void => resolve(undefined)));
  }

  #schedule(): void {
    this.#hasOutput = true;
    if (this.#flushing === undefined && this.#isRunning) this.#flushing = this.#flushAll();
  }

  get #isRunning(): boolean {
    return !this.#isStopped && this.#failure === undefined;
  }

  async #flushAll(): Promise<void> {
    // Lets the caller finish, so that the tasks that it adds together are handled together.
    await Promise.resolve();
    try {
      while (this.#hasOutput && this.#isRunning) await this.#flushBatch();
    } catch (error) {
      this.#failure = { error };
    }
    this.#flushing = undefined;
    this.#wake();
  }

  async #flushBatch(): Promise<void> {
    this.#hasOutput = false;
    const { changes, calls, wakeAt } = this.#tracker.take(this.#clock.now());
    this.#setTimer(wakeAt);
    for (const change of changes) this.#options.onChange?.(change);
    if (changes.length > 0 && this.#options.persist !== undefined) await this.#options.persist(changes);
    for (const call of calls) {
      if (this.#inFlight >= MAX_CALLS_IN_FLIGHT) await new Promise<void>((resolve) => (this.#onCallSettled = resolve));
      this.#send(call);
    }
  }

  #send(call: TrackerCall): void {
    this.#inFlight += 1;
    void makeCall(this.#session, call)
      .catch((error: unknown) => {
        this.#tracker.callFailed(call, error);
        this.#options.onCallError?.(error, call);
      })
      .catch((error: unknown) => void (this.#failure ??= { error }))
      .then(() => {
        this.#inFlight -= 1;
        this.#onCallSettled();
        this.#wake();
      });
  }

  #setTimer(at: number | undefined): void {
    if (at === this.#timer?.at) return;
    this.#timer?.cancel();
    this.#timer = undefined;
    if (at === undefined) return;
    const cancel = this.#clock.after(at - this.#clock.now(), () => {
      this.#timer = undefined;
      this.#schedule();
    });
    this.#timer = { at, cancel };
  }
}

/** Resolves when a session's launches so far have been answered. */
const pendingLaunches = new WeakMap<SchedulerSession, Promise<void>>();

/** Makes one of a tracker's calls. Pass a rejection to `TaskTracker.callFailed`. */
export async function makeCall(session: SchedulerSession, call: TrackerCall): Promise<void> {
  switch (call.type) {
    case "accept": {
      const accepted = session.accept(call.offerId, call.operations, {
        ...call.trace,
        timeoutMs: LONG_TIMEOUT_MS,
        refuseSeconds: call.refuseSeconds,
      });
      const answered = Promise.allSettled([pendingLaunches.get(session), accepted]).then(() => {});
      pendingLaunches.set(session, answered);
      return accepted;
    }
    case "decline":
      return session.decline(call.offerId, { refuseSeconds: call.refuseSeconds });
    case "kill":
      return session.kill(call.taskId, {
        ...call.trace,
        timeoutMs: LONG_TIMEOUT_MS,
        graceMs: call.graceMs,
        ...(call.agentId !== undefined && { agentId: call.agentId }),
      });
    case "acknowledge":
      return session.acknowledge(call.status);
    case "reconcile":
      // A launch that is retried (10.8) can be overtaken. Its tasks would then be reported as unknown before they are dropped.
      await pendingLaunches.get(session);
      return session.reconcile(call.tasks);
    case "claim":
      return session.claim(call.claims, { timeoutMs: LONG_TIMEOUT_MS });
    case "revive":
      return session.revive();
    case "suppress":
      return session.suppress();
  }
}
