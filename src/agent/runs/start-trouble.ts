import { backoffMs } from "../../util/base/backoff.ts";

/** In a row, after which nothing is started for a while. */
const FAILURES = 3;
const FIRST_PAUSE_MS = 5_000;
const LAST_PAUSE_MS = 60_000;

/**
 * Starts that fail one after the other because of the host, not of what is started: a disk that takes nothing, no process
 * left. After some of them none is tried for a while; the next one then shows whether that is over.
 */
export class StartTrouble {
  #failures = 0;
  #reason = "";
  #pauses = 0;
  #until = -Infinity;

  /** Why nothing is started now; undefined if it may be tried. */
  refusal(now: number): string | undefined {
    if (now >= this.#until) return undefined;
    return `Not started, because the last ${this.#failures} starts on this host failed. The last error: ${this.#reason}`;
  }

  failed(reason: string, now: number): void {
    this.#failures += 1;
    this.#reason = reason;
    // Those that were under way when a pause began make it no longer.
    if (this.#failures < FAILURES || now < this.#until) return;
    this.#until = now + backoffMs(this.#pauses, FIRST_PAUSE_MS, LAST_PAUSE_MS);
    this.#pauses += 1;
  }

  succeeded(): void {
    this.#failures = 0;
    this.#pauses = 0;
    this.#until = -Infinity;
  }
}
