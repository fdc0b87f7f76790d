/**
 * Measures a fault whose start and target are unknown. The drill keeps launching *probes*, tasks that exit immediately, and takes its longest
 * wait for one:
 *
 *   cluster   ------------XXXXXXXXXXXXXXXX----------
 *   waits     --  --  --  ------------------  --  --
 */
import { commandTask } from "../../sdk/tasks/tasks.ts";
import type { TaskTracker } from "../../sdk/tracker/task-tracker.ts";
import type { TaskChange } from "../../sdk/tracker/types.ts";
import { abortable, delay } from "../../util/async/abort.ts";
import { type Clock, systemClock } from "../../util/async/clock.ts";
import { type Offer, type TaskInfo, TaskState } from "../../wire/gen/mesos/v1/mesos.ts";

export const PROBE_NAME = "probe";

/** An outage can be longer than the measured wait by this much. */
const PAUSE_MS = 250;
/** A probe may have gone to a host that has just failed, so another agent gets one after this time: a hedged request. */
const HEDGE_MS = 500;

export class Probes {
  readonly #tracker: TaskTracker;
  /** The probes that have not started yet, by key in the tracker. An agent has at most one. */
  readonly #pending = new Map<string, { agentId: string | undefined; readonly onStarted: () => void }>();
  #count = 0;

  constructor(tracker: TaskTracker) {
    this.#tracker = tracker;
  }

  /** Resolves when a probe that this call has launched is reported as running. */
  async launch(signal: AbortSignal): Promise<void> {
    const { promise, resolve } = Promise.withResolvers<void>();
    let key = this.#add(resolve);
    const isWaiting = (): boolean => this.#tracker.get(key)?.phase === "waiting";
    const hedging = setInterval(() => {
      if (isWaiting()) this.#tracker.revive();
      else key = this.#add(resolve);
    }, HEDGE_MS);
    try {
      await abortable(promise, signal);
    } finally {
      clearInterval(hedging);
      if (isWaiting() && this.#pending.delete(key)) this.#tracker.remove(key);
    }
  }

  onChange({ type, task: { key, status } }: Exclude<TaskChange, { type: "orphan" }>): void {
    const hasStarted = status?.state === TaskState.TASK_RUNNING || status?.state === TaskState.TASK_FINISHED;
    if (hasStarted) this.#pending.get(key)?.onStarted();
    if (hasStarted || type === "ended") this.#pending.delete(key);
  }

  #add(onStarted: () => void): string {
    const key = `${PROBE_NAME}-${++this.#count}`;
    this.#pending.set(key, { agentId: undefined, onStarted });
    const placement = (offer: Offer): boolean => this.#pending.values().every(({ agentId }) => agentId !== offer.agentId?.value);
    const build = ({ offer }: { readonly offer: Offer }): TaskInfo => {
      this.#pending.get(key)!.agentId = offer.agentId?.value;
      return newProbe();
    };
    this.#tracker.add({ key, resources: newProbe().resources, placement, build, relaunch: "never" });
    return key;
  }
}

function newProbe(): TaskInfo {
  return commandTask({ name: PROBE_NAME, command: "true", cpus: 0.01, mem: 16 });
}

/** Returns the longest wait. It ends with a probe that was requested after `isOver` became true. */
export async function longestWait(
  probe: () => Promise<void>,
  isOver: () => boolean,
  signal: AbortSignal,
  clock: Clock = systemClock,
): Promise<number> {
  let longestMs = 0;
  for (;;) {
    const [isLast, requestedAt] = [isOver(), clock.now()];
    await probe();
    longestMs = Math.max(longestMs, clock.now() - requestedAt);
    if (isLast) return Math.round(longestMs);
    await delay(PAUSE_MS, signal, clock);
  }
}
