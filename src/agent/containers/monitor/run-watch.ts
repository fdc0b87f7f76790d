import { watch, type FSWatcher } from "node:fs";
import type { Clock } from "../../../util/async/clock.ts";
import { afterTick } from "../../../util/async/ticks.ts";
import type { RunListener, RunState } from "../../../core/interfaces/containers.ts";
import { isFinal, type Finding } from "./inspect-run.ts";
import { exists } from "../host/process-table.ts";

export interface RunWatchOptions {
  readonly clock: Clock;
  inspect(runId: string, hasMonitorEnded: boolean): Promise<Finding>;
  ledgerPath(runId: string): string;
  /** Every finding, also those that are no news; before the listener is told. */
  onFinding(runId: string, finding: Finding): void;
  readonly listener: RunListener;
  /** A look that failed; it is repeated. */
  onProblem(runId: string, problem: unknown): void;
}

interface WatchedRun {
  files: FSWatcher | undefined;
  /** The last state told, as text. */
  told: string | undefined;
  /** Whose end is the next change that no file shows. */
  pid: number | undefined;
  hasMonitorEnded?: true;
  looking: boolean;
  lookAgain: boolean;
}

/** Dead processes are noticed this fast if nothing else tells. */
const PROBE_MS = 1_000;
/** Every run is looked at once in so many probes, in case an event was lost or a pid was given away again. */
const PROBES_PER_ROUND = 60;
/** Looks at the same time when taking over many runs. */
const LOOKS = 16;

/**
 * Tells the changes of runs: at once by watching their ledgers, and within a second or so by probing their processes.
 * Each costs a system call; a look at the ledger follows only when there is news, and once in a minute anyway.
 */
export class RunWatch {
  readonly #options: RunWatchOptions;
  readonly #live = new Map<string, WatchedRun>();
  readonly #ended = new Set<string>();
  #round: Iterator<string> = [].values();
  #cancelProbe: (() => void) | undefined;

  constructor(options: RunWatchOptions) {
    this.#options = options;
    this.#scheduleProbe();
  }

  /** Watches runs found on disk and tells their states. */
  async adopt(runIds: readonly string[]): Promise<void> {
    const left = runIds.values();
    const adoptSome = async (): Promise<void> => {
      for (const runId of left) {
        this.add(runId);
        await this.look(runId);
      }
    };
    await Promise.all(Array.from({ length: LOOKS }, adoptSome));
  }

  /** Watches a run whose ledger exists, without looking at it yet. `told`: its state, if the listener knows it. */
  add(runId: string, told?: RunState): void {
    if (!this.#cancelProbe || this.#live.has(runId) || this.#ended.has(runId)) return;
    const files = this.#watchLedger(runId);
    this.#live.set(runId, { files, told: told && JSON.stringify(told), pid: undefined, looking: false, lookAgain: false });
  }

  /** Looks at a watched run and tells what is new. */
  async look(runId: string): Promise<void> {
    const run = this.#live.get(runId);
    if (!run) return;
    run.lookAgain = true;
    if (run.looking) return;
    run.looking = true;
    while (run.lookAgain && this.#live.get(runId) === run) {
      run.lookAgain = false;
      const finding = await this.#inspect(runId, run);
      if (finding && this.#live.get(runId) === run) this.#tell(runId, run, finding);
    }
    run.looking = false;
  }

  /** The monitor of a run is gone: if nobody took the start mark, that is news now. */
  async lookAfterMonitor(runId: string): Promise<void> {
    const run = this.#live.get(runId);
    if (run) run.hasMonitorEnded = true;
    await this.look(runId);
  }

  forget(runId: string): void {
    this.#end(runId);
    this.#ended.delete(runId);
  }

  /** The runs that have not ended. */
  live(): Iterable<string> {
    return this.#live.keys();
  }

  [Symbol.dispose](): void {
    this.#cancelProbe?.();
    this.#cancelProbe = undefined;
    for (const runId of this.#live.keys()) this.#end(runId);
  }

  #tell(runId: string, run: WatchedRun, finding: Finding): void {
    const { state, ledger } = finding;
    const monitor = typeof ledger.start === "object" ? ledger.start.pid : undefined;
    run.pid = state.kind === "running" && !state.monitored ? state.pid : monitor;
    if (isFinal(state)) this.#end(runId);
    this.#options.onFinding(runId, finding);
    const text = JSON.stringify(state);
    if (text === run.told) return;
    run.told = text;
    this.#options.listener(runId, state);
  }

  async #inspect(runId: string, run: WatchedRun): Promise<Finding | undefined> {
    try {
      return await this.#options.inspect(runId, run.hasMonitorEnded === true);
    } catch (problem) {
      this.#options.onProblem(runId, problem);
      return undefined;
    }
  }

  #end(runId: string): void {
    const run = this.#live.get(runId);
    if (!run) return;
    run.files?.close();
    this.#live.delete(runId);
    this.#ended.add(runId);
  }

  /** Undefined where the host has no more watches to give; then every probe is a look. */
  #watchLedger(runId: string): FSWatcher | undefined {
    try {
      const files = watch(this.#options.ledgerPath(runId), { persistent: false }, () => void this.look(runId));
      return files.on("error", () => files.close());
    } catch (problem) {
      this.#options.onProblem(runId, problem);
      return undefined;
    }
  }

  #scheduleProbe(): void {
    this.#cancelProbe = afterTick(this.#options.clock, PROBE_MS, () => {
      this.#scheduleProbe();
      this.#probe();
    });
  }

  #probe(): void {
    for (const [runId, { files, pid }] of this.#live) {
      if (!files || (pid !== undefined && !exists(pid))) void this.look(runId);
    }
    for (let looks = Math.ceil(this.#live.size / PROBES_PER_ROUND); looks > 0; looks -= 1) {
      const next = this.#nextOfRound();
      if (next !== undefined) void this.look(next);
    }
  }

  #nextOfRound(): string | undefined {
    const next = this.#round.next();
    if (!next.done) return next.value;
    this.#round = this.#live.keys();
    return this.#round.next().value;
  }
}
