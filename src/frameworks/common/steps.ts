/** Long work is written as a generator that yields wherever it may be paused. `inTurns` runs it without blocking the event loop. */

export type Steps<Result> = Generator<void, Result>;

/** Work continues for this long before the event loop gets a turn. */
export const TURN_MS = 4;

/** Runs the work without pauses, for programs that serve no other requests. */
export function runToEnd<Result>(steps: Steps<Result>): Result {
  for (;;) {
    const step = steps.next();
    if (step.done === true) return step.value;
  }
}
