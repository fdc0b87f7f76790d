/** Sums the resource usage of a default executor's tasks. The executor has no process, and its counters must not decrease when a task ends. */
import type { Run } from "../../core/agent/state.ts";
import type { RunUsage } from "../../core/interfaces/containers.ts";

const COUNTERS = [
  "cpusUserTimeSecs",
  "cpusSystemTimeSecs",
  "cpusNrPeriods",
  "cpusNrThrottled",
  "cpusThrottledTimeSecs",
  "memStalledTimeSecs",
] as const;

/** The key that accumulates the counters of tasks that are no longer members. */
const FORGOTTEN = "";

export class PodUsage {
  /** For each executor, the latest counters of each of its tasks. */
  readonly #lastCounters = new WeakMap<Run, Map<string, RunUsage>>();

  /** `used` is the usage of running tasks, by run id. Returns undefined if none of the executor's tasks is running. */
  of(executor: Run, used: ReadonlyMap<string, RunUsage>): RunUsage | undefined {
    const counters = this.#lastCounters.getOrInsertComputed(executor, () => new Map<string, RunUsage>());
    const members = new Set([...executor.members.values()].map(({ run }) => run.id));
    const running = [...members].filter((runId) => used.has(runId));
    for (const runId of running) counters.set(runId, highest(used.get(runId)!, counters.get(runId)));
    for (const runId of [...counters.keys()].filter((each) => each !== FORGOTTEN && !members.has(each))) {
      counters.set(FORGOTTEN, sumOf([counters.get(FORGOTTEN) ?? {}, counters.get(runId)!]));
      counters.delete(runId);
    }
    return running.length === 0 ? undefined : { ...sumOf(running.map((runId) => used.get(runId)!)), ...sumOf([...counters.values()]) };
  }
}

/** Takes the maximum of each counter, because two concurrent samples can arrive out of order. */
function highest(now: RunUsage, before: RunUsage = {}): RunUsage {
  return Object.fromEntries(COUNTERS.flatMap((name) => (now[name] === undefined ? [] : [[name, Math.max(now[name], before[name] ?? 0)]])));
}

function sumOf(parts: readonly RunUsage[]): RunUsage {
  const sums: Record<string, number | bigint> = {};
  for (const [name, value] of parts.flatMap((part) => Object.entries(part))) {
    const sum = sums[name] ?? 0;
    // The tasks of a group share one network, so each of them reports the traffic of the whole group.
    if (name.startsWith("net")) sums[name] = value >= sum ? value : sum;
    // A given field has the same type, number or bigint, in every part.
    else if (typeof value === "bigint") sums[name] = value + BigInt(sum);
    else if (value !== undefined) sums[name] = value + Number(sum);
  }
  return sums;
}
