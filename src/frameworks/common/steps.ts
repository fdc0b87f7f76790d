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

/** Like `Array.from`, with a step for each item. */
export function* mapInSteps<Item, Result>(items: Iterable<Item>, transform: (item: Item) => Result): Steps<Result[]> {
  const results: Result[] = [];
  for (const item of items) {
    results.push(transform(item));
    yield;
  }
  return results;
}

/** Makes one step of work that is always short. */
// oxlint-disable-next-line require-yield -- a pause would gain nothing
export function* inOneStep<Result>(run: () => Result): Steps<Result> {
  return run();
}
