import { spawn } from "node:child_process";
import { existsSync } from "node:fs";
import { join } from "node:path";
import type { Clock } from "../../../util/async/clock.ts";
import { SYSTEM_PATH } from "../../../util/programs/environment.ts";
import { DirectKills } from "./direct-kills.ts";
import type { Finding } from "./inspect-run.ts";
import { isRunning, signalGroup, signalProcess, signalRemains, type ProcessIdentity } from "../host/process-identity.ts";

interface Kill {
  readonly graceSeconds: number;
  /** When it may be asked for once more, or the KILL is due, in milliseconds of `clock.now()`. */
  readonly until: number;
  readonly monitored: boolean;
  /** Stops the timer of the KILL. */
  readonly cancel: () => void;
}

/** A monitor that was woken needs no second signal, but one could get lost. */
const WAKE_AGAIN_MS = 10_000;

/** A run may have a script that delivers its stop signal: see `oci/stop-script.ts`. */
export function stopScriptPath(runDirectory: string): string {
  return join(runDirectory, "stop");
}

export interface KillEnforcerOptions {
  readonly clock: Clock;
  readonly directoryOf: (runId: string) => string;
  /** Monitors carry out kills by themselves when they are woken. */
  readonly monitorsKill: boolean;
  /** Signals the run's control group, if it has one, but for the process group `told`. */
  readonly signalControlGroup: (runId: string, signal: NodeJS.Signals, told?: number) => void;
  /** A KILL that could not be sent when it was due. */
  readonly onProblem: (runId: string, problem: unknown) => void;
}

/**
 * Sees to kill requests in ledgers: wakes the monitor, or does its work where it died (rule 8.9) or carries out none. May be
 * asked again at any time, and repeats what may have come to nothing.
 */
export class KillEnforcer {
  readonly #options: KillEnforcerOptions;
  readonly #clock: Clock;
  readonly #kills = new Map<string, Kill>();
  /** Runs seen running by this process, so that their pids were theirs a moment before they ended. */
  readonly #seen = new Map<string, Finding["ledger"]["child"]>();
  readonly #direct: DirectKills;

  constructor(options: KillEnforcerOptions) {
    this.#direct = new DirectKills(options);
    this.#options = options;
    this.#clock = options.clock;
  }

  /** Throws EPERM if the task runs as someone we may not signal. */
  enforce(runId: string, { state, ledger }: Finding): void {
    const { start, child, graceSeconds } = ledger;
    if (state.kind === "running") this.#seen.set(runId, child);
    if (graceSeconds === undefined) return;
    const monitored = this.#options.monitorsKill && (state.kind === "starting" || (state.kind === "running" && state.monitored));
    const present = this.#kills.get(runId);
    const isNews = !present || present.monitored !== monitored || graceSeconds < present.graceSeconds;
    if (!isNews && this.#clock.now() < present.until) return;
    if (monitored && typeof start === "object") this.#wake(runId, start, graceSeconds);
    else if (state.kind === "running" && typeof child === "object") this.#endOrphan(runId, child, graceSeconds);
  }

  /** A run ended: ends what is left of it, at once, as its monitor does while that lives. Throws EPERM as `enforce` does. */
  ended(runId: string, { state, ledger }: Finding): void {
    this.#cancel(runId);
    const seen = this.#seen.delete(runId);
    this.#options.signalControlGroup(runId, "SIGKILL");
    if (seen && state.kind === "lost" && typeof ledger.child === "object") signalRemains(ledger.child, "SIGKILL");
  }

  /** Needs no ledger. */
  abort(runId: string): void {
    const leader = this.#seen.get(runId);
    if (typeof leader === "object") this.#endByForce(runId, leader);
  }

  /** Needs no ledger. */
  killWithoutDisk(runId: string, graceMs: number, onEnded: () => void): void {
    const leader = this.#seen.get(runId);
    if (typeof leader === "object") this.#direct.kill(runId, { leader, graceMs, isTerminating: this.#kills.has(runId), onEnded });
  }

  /** Adds to an exit what its ledger cannot know after `killWithoutDisk`. */
  withDirectKill(runId: string, finding: Finding): Finding {
    return finding.state.kind === "exited" && this.#direct.hasSignalled(runId) ? { ...finding, state: { ...finding.state, killed: true } } : finding;
  }

  forget(runId: string): void {
    this.#direct.forget(runId);
  }

  [Symbol.dispose](): void {
    this.#direct[Symbol.dispose]();
    for (const runId of this.#kills.keys()) this.#cancel(runId);
  }

  #cancel(runId: string): void {
    this.#kills.get(runId)?.cancel();
    this.#kills.delete(runId);
  }

  #wake(runId: string, monitor: ProcessIdentity, graceSeconds: number): void {
    signalProcess(monitor, "SIGUSR1");
    const until = this.#clock.now() + WAKE_AGAIN_MS;
    this.#kills.set(runId, { graceSeconds, until, monitored: true, cancel: () => {} });
  }

  #endOrphan(runId: string, leader: ProcessIdentity, graceSeconds: number): void {
    const present = this.#kills.get(runId);
    const due = this.#clock.now() + graceSeconds * 1000;
    const until = present && !present.monitored && present.until > this.#clock.now() ? Math.min(present.until, due) : due;
    this.#cancel(runId);
    const script = stopScriptPath(this.#options.directoryOf(runId));
    if (existsSync(script)) this.#runStopScript(runId, script, leader, graceSeconds);
    else this.#terminate(runId, leader);
    const cancel = this.#clock.after(until - this.#clock.now(), () => this.#endByForce(runId, leader));
    this.#kills.set(runId, { graceSeconds, until, monitored: false, cancel });
  }

  #terminate(runId: string, leader: ProcessIdentity): void {
    signalGroup(leader, "SIGTERM");
    this.#options.signalControlGroup(runId, "SIGTERM", leader.pid);
  }

  #runStopScript(runId: string, script: string, leader: ProcessIdentity, graceSeconds: number): void {
    const options = { detached: true, stdio: "ignore", env: { PATH: SYSTEM_PATH }, cwd: "/" } as const;
    spawn("/bin/sh", [script, graceSeconds.toFixed(3), String(leader.pid)], options)
      .on("error", (problem) => this.#options.onProblem(runId, problem))
      // Only an agent that is root starts such runs, so it may signal them.
      .on("exit", (status) => void (status === 0 || this.#terminate(runId, leader)))
      .unref();
  }

  #endByForce(runId: string, leader: ProcessIdentity): void {
    if (!isRunning(leader)) return;
    try {
      signalGroup(leader, "SIGKILL");
    } catch (problem) {
      this.#options.onProblem(runId, problem);
    }
    this.#options.signalControlGroup(runId, "SIGKILL");
  }
}
