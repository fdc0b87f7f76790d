/**
 * Follows containers from the start of the runtime to the start of their program (8.19). No file that the agent watches shows that
 * moment, so it is polled.
 */
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { hasExecuted } from "../host/process-identity.ts";
import { readFirstPid, readProgram, runtimeFiles } from "./runtime-files.ts";

/** A start that makes no progress for this long has failed. */
const STALL_MS = 60_000;
/** Copying an image's files into a volume can take long, but a runtime that spins must end too. */
const MAX_START_MS = 3_600_000;
/** Less processor time than this is no progress: a program that only waits and retries uses some. */
const PROGRESS_SECONDS = 0.2;
/** A kill ends a runtime immediately, unless it is blocked in the kernel. */
const KILL_MS = 5_000;
/** Each pause is this share of the time that the start has taken so far, within these bounds. */
const [POLL_SHARE, MIN_POLL_MS, MAX_POLL_MS] = [0.05, 10, 1_000];
/** A write that takes this share of the time for a stall shows that the agent's own disk was the cause. */
const SLOW_WRITE_SHARE = 0.05;

export interface ProgramStartsOptions {
  readonly directoryOf: (runId: string) => string;
  /** The processor time of the run's present processes. */
  readonly cpuSecondsOf: (runId: string) => number;
  readonly onStarted: (runId: string) => Promise<void> | undefined;
  /** Called once for a start that has made no progress for a quarter of `stallMs`. */
  readonly onSlow: () => void;
  /** Must end the run, unless its program has started by then. It is called again if it rejects. */
  readonly onStalled: (runId: string, seconds: number) => Promise<void>;
  readonly onProblem: (runId: string, problem: unknown) => void;
  readonly stallMs?: number | undefined;
  /** Resolves when the disk of this run's directory has completed a write. Default: one to a file there. */
  readonly write?: (runDirectory: string) => Promise<void>;
}

interface Start {
  /** The sum of the pauses, so that a stall of the agent does not count. */
  elapsedMs: number;
  progressAtMs: number;
  cpuSeconds: number;
  killedAtMs?: number;
  isSlow?: true;
}

export class ProgramStarts implements Disposable {
  readonly #options: ProgramStartsOptions;
  readonly #starts = new Map<string, Start>();
  /** Containers whose programs have started. Their files are not read again. */
  readonly #started = new Set<string>();
  /** Shared, so that a disk that hangs holds one thread. */
  #writing: Promise<boolean> | undefined;

  constructor(options: ProgramStartsOptions) {
    this.#options = options;
  }

  /** For a run whose command is running: whether that is a runtime which has not started the program. Rejects with a system error. */
  async isInRuntime(runId: string): Promise<boolean> {
    if (this.#started.has(runId)) return false;
    const runDirectory = this.#options.directoryOf(runId);
    if ((await readProgram(runDirectory))?.kind !== "container") return false;
    const first = await readFirstPid(runtimeFiles(runDirectory));
    // The runtime reports the first process before that has loaded the program, which can hang too.
    if (first === undefined || !hasExecuted(first)) return true;
    this.#started.add(runId);
    return false;
  }

  /** May be called repeatedly. `isKilled`: the run's ledger has a kill request. */
  follow(runId: string, isKilled: boolean): void {
    const known = this.#starts.get(runId);
    const start = known ?? { elapsedMs: 0, progressAtMs: 0, cpuSeconds: 0 };
    if (isKilled) start.killedAtMs ??= start.elapsedMs;
    if (known !== undefined) return;
    this.#starts.set(runId, start);
    void this.#poll(runId, start);
  }

  forget(runId: string): void {
    this.#starts.delete(runId);
    this.#started.delete(runId);
  }

  [Symbol.dispose](): void {
    this.#starts.clear();
  }

  async #poll(runId: string, start: Start): Promise<void> {
    const { onStarted, onStalled, onProblem } = this.#options;
    const isFollowed = (): boolean => this.#starts.get(runId) === start;
    while (isFollowed()) {
      const pauseMs = Math.min(Math.max(start.elapsedMs * POLL_SHARE, MIN_POLL_MS), MAX_POLL_MS);
      await pause(pauseMs, undefined, { ref: false });
      start.elapsedMs += pauseMs;
      try {
        const isInRuntime = isFollowed() && (await this.isInRuntime(runId));
        if (!isFollowed()) return;
        if (isInRuntime && !this.#isStalled(runId, start)) continue;
        if (isInRuntime && start.killedAtMs === undefined && (await this.#wasDiskStalled(runId))) {
          start.progressAtMs = start.elapsedMs;
          continue;
        }
        if (!isFollowed()) return;
        await (isInRuntime ? onStalled(runId, Math.round(start.elapsedMs / 1000)) : onStarted(runId));
        this.#starts.delete(runId);
      } catch (problem) {
        onProblem(runId, problem);
      }
    }
  }

  /** Waits for the end of a stall of the agent's disk, which must fail no launch. */
  #wasDiskStalled(runId: string): Promise<boolean> {
    const { directoryOf, write = writeDurably, stallMs = STALL_MS } = this.#options;
    const begin = performance.now();
    return (this.#writing ??= write(directoryOf(runId))
      .catch(() => {})
      .then(() => performance.now() - begin >= Math.max(stallMs * SLOW_WRITE_SHARE, MAX_POLL_MS))
      .finally(() => (this.#writing = undefined)));
  }

  #isStalled(runId: string, start: Start): boolean {
    const { cpuSecondsOf, onSlow, stallMs = STALL_MS } = this.#options;
    const { elapsedMs, killedAtMs = Infinity } = start;
    if (elapsedMs >= Math.min(killedAtMs + KILL_MS, MAX_START_MS)) return true;
    // Most starts are over before their processor time matters.
    if (elapsedMs < stallMs / 20) return false;
    const cpuSeconds = cpuSecondsOf(runId);
    if (Math.abs(cpuSeconds - start.cpuSeconds) >= PROGRESS_SECONDS) [start.cpuSeconds, start.progressAtMs] = [cpuSeconds, elapsedMs];
    const idleMs = elapsedMs - start.progressAtMs;
    if (idleMs >= stallMs / 4 && start.isSlow !== true) {
      start.isSlow = true;
      onSlow();
    }
    return idleMs >= stallMs;
  }
}

function writeDurably(runDirectory: string): Promise<void> {
  return writeFile(join(runDirectory, "disk-check"), "\n", { flush: true });
}

/** Whether the run is a container for which the runtime has started no process. Rejects with a system error. */
export async function lacksFirstProcess(runDirectory: string): Promise<boolean> {
  return (await readProgram(runDirectory))?.kind === "container" && (await readFirstPid(runtimeFiles(runDirectory))) === undefined;
}
