/**
 * Kills runs without their ledgers, whose disk may hang (8.23). Only `/proc` and the control groups are used. The monitor does not learn
 * of such a kill, so the exit that it records lacks the mark of a kill.
 */
import type { Clock } from "../../../util/async/clock.ts";
import { mayBeRunning, type ProcessIdentity, signalGroup, signalRemains } from "../host/process-identity.ts";

const POLL_MS = 200;

export interface DirectKillOptions {
  readonly clock: Clock;
  /** Signals the run's control group, if it has one, except for the process group `spared`. */
  readonly signalControlGroup: (runId: string, signal: NodeJS.Signals, spared?: number) => void;
  readonly onProblem: (runId: string, problem: unknown) => void;
}

export interface DirectKill {
  /** The first process of the run's command. */
  readonly leader: ProcessIdentity;
  readonly graceMs: number;
  /** A usual kill has begun, so only SIGKILL is left to send. */
  readonly isTerminating: boolean;
  readonly onEnded: () => void;
}

export class DirectKills {
  readonly #options: DirectKillOptions;
  readonly #pending = new Map<string, { forceAt: number; cancelPoll?: () => void }>();
  readonly #signalled = new Set<string>();

  constructor(options: DirectKillOptions) {
    this.#options = options;
  }

  /** Another call can only bring SIGKILL forward. */
  kill(runId: string, kill: DirectKill): void {
    const forceAt = this.#options.clock.now() + kill.graceMs;
    const earlier = this.#pending.get(runId);
    if (earlier !== undefined) return void (earlier.forceAt = Math.min(earlier.forceAt, forceAt));
    this.#pending.set(runId, { forceAt });
    if (mayBeRunning(kill.leader)) {
      this.#signalled.add(runId);
      if (!kill.isTerminating) this.#signal(runId, kill.leader, "SIGTERM");
    }
    this.#poll(runId, kill);
  }

  /** Whether the command was still running when its kill began. */
  hasSignalled(runId: string): boolean {
    return this.#signalled.has(runId);
  }

  forget(runId: string): void {
    this.#pending.get(runId)?.cancelPoll?.();
    this.#pending.delete(runId);
    this.#signalled.delete(runId);
  }

  [Symbol.dispose](): void {
    for (const runId of this.#pending.keys()) this.forget(runId);
  }

  /** A process that is blocked on the disk can outlast SIGKILL, but runs no more code. So it counts as ended. */
  #poll(runId: string, kill: DirectKill): void {
    const { clock } = this.#options;
    const pending = this.#pending.get(runId)!;
    if (mayBeRunning(kill.leader) && clock.now() < pending.forceAt) {
      pending.cancelPoll = clock.after(POLL_MS, () => this.#poll(runId, kill));
      return;
    }
    this.#pending.delete(runId);
    if (this.#signal(runId, kill.leader, "SIGKILL")) kill.onEnded();
  }

  /** Returns false if the processes could not be signalled. */
  #signal(runId: string, leader: ProcessIdentity, signal: NodeJS.Signals): boolean {
    try {
      if (!signalGroup(leader, signal)) signalRemains(leader, signal);
      this.#options.signalControlGroup(runId, signal, signal === "SIGKILL" ? undefined : leader.pid);
      return true;
    } catch (problem) {
      this.#options.onProblem(runId, problem);
      return false;
    }
  }
}
