import { MesarchError } from "../../util/base/errors.ts";
import { schedulingFingerprint } from "../containers/statistics/usage.ts";

/**
 * Detects a process tree that is blocked on an unresponsive disk or file server. It counts checks instead of measuring time,
 * because this process may itself be paused.
 */
export class StallDetector {
  readonly #pid: () => number | undefined;
  readonly #maxIdleChecks: number;
  #lastActivity: string | undefined;
  #idleChecks = 0;

  /** `pid` returns the root of the tree once it has started. `maxIdleChecks` consecutive checks without progress are a stall. */
  constructor(pid: () => number | undefined, maxIdleChecks: number) {
    this.#pid = pid;
    this.#maxIdleChecks = maxIdleChecks;
  }

  /** Throws `unavailable` if the processes have stalled. */
  check(): void {
    const pid = this.#pid();
    const activity = pid === undefined ? undefined : schedulingFingerprint(pid);
    this.#idleChecks = activity !== undefined && activity === this.#lastActivity ? this.#idleChecks + 1 : 0;
    this.#lastActivity = activity;
    if (this.#idleChecks >= this.#maxIdleChecks)
      throw new MesarchError("unavailable", "the fetch has stalled: a disk or file server is not responding", {
        remedy: "Check the file systems on the agent's host.",
      });
  }
}
