/**
 * Ends open requests whose caller has lost access (1.7). Credentials expire, and files and revocations change in many places,
 * so the watch polls instead of subscribing to each of them.
 */
import { backgroundClock, type Clock, untilTick } from "../util/async/clock.ts";
import type { AccessCheck, AccessError } from "../core/model/access/access.ts";
import type { EdgeCaller } from "../core/model/access/caller.ts";

const INTERVAL_MS = 1_000;
/** A sweep yields to the event loop after this long, because a master has a stream for each agent. */
const SLICE_MS = 5;

interface Watched {
  readonly check: AccessCheck;
  readonly onLost: (error: AccessError) => void;
  /** When the check began to fail, in monotonic milliseconds. */
  failingSince: number | undefined;
}

export class AccessWatch {
  readonly #clock: Clock;
  readonly #watched = new Set<Watched>();
  #isScheduled = false;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Calls `onLost` at most once, and never synchronously. Returns a function that stops the watch. */
  watch(check: AccessCheck, onLost: (error: AccessError) => void): () => void {
    const watched: Watched = { check, onLost, failingSince: undefined };
    this.#watched.add(watched);
    this.#schedule();
    return () => void this.#watched.delete(watched);
  }

  #schedule(): void {
    if (this.#isScheduled || this.#watched.size === 0) return;
    this.#isScheduled = true;
    this.#clock.after(untilTick(this.#clock, INTERVAL_MS), () => this.#sweep(this.#watched.values()));
  }

  #sweep(remaining: Iterator<Watched>): void {
    const startedAt = this.#clock.now();
    for (let now = startedAt; now - startedAt < SLICE_MS; now = this.#clock.now()) {
      const next = remaining.next();
      if (next.done === true) {
        this.#isScheduled = false;
        return this.#schedule();
      }
      this.#check(next.value, now);
    }
    // A timer, because an unreferenced immediate does not wake an idle event loop.
    this.#clock.after(1, () => this.#sweep(remaining));
  }

  #check(watched: Watched, now: number): void {
    const error = watched.check();
    watched.failingSince = error && (watched.failingSince ?? now);
    if (error === undefined || now - watched.failingSince! < (error.graceMs ?? 0)) return;
    this.#watched.delete(watched);
    watched.onLost(error);
  }
}

/** Shared by all servers of this process. */
export const accessWatch: AccessWatch = new AccessWatch(backgroundClock);

/** The caller of one request. Its `recheck` covers the credentials and every permission that the request has needed so far. */
export function forRequest(caller: EdgeCaller): EdgeCaller & { readonly recheck: AccessCheck } {
  const checks: AccessCheck[] = caller.recheck === undefined ? [] : [caller.recheck];
  const recheck: AccessCheck = () => {
    for (const check of checks) {
      const error = check();
      if (error !== undefined) return error;
    }
    return undefined;
  };
  return { ...caller, recheck, keepChecking: (check) => void checks.push(check) };
}
