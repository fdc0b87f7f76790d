/** Milestones of a takeover, each reported once: the first new task runs, and all agents are confirmed. */
import { isTerminal } from "../../model/task-state.ts";
import type { TaskRecord } from "../../../wire/gen/mesarch/v1/registry.ts";
import { TaskState } from "../../../wire/gen/mesos/v1/mesos.ts";

/** At most this many launches are watched; a later one is not going to be the first to run. */
const FIRST_LAUNCHES = 1_000;

export class Milestones {
  /** New launches that have neither run nor ended; undefined once one of them has run. */
  #firstLaunches: Set<string> | undefined = new Set();
  #wereAllConfirmed = false;

  launched(launchId: string): void {
    if (this.#firstLaunches !== undefined && this.#firstLaunches.size < FIRST_LAUNCHES) this.#firstLaunches.add(launchId);
  }

  /** Records a status update. Returns true if this is the first new launch to run. */
  reachFirstLaunch({ launchId, state, latestState }: TaskRecord): boolean {
    if (this.#firstLaunches?.has(launchId) !== true) return false;
    const isRunning = state === TaskState.TASK_RUNNING;
    if (isRunning) this.#firstLaunches = undefined;
    else if (isTerminal(latestState)) this.#firstLaunches.delete(launchId);
    return isRunning;
  }

  /** True the first time that all members are confirmed. */
  reachAllConfirmed(confirmed: number, members: number): boolean {
    if (this.#wereAllConfirmed || confirmed < members) return false;
    this.#wereAllConfirmed = true;
    return true;
  }
}
