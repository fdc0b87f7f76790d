/**
 * Time as a port: everything outside the pure machines that reads a clock or waits takes one of these, so that tests
 * and the simulation can move time by hand (see manual-clock.ts).
 */

import { TIMEOUT_SCALE_VARIABLE } from "../base/without-settings.ts";

export interface Clock {
  /** Monotonic milliseconds, with a fraction, from an arbitrary start. For every duration and deadline. */
  now(): number;
  /** Milliseconds since the Unix epoch. For people and records only: it can jump. */
  wall(): number;
  /**
   * Calls `callback` once, not before `ms` milliseconds from now; at the next turn of the event loop for 0 or less.
   * Returns the function that cancels it; cancelling twice or late does nothing.
   */
  after(ms: number, callback: () => void): () => void;
  /** Set if `untilTick` aligns periodic work. Simulated clocks leave it out, so that tests cover unaligned timers too. */
  readonly alignsTicks?: boolean;
  /** Set on real clocks, whose timeouts do not count stalls (timeout.ts). It is the factor for fixed limits: 1, except in tests. */
  readonly timeoutScale?: number;
}

/**
 * Returns the milliseconds until periodic work runs next, which is never more than its period. Ticks are multiples of the period
 * on the wall clock, so the timers of one process, and the messages that the other masters send on theirs, share one wake-up.
 * At rest, waking up with cold caches costs more than the work.
 */
export function untilTick(clock: Clock, periodMs: number): number {
  return clock.alignsTicks === true ? periodMs - (Math.abs(Math.floor(clock.wall())) % periodMs) : periodMs;
}

/** Node fires a longer timer at once; such a wait is made of several. About 24.8 days. */
const MAX_TIMER_MS = 2 ** 31 - 1;

/** `hold`: what is done with each timer. */
function clockWith(hold: <T extends NodeJS.Timeout | NodeJS.Immediate>(timer: T) => T): Clock {
  return {
    now: () => performance.now(),
    wall: () => Date.now(),
    alignsTicks: true,
    timeoutScale: Math.max(1, Number(process.env[TIMEOUT_SCALE_VARIABLE]) || 1),

    after(ms, callback) {
      if (!(ms > 0)) {
        const immediate = hold(setImmediate(callback));
        return () => clearImmediate(immediate);
      }
      const due = performance.now() + ms;
      let timer: NodeJS.Timeout;
      const wait = (left: number): void => {
        // Rounded up, and checked again on firing: Node's timers count whole milliseconds and may be a fraction early.
        const fire = (): void => {
          const rest = due - performance.now();
          if (rest > 0) wait(rest);
          else callback();
        };
        timer = hold(setTimeout(fire, Math.min(Math.ceil(left), MAX_TIMER_MS)));
      };
      wait(ms);
      return () => clearTimeout(timer);
    },
  };
}

export const systemClock: Clock = clockWith((timer) => timer);

/** The same for what goes on beside all else: a process that waits for nothing but this ends. */
export const backgroundClock: Clock = clockWith((timer) => {
  timer.unref();
  return timer;
});
