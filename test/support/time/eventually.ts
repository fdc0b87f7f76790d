import { setTimeout as delay } from "node:timers/promises";
import { WAIT_TIMEOUT_MS } from "./timeouts.ts";

const LOOK_MS = 25;
const LOOK_MAX_MS = 300;

/**
 * For what nobody announces (files, processes, answers): asks again until the answer is neither undefined nor false, and
 * resolves with it. Rejects, with the reason given, when that takes too long. A failed question counts as no answer yet.
 */
export async function eventually<T>(reason: string, ask: () => T | Promise<T>, timeoutMs = WAIT_TIMEOUT_MS): Promise<Exclude<T, undefined | false>> {
  const start = performance.now();
  for (;;) {
    let failure: unknown;
    try {
      const answer = await ask();
      if (answer !== undefined && answer !== false) return answer as Exclude<T, undefined | false>;
    } catch (error) {
      failure = error;
    }
    const waited = performance.now() - start;
    if (waited > timeoutMs) {
      // AVA does not print the cause of an error.
      const detail = failure instanceof Error ? `; the last attempt failed: ${failure.message}` : "";
      throw new Error(`not within ${timeoutMs} ms: ${reason}${detail}`, { cause: failure });
    }
    // Questions to a cluster take processor time: what takes long is asked for less often.
    await delay(Math.min(Math.max(LOOK_MS, waited / 4), LOOK_MAX_MS));
  }
}
