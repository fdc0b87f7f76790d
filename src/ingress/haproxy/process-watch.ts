/**
 * Spares an ingress at rest the listing of HAProxy's processes. The last list holds until one of these happens:
 *
 *   the master reloads or exits   it closes an idle connection that is kept for this purpose
 *   the worker exits              its process id is gone
 *   10 s pass                     in case HAProxy hangs
 */
import type { Socket } from "node:net";
import { type Control, isRunning, type Processes } from "./control.ts";

const MAX_AGE_MS = 10_000;

export class ProcessWatch {
  readonly #control: Pick<Control, "openIdleConnection">;
  readonly #now: () => number;
  #connection: Socket | undefined;
  #last: { readonly processes: Processes; readonly at: number } | undefined;

  constructor(control: Pick<Control, "openIdleConnection">, now: () => number) {
    this.#control = control;
    this.#now = now;
  }

  /** Returns the last list if it still holds and has this worker alone. An old worker may exit at any time. */
  unchanged(worker: number | undefined): Processes | undefined {
    if (this.#last === undefined || worker === undefined) return undefined;
    const { processes, at } = this.#last;
    const isAlone = processes.worker === worker && processes.oldWorkers.length === 0;
    return isAlone && this.#isConnected && isRunning(worker) && this.#now() - at < MAX_AGE_MS ? processes : undefined;
  }

  /** The connection comes first, so that no change falls between it and the list. Calls must not overlap. */
  async record(list: () => Promise<Processes | undefined>): Promise<Processes | undefined> {
    this.#last = undefined;
    if (!this.#isConnected) this.#connection = await this.#control.openIdleConnection().catch(() => undefined);
    const processes = await list();
    this.#last = processes && { processes, at: this.#now() };
    return processes;
  }

  get #isConnected(): boolean {
    return this.#connection?.readable === true;
  }
}
