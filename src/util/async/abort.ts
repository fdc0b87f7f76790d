/**
 * Waiting that can be given up. A signal made here lets go of its parents and its timer when it is disposed, so a
 * long-lived parent does not gather a listener per request.
 */

import { backgroundClock, systemClock, type Clock } from "./clock.ts";
import { afterTick } from "./ticks.ts";
import { startTimeout } from "./timeout.ts";

/**
 * Calls `act` when the signal fires, and at once if it has fired already: an aborted signal tells late listeners
 * nothing. Returns what ends the listening. Undefined never fires.
 */
export function onAbort(signal: AbortSignal | undefined, act: () => void): () => void {
  if (signal?.aborted) {
    act();
    return () => {};
  }
  signal?.addEventListener("abort", act, { once: true });
  return () => signal?.removeEventListener("abort", act);
}

/** The promise's outcome, or the signal's reason if that comes first; the work itself is not ended. */
export function abortable<T>(promise: Promise<T>, signal: AbortSignal): Promise<T> {
  return new Promise((resolve, reject) => {
    const stopListening = onAbort(signal, () => reject(signal.reason));
    promise.then(resolve, reject).finally(stopListening);
  });
}

/** Throws the signal's reason when it has already fired. Otherwise resolves after `ms`, or rejects with the reason. */
export function delay(ms: number, signal?: AbortSignal, clock: Clock = systemClock): Promise<void> {
  return waitFor((callback) => clock.after(ms, callback), signal);
}

/** The pause of periodic work: like `delay`, but it may end early to share a wake-up (see ticks.ts). */
export function nextTick(ms: number, signal: AbortSignal, clock: Clock = systemClock): Promise<void> {
  return waitFor((callback) => afterTick(clock, ms, callback), signal);
}

function waitFor(startTimer: (callback: () => void) => () => void, signal: AbortSignal | undefined): Promise<void> {
  const { promise, resolve, reject } = Promise.withResolvers<void>();
  if (signal?.aborted) {
    reject(signal.reason);
    return promise;
  }
  const cancel = startTimer(() => {
    stopListening();
    resolve();
  });
  const stopListening = onAbort(signal, () => {
    cancel();
    reject(signal!.reason);
  });
  return promise;
}

/** Runs `step`, pauses for at most the milliseconds that it returns, and starts again. Resolves after the signal has fired; rejects if a step does. */
export async function repeat(signal: AbortSignal, clock: Clock, step: () => Promise<number>): Promise<void> {
  while (!signal.aborted) await nextTick(await step(), signal, clock).catch(() => {});
}

/** A signal with a lifetime: `using scope = withDeadline(...)`. After disposal it never fires. */
export interface ScopedSignal extends Disposable {
  readonly signal: AbortSignal;
}

/** Fires when the first of `signals` does, with its reason. Undefined members are skipped. */
export function anySignal(signals: readonly (AbortSignal | undefined)[]): ScopedSignal {
  const controller = new AbortController();
  const present = signals.filter((signal) => signal !== undefined);
  const dispose = (): void => {
    for (const signal of present) signal.removeEventListener("abort", fire);
  };
  const fire = (event: Event): void => {
    dispose();
    controller.abort((event.target as AbortSignal).reason);
  };
  const fired = present.find((signal) => signal.aborted);
  if (fired !== undefined) controller.abort(fired.reason);
  else for (const signal of present) signal.addEventListener("abort", fire, { once: true });
  return { signal: controller.signal, [Symbol.dispose]: dispose };
}

function timeoutError(ms: number): DOMException {
  return new DOMException(`no answer within ${ms} ms`, "TimeoutError");
}

/** Like `AbortSignal.timeout`, but with `startTimeout`. Its timers cannot be cancelled, so periodic work uses `withDeadline`. */
export function timeoutSignal(ms: number): AbortSignal {
  const timeout = new AbortController();
  startTimeout(ms, () => timeout.abort(timeoutError(ms)), backgroundClock);
  return timeout.signal;
}

/** Fires with `signal`'s reason, or with a `TimeoutError` after a timeout of `ms` (see `startTimeout`), whichever comes first. */
export function withDeadline(
  signal: AbortSignal | undefined,
  ms: number,
  clock: Clock = systemClock,
): ScopedSignal {
  const timeout = new AbortController();
  const cancel = startTimeout(ms, () => timeout.abort(timeoutError(ms)), clock);
  const either = anySignal([signal, timeout.signal]);
  onAbort(either.signal, cancel);
  return {
    signal: either.signal,
    [Symbol.dispose]: () => {
      cancel();
      either[Symbol.dispose]();
    },
  };
}
