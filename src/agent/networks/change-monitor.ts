/**
 * Follows the kernel's notifications through `nft monitor` or `ip monitor`, so that a periodic check starts no program while nothing
 * has changed. A check is skipped only if the monitor vouches for the whole time since the last one began:
 *
 *   since then                                        the next check
 *   the monitor has reported a change, or lost some   runs
 *   it has ended, or could not be started             runs, and the monitor is started again
 *   it was too young to have subscribed               runs
 *   a minute has passed, in case the monitor hangs    runs
 *   none of these                                     is skipped
 */
import { spawn } from "node:child_process";
import { createInterface } from "node:readline";
import type { Clock } from "../../util/async/clock.ts";
import { searchPath } from "../../util/programs/environment.ts";

/** Returns whether a check that began when this was created still holds. */
export type IsUnchanged = () => boolean;

export const NOT_CHECKED: IsUnchanged = () => false;

export interface MonitoredKind {
  /** Rejects if the host lacks the program. */
  readonly command: () => Promise<readonly string[]>;
  /** Default: every line is a change. */
  readonly isChange?: (line: string) => boolean;
  /** Whether the host has changes now that the program does not report. */
  readonly isBlind?: () => boolean;
}

/** A monitor does not report when it has subscribed, and `nft` first reads all rules. */
const STARTUP_MS = 15_000;
const MAX_AGE_MS = 60_000;

export class ChangeMonitor {
  readonly #kind: MonitoredKind;
  readonly #clock: Clock;
  readonly #signal: AbortSignal;
  readonly #listeners = new Set<(line: string) => void>();
  /** Counts the changes, and the ends of the program. */
  #version = 0;
  #isRunning = false;
  #startedAt = 0;

  /** The program starts at the first use, and ends with the signal or with this process. */
  constructor(kind: MonitoredKind, clock: Clock, signal: AbortSignal) {
    this.#kind = kind;
    this.#clock = clock;
    this.#signal = signal;
  }

  /** Call it before a check reads the host, and keep the result if the check succeeds. */
  beginCheck(): IsUnchanged {
    this.#ensureRunning();
    const [version, begunAt] = [this.#version, this.#clock.now()];
    if (!this.#isRunning || begunAt - this.#startedAt < STARTUP_MS) return NOT_CHECKED;
    return () => this.#version === version && this.#clock.now() - begunAt < MAX_AGE_MS && this.#kind.isBlind?.() !== true;
  }

  /** The listener gets the line of each change while the program runs. */
  onChange(listener: (line: string) => void): void {
    this.#listeners.add(listener);
  }

  #ensureRunning(): void {
    if (this.#isRunning || this.#signal.aborted) return;
    this.#isRunning = true;
    this.#startedAt = this.#clock.now();
    const onEnd = (): void => {
      this.#isRunning = false;
      this.#version += 1;
      // A program that keeps failing is started only by the next check.
      const hasWorked = this.#clock.now() - this.#startedAt >= STARTUP_MS;
      if (hasWorked) this.#ensureRunning();
    };
    this.#run().then(onEnd, onEnd);
  }

  async #run(): Promise<void> {
    const command = ["--pdeathsig", "KILL", ...(await this.#kind.command())];
    const monitor = spawn("setpriv", command, { cwd: "/", env: { PATH: searchPath() }, stdio: "pipe", signal: this.#signal });
    const ended = new Promise((resolve) => monitor.on("error", () => {}).on("close", resolve));
    // `ip` reports an overflow of its socket there.
    monitor.stderr.on("data", () => (this.#version += 1));
    createInterface(monitor.stdout).on("line", (line) => {
      if (this.#kind.isChange?.(line) === false) return;
      this.#version += 1;
      for (const listener of this.#listeners) listener(line);
    });
    await ended;
  }
}
