/**
 * Finds out whether this host can start tasks (8.21). The tasks that it has are not affected, so nothing is replaced.
 *
 * A container's start can fail or hang by the task's own fault, so only a trial with an empty container judges the runtime:
 *
 *   the trial                          the host                              next trial
 *   works                              gets any task                         when a container fails or is slow to start
 *   fails                              is the last choice for containers     after 15 s
 *   hangs, after a start was slow      gets no new tasks                     after 3 s
 *   hangs otherwise                    as if it had failed
 *
 * The first trial runs when the agent starts.
 */
import type { TrialResult } from "../../core/interfaces/containers.ts";
import { repeat } from "../../util/async/abort.ts";
import type { Clock } from "../../util/async/clock.ts";

const INTERVAL_MS = 3_000;
const RETRY_MS = 15_000;

export interface LaunchHealthOptions {
  /** Returns what the host has run out of, as a cause. Never rejects. */
  readonly findShortage: () => Promise<string | undefined>;
  /** Tries an empty container. Absent if the host runs none. */
  readonly tryRuntime?: ((signal: AbortSignal) => Promise<TrialResult>) | undefined;
  readonly clock: Clock;
  readonly onRuntimeChange: (failure: string | undefined) => void;
  readonly onProblem: (problem: unknown) => void;
}

export class LaunchHealth {
  readonly #options: LaunchHealthOptions;
  #shortage: string | undefined;
  #nextTrialAt = -Infinity;
  #wasStartSlow = false;
  #isRuntimeHung = false;
  #runtimeFailure: string | undefined;

  constructor(options: LaunchHealthOptions) {
    this.#options = options;
  }

  /** Completes "HOST gets no new tasks, because …". */
  get cause(): string | undefined {
    return this.#shortage ?? (this.#isRuntimeHung ? "its container runtime hangs: runc does not even start an empty container" : undefined);
  }

  /** The error of the last empty container, if that has failed. */
  get runtimeFailure(): string | undefined {
    return this.#runtimeFailure;
  }

  /** A container's start makes no progress, or has failed in the runtime. */
  suspectRuntime(symptom: "slow" | "failed"): void {
    this.#wasStartSlow ||= symptom === "slow";
    if (this.#runtimeFailure === undefined) this.#nextTrialAt = -Infinity;
  }

  /** Resolves after the signal has fired. */
  async run(signal: AbortSignal): Promise<void> {
    const every = (check: () => Promise<unknown>): Promise<void> => repeat(signal, this.#options.clock, () => check().then(() => INTERVAL_MS));
    await Promise.all([every(async () => (this.#shortage = await this.#options.findShortage())), every(() => this.#checkRuntime(signal))]);
  }

  async #checkRuntime(signal: AbortSignal): Promise<void> {
    const { tryRuntime, clock, onProblem } = this.#options;
    const suspectsHang = this.#wasStartSlow || this.#isRuntimeHung;
    if (tryRuntime === undefined || (!suspectsHang && clock.now() < this.#nextTrialAt)) return;
    this.#wasStartSlow = false;
    this.#nextTrialAt = Infinity;
    try {
      const result = await tryRuntime(signal);
      this.#isRuntimeHung = result.kind === "hangs" && suspectsHang;
      this.#setFailure(this.#isRuntimeHung ? undefined : failureOf(result));
    } catch (problem) {
      this.#isRuntimeHung = false;
      if (!signal.aborted) onProblem(problem);
    }
    if (this.#runtimeFailure !== undefined) this.#nextTrialAt = clock.now() + RETRY_MS;
  }

  #setFailure(failure: string | undefined): void {
    const hasChanged = (failure === undefined) !== (this.#runtimeFailure === undefined);
    this.#runtimeFailure = failure;
    if (hasChanged) this.#options.onRuntimeChange(failure);
  }
}

function failureOf(result: TrialResult): string | undefined {
  if (result.kind === "fails") return result.cause;
  return result.kind === "hangs" ? "runc hangs" : undefined;
}
