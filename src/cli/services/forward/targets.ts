/** Follows the instance that gets new connections. */
import type { InstanceView } from "../../../frameworks/services/views.ts";
import { abortable, withDeadline } from "../../../util/async/abort.ts";
import { type Clock, systemClock } from "../../../util/async/clock.ts";
import { errorTable, toMesarchError } from "../../../util/base/errors.ts";
import type { TaskLocation } from "../../task/task-session.ts";

export interface Target {
  readonly instance: InstanceView;
  readonly location: TaskLocation;
}

/** Connections within this time share one lookup. */
const FRESH_MS = 500;
/** After this time without an answer, a connection goes to the last known instance. */
const LOOKUP_MS = 2_000;

export class Targets {
  readonly #lookUp: (last: Target) => Promise<Target>;
  readonly #clock: Clock;
  #last: Target;
  #lookup: Promise<Target> | undefined;
  #startedAt: number;

  constructor(first: Target, lookUp: (last: Target) => Promise<Target>, clock: Clock = systemClock) {
    this.#last = first;
    this.#lookUp = lookUp;
    this.#clock = clock;
    this.#startedAt = clock.now();
  }

  /** Forwarding continues while the masters or the services framework are down. Rejects if they report no instance, or refuse the caller. */
  async current(signal: AbortSignal): Promise<Target> {
    if (this.#lookup === undefined && this.#clock.now() - this.#startedAt < FRESH_MS) return this.#last;
    this.#lookup ??= this.#refresh();
    using deadline = withDeadline(signal, Math.max(1, this.#startedAt + LOOKUP_MS - this.#clock.now()), this.#clock);
    try {
      return await abortable(this.#lookup, deadline.signal);
    } catch (error) {
      if (!errorTable[toMesarchError(error).code].retryable) throw error;
      return this.#last;
    }
  }

  async #refresh(): Promise<Target> {
    this.#startedAt = this.#clock.now();
    try {
      return (this.#last = await this.#lookUp(this.#last));
    } finally {
      this.#lookup = undefined;
    }
  }
}
