/** The client of one long poll of the services framework: it sends polls, pauses between retries, and reports a lasting outage. */
import type { ServicesApi } from "../../core/interfaces/services-api.ts";
import { abortable, anySignal, delay, withDeadline } from "../../util/async/abort.ts";
import type { Clock } from "../../util/async/clock.ts";

export interface FollowerOptions {
  readonly api: Pick<ServicesApi, "call">;
  readonly agentId: () => string;
  readonly clock: Clock;
  /** Called once for as long as the framework does not respond. */
  readonly onUnreachable: (error: unknown) => void;
  /** Called after `onUnreachable`, when the framework responds again or is no longer needed. */
  readonly onRecovered?: () => void;
}

interface Endpoint {
  readonly path: string;
  readonly retryMs: number;
}

/** Longer than the framework holds a poll. */
const POLL_TIMEOUT_MS = 30_000;
/** A takeover by a standby takes less than this, and is not reported. Behind a firewall, each attempt takes seconds. */
const QUIET_MS = 15_000;

export class Follower<Request extends { readonly agentId: string }> {
  readonly #options: FollowerOptions;
  readonly #endpoint: Endpoint;
  #interruption = new AbortController();
  #outage: { readonly since: number; isReported: boolean } | undefined;

  constructor(options: FollowerOptions, endpoint: Endpoint) {
    this.#options = options;
    this.#endpoint = endpoint;
  }

  get isFailing(): boolean {
    return this.#outage !== undefined;
  }

  /** Repeats `round` until the signal fires, and then rejects with its reason. The round's signal also fires on `interrupt`. */
  async run(signal: AbortSignal, round: (interruption: AbortSignal) => Promise<void>): Promise<never> {
    for (;;) {
      signal.throwIfAborted();
      this.#interruption = new AbortController();
      using either = anySignal([signal, this.#interruption.signal]);
      await round(either.signal);
    }
  }

  interrupt(): void {
    this.#interruption.abort();
  }

  /** Returns undefined if the agent has no id yet, the call or `read` has failed, or the signal has fired. */
  async poll<T>(
    request: Omit<Request, "agentId">,
    read: (reply: unknown) => T | Promise<T>,
    signal: AbortSignal,
    timeoutMs: number = POLL_TIMEOUT_MS,
  ): Promise<T | undefined> {
    const { api, agentId, clock } = this.#options;
    const body = { agentId: agentId(), ...request };
    // An agent that registers again can have runs before it has an id.
    if (body.agentId === "") return undefined;
    using deadline = withDeadline(signal, timeoutMs, clock);
    try {
      const result = await read(await api.call({ method: "POST", path: this.#endpoint.path, body, reusesConnection: true, signal: deadline.signal }));
      this.endOutage();
      return result;
    } catch (error) {
      if (!signal.aborted) this.#noteFailure(error);
      return undefined;
    }
  }

  /** Resolves when a retry is due, or the signal has fired. */
  pause(signal: AbortSignal): Promise<void> {
    return delay(this.#endpoint.retryMs, signal, this.#options.clock).catch(() => {});
  }

  /** Resolves when the signal has fired. It has no timer. */
  idle(signal: AbortSignal): Promise<void> {
    this.endOutage();
    return abortable(new Promise<void>(() => {}), signal).catch(() => {});
  }

  endOutage(): void {
    if (this.#outage?.isReported === true) this.#options.onRecovered?.();
    this.#outage = undefined;
  }

  #noteFailure(error: unknown): void {
    const now = this.#options.clock.now();
    this.#outage ??= { since: now, isReported: false };
    if (this.#outage.isReported || now - this.#outage.since < QUIET_MS) return;
    this.#outage.isReported = true;
    this.#options.onUnreachable(error);
  }
}
