/** Decides which failures of an HTTP server, such as an image registry, are retried, and when. */
import { backoff } from "../../util/base/backoff.ts";
import { systemRandom } from "../../util/async/system-random.ts";
import { type ErrorCode, type ErrorDetail, MesarchError } from "../../util/base/errors.ts";
import { parseRetryAfter } from "../../util/net/retry-after.ts";

/** With pauses of up to 0.5, 1, 2, 4 and 8 s, these outlast the restart of a registry or its load balancer. */
const MAX_ATTEMPTS = 6;

/** A failure that may not recur if the request is repeated. */
export class TemporaryError extends MesarchError {
  /** The pause that the server asked for. */
  readonly retryAfterMs: number;

  constructor(code: ErrorCode, message: string, detail: ErrorDetail & { readonly retryAfterMs?: number } = {}) {
    super(code, message, detail);
    this.retryAfterMs = detail.retryAfterMs ?? 0;
  }
}

/** 501 and 505 state what the server does not support, which a retry does not change. */
export function isTemporaryStatus(status: number): boolean {
  return status === 408 || status === 429 || (status >= 500 && status !== 501 && status !== 505);
}

/** Parses Retry-After, which is a number of seconds or a date. Returns 0 if it is absent or invalid. */
export function retryAfterMs(header: string | undefined, wallMs: number): number {
  return parseRetryAfter(header, undefined, wallMs) ?? 0;
}

/** Limits the retries of one request, in number and in the sum of their pauses. */
export class RetryBudget {
  /** The jitter keeps the agents of a cluster from retrying at the same moment. */
  readonly #pauses = backoff({ baseMs: 500, maxMs: 8_000, random: () => 0.75 + systemRandom.uniform() / 4 });
  #remainingMs: number;
  #attempts = 0;

  constructor(maxTotalMs: number) {
    this.#remainingMs = maxTotalMs;
  }

  /** Records a failed attempt. Returns the pause before the next one, or undefined if the budget does not allow another. */
  nextPauseMs(requestedMs: number): number | undefined {
    const pauseMs = Math.max(this.#pauses.next().value, requestedMs);
    this.#attempts += 1;
    this.#remainingMs -= pauseMs;
    return this.#attempts < MAX_ATTEMPTS && this.#remainingMs >= 0 ? pauseMs : undefined;
  }
}
