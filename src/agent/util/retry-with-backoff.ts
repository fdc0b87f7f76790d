import { delay } from "../../util/async/abort.ts";
import { backoff } from "../../util/base/backoff.ts";
import type { Clock } from "../../util/async/clock.ts";

export interface RetryOptions {
  readonly clock: Clock;
  readonly random: { uniform(): number };
  readonly signal: AbortSignal;
  readonly onProblem: (error: unknown) => void;
}

/** Retries with exponential backoff until an attempt succeeds. Rejects only with the signal's reason. */
export async function retryWithBackoff<T>(attempt: () => Promise<T>, { clock, random, signal, onProblem }: RetryOptions): Promise<T> {
  for (const pause of backoff({ baseMs: 200, maxMs: 10_000, minMs: 50, random: () => random.uniform() })) {
    try {
      return await attempt();
    } catch (error) {
      onProblem(error);
    }
    await delay(pause, signal, clock);
  }
  throw new Error("unreachable");
}
