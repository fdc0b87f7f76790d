import { MesarchError } from "../base/errors.ts";
import { turnsOf } from "../containers/statistics/usage.ts";

/** Finds processes that wait for a disk or a file server that does not answer. It counts looks: time may pass while this process stands still itself. */
export class StandstillWatch {
  readonly #pid: () => number | undefined;
  readonly #most: number;
  #seen: string | undefined;
  #looks = 0;

  /** `pid`: of the process that started the others, once it is there. `most`: looks that may find nothing new. */
  constructor(pid: () => number | undefined, most: number) {
    this.#pid = pid;
    this.#most = most;
  }

  /** Throws if they have stood still for too long. */
  look(): void {
    const pid = this.#pid();
    const seen = pid === undefined ? undefined : turnsOf(pid);
    this.#looks = seen !== undefined && seen === this.#seen ? this.#looks + 1 : 0;
    this.#seen = seen;
    if (this.#looks >= this.#most)
      throw new MesarchError("unavailable", "the fetch has stalled: a disk or file server is not responding", {
        remedy: "Check the file systems on the agent's host.",
      });
  }
}
