/**
 * Timeouts: limits on how long this process waits for another one. They do not count this process's own stalls, during which it
 * could neither send a request nor read the response. Leases, schedules and pauses need real time, and use `Clock.after`.
 */
import { type Clock, systemClock } from "./clock.ts";

const SLICES = 10;

/**
 * Calls `onTimeout` after `ms` milliseconds, and returns the function that cancels it.
 *
 * The time passes in ten consecutive timers, and a timer that fires late counts only for its planned length. For example, a
 * timeout of 2 s has slices of 200 ms. If the process freezes for a minute during the second slice, 1.6 s are left afterwards.
 * A timeout that is cancelled in its first slice, as nearly all are, costs one timer.
 *
 * On a clock without `timeoutScale`, such as a simulated one, this is a single timer.
 */
export function startTimeout(ms: number, onTimeout: () => void, clock: Clock = systemClock): () => void {
  if (clock.timeoutScale === undefined) return clock.after(ms, onTimeout);
  const sliceMs = Math.ceil(ms / SLICES);
  let remainingMs = ms;
  let cancel = clock.after(sliceMs, function endSlice(): void {
    remainingMs -= sliceMs;
    if (remainingMs > 0) cancel = clock.after(Math.min(sliceMs, remainingMs), endSlice);
    // Node runs timers before it reads sockets, so the response may have arrived already.
    else cancel = systemClock.after(0, onTimeout);
  });
  return () => cancel();
}

/**
 * Multiplies a fixed limit by the scale for tests. Use it where expiry makes an operation fail. Do not use it for a limit that
 * the user chose, or for one whose expiry starts a retry or a failover, because tests wait for those to expire.
 */
export function scaled(ms: number, clock: Clock = systemClock): number {
  return ms * (clock.timeoutScale ?? 1);
}
