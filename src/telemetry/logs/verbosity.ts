/** How much is logged, as Mesos counts it: 0 is what the configuration says, more also tells of each task and message. */
import type { Clock } from "../../async/clock.ts";
import type { Logger } from "./logger.ts";

export class Verbosity {
  readonly #log: Logger;
  readonly #clock: Clock;
  readonly #usual: Logger["level"];
  #level = 0;
  #cancel: () => void = () => {};

  constructor(log: Logger, clock: Clock) {
    this.#log = log;
    this.#clock = clock;
    this.#usual = log.level;
  }

  get level(): number {
    return this.#level;
  }

  /** For so long; then it is as usual again. */
  set(level: number, forMs: number): void {
    this.#cancel();
    this.#level = level;
    this.#log.level = level > 0 ? "debug" : this.#usual;
    this.#cancel = level > 0 ? this.#clock.after(forMs, () => this.set(0, 0)) : () => {};
  }
}
