/** The logging level as Mesos counts it: 0 is the configured level, and higher values also log each task and message. */
import type { Clock } from "../../util/async/clock.ts";
import type { Logger } from "./logger.ts";

export class Verbosity {
  readonly #log: Logger;
  readonly #clock: Clock;
  readonly #configured: Logger["level"];
  #level = 0;
  #cancel: () => void = () => {};

  constructor(log: Logger, clock: Clock) {
    this.#log = log;
    this.#clock = clock;
    this.#configured = log.level;
  }

  get level(): number {
    return this.#level;
  }

  /** Reverts to the configured level after `forMs`. */
  set(level: number, forMs: number): void {
    this.#cancel();
    this.#level = level;
    this.#log.level = level > 0 ? "debug" : this.#configured;
    this.#cancel = level > 0 ? this.#clock.after(forMs, () => this.set(0, 0)) : () => {};
  }
}
