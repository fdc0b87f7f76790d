import { anySignal, delay } from "../../util/async/abort.ts";
import type { Clock } from "../../util/async/clock.ts";

/** Runs `check` before the work and then every `everyMs`. A later check that fails aborts the work's signal with its error. */
export async function runWithPeriodicCheck<T>(
  check: () => Promise<void>,
  everyMs: number,
  work: (signal: AbortSignal) => Promise<T>,
  signal: AbortSignal,
  clock: Clock,
): Promise<T> {
  await check();
  const [failed, done] = [new AbortController(), new AbortController()];
  const watch = async (): Promise<never> => {
    for (;;) {
      await delay(everyMs, done.signal, clock);
      await check();
    }
  };
  watch().catch((error: unknown) => failed.abort(error));
  using either = anySignal([signal, failed.signal]);
  try {
    return await work(either.signal);
  } finally {
    done.abort();
  }
}
