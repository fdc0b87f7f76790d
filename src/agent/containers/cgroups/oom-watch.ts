/**
 * Notices that the kernel's OOM killer has struck. Node cannot wait for the events of cgroup v1, so this polls the one counter that
 * covers the whole host, and checks the runs only when it has changed.
 */
import { setImmediate as nextTurn } from "node:timers/promises";
import type { Clock } from "../../../util/async/clock.ts";
import { afterTick } from "../../../util/async/ticks.ts";
import { numbersIn } from "./control-groups.ts";

const POLL_MS = 250;
/** The runs are checked after this many polls in any case, because some sandboxed kernels lack the counter. */
const POLLS_PER_CHECK = 40;
/** A check reads a few files synchronously. */
const RUNS_PER_TURN = 25;

export interface OomWatchOptions {
  readonly clock: Clock;
  runs(): Iterable<string>;
  hasOomKill(runId: string): boolean;
  /** Called one poll after `hasOomKill`, so that a parent that exits because of its child can log that and return its own status. Never rejects. */
  check(runId: string): Promise<void>;
  /** Called in each poll while there are runs, so that other work on memory needs no timer of its own. Never rejects. */
  onPoll?(): Promise<void>;
}

export class OomWatch implements Disposable {
  readonly #options: OomWatchOptions;
  #kills: number | undefined;
  #pollsUntilCheck = 1;
  /** The runs in which the previous poll found an OOM kill. */
  readonly #affected: string[] = [];
  #cancel: (() => void) | undefined;

  constructor(options: OomWatchOptions) {
    this.#options = options;
    this.#schedule();
  }

  [Symbol.dispose](): void {
    this.#cancel?.();
    this.#cancel = undefined;
  }

  #schedule(): void {
    this.#cancel = afterTick(this.#options.clock, POLL_MS, () => {
      void this.#poll().then(() => this.#cancel && this.#schedule());
    });
  }

  async #poll(): Promise<void> {
    for (const runId of this.#affected.splice(0)) {
      if (this.#cancel !== undefined) await this.#options.check(runId);
    }
    const runs = [...this.#options.runs()];
    if (runs.length === 0) return;
    if (this.#cancel !== undefined) await this.#options.onPoll?.();
    const kills = numbersIn("/proc/vmstat").get("oom_kill");
    this.#pollsUntilCheck -= 1;
    if (kills === this.#kills && this.#pollsUntilCheck > 0) return;
    this.#kills = kills;
    this.#pollsUntilCheck = POLLS_PER_CHECK;
    for (const [index, runId] of runs.entries()) {
      if (index % RUNS_PER_TURN === 0) await nextTurn();
      if (this.#cancel === undefined) return;
      if (this.#options.hasOomKill(runId)) this.#affected.push(runId);
    }
  }
}
