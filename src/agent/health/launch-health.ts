/** Finds out whether this host can start tasks (8.21). The tasks that it has are not affected, so nothing is replaced. */
import { repeat } from "../../util/async/abort.ts";
import type { Clock } from "../../util/async/clock.ts";

const INTERVAL_MS = 3_000;

export interface LaunchHealthOptions {
  /** Returns what the host has run out of, as a cause. Never rejects. */
  readonly findShortage: () => Promise<string | undefined>;
  /** Tries an empty container. Absent if the host runs none. */
  readonly runtimeHangs?: ((signal: AbortSignal) => Promise<boolean>) | undefined;
  readonly clock: Clock;
  readonly onProblem: (problem: unknown) => void;
}

export class LaunchHealth {
  readonly #options: LaunchHealthOptions;
  #shortage: string | undefined;
  #isRuntimeSuspect = false;
  #isRuntimeHung = false;

  constructor(options: LaunchHealthOptions) {
    this.#options = options;
  }

  /** Completes "HOST gets no new tasks, because …". */
  get cause(): string | undefined {
    return this.#shortage ?? (this.#isRuntimeHung ? "its container runtime hangs: runc does not even start an empty container" : undefined);
  }

  /** A container's start makes no progress. That may be the task's own fault, so it only causes a trial. */
  suspectRuntime(): void {
    this.#isRuntimeSuspect = true;
  }

  /** Resolves after the signal has fired. */
  async run(signal: AbortSignal): Promise<void> {
    const every = (check: () => Promise<unknown>): Promise<void> => repeat(signal, this.#options.clock, () => check().then(() => INTERVAL_MS));
    await Promise.all([every(async () => (this.#shortage = await this.#options.findShortage())), every(() => this.#checkRuntime(signal))]);
  }

  async #checkRuntime(signal: AbortSignal): Promise<void> {
    const { runtimeHangs, onProblem } = this.#options;
    if (runtimeHangs === undefined || !(this.#isRuntimeSuspect || this.#isRuntimeHung)) return;
    this.#isRuntimeSuspect = false;
    try {
      this.#isRuntimeHung = await runtimeHangs(signal);
    } catch (problem) {
      this.#isRuntimeHung = false;
      if (!signal.aborted) onProblem(problem);
    }
  }
}
