/**
 * The timers of periodic work. At rest, waking up costs more than the work, so a pause ends at the last tick before it is due, and
 * all pauses that end at one tick share one timer. Ticks count from the start of the process, so hosts do not call a server together.
 *
 *   the pause is a multiple of    it ends at a multiple of
 *   1 s                           1 s
 *   500 ms                        500 ms
 *   250 ms                        250 ms
 *   none of these                 it is not shortened
 *
 * Masters use `untilTick` for their heartbeats, which also aligns them with each other.
 */
import type { Clock } from "./clock.ts";

const TICKS_MS = [1_000, 500, 250];

interface SharedTimer {
  readonly callbacks: Set<() => void>;
  readonly cancel: () => void;
}

/** For each clock, by the time of the tick. */
const timers = new WeakMap<Clock, Map<number, SharedTimer>>();

/** Like `Clock.after`, but it may call back up to a second early. */
export function afterTick(clock: Clock, ms: number, callback: () => void): () => void {
  const tickMs = TICKS_MS.find((each) => ms > 0 && ms % each === 0);
  if (tickMs === undefined || clock.alignsTicks !== true) return clock.after(ms, callback);
  const { callbacks, cancel } = timerAt(clock, Math.floor((clock.now() + ms) / tickMs) * tickMs);
  const own = (): void => callback();
  callbacks.add(own);
  return () => {
    if (callbacks.delete(own) && callbacks.size === 0) cancel();
  };
}

/** Like `setInterval`. */
export function everyTick(clock: Clock, ms: number, callback: () => void): Disposable {
  let cancel = afterTick(clock, ms, function tick(): void {
    cancel = afterTick(clock, ms, tick);
    callback();
  });
  return { [Symbol.dispose]: () => cancel() };
}

function timerAt(clock: Clock, at: number): SharedTimer {
  const pending = timers.getOrInsertComputed(clock, () => new Map<number, SharedTimer>());
  const existing = pending.get(at);
  if (existing !== undefined) return existing;
  const callbacks = new Set<() => void>();
  const cancelTimer = clock.after(at - clock.now(), () => {
    pending.delete(at);
    for (const callback of callbacks) callback();
  });
  const cancel = (): void => {
    pending.delete(at);
    cancelTimer();
  };
  pending.set(at, { callbacks, cancel });
  return { callbacks, cancel };
}
