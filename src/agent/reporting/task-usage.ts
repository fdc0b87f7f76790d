/** Metrics for the total resource usage of an agent's tasks. Their cardinality does not grow with the number of tasks. */
import type { RunUsage } from "../../core/interfaces/containers.ts";
import type { Instruments } from "../../telemetry/metrics/instruments.ts";

/** Gauges that are read within this time of one another share a sample. */
const SHARED_MS = 1_000;

interface Sample {
  readonly at: number;
  readonly runs: ReadonlyMap<string, RunUsage>;
}

/** `collect` returns the usage of running tasks by run id, and `now` monotonic milliseconds. Returns a function that unregisters the gauges. */
export function observeTaskUsage(instruments: Instruments, collect: () => Promise<ReadonlyMap<string, RunUsage>>, now: () => number): () => void {
  let sampledAt = -Infinity;
  let last: Promise<Sample | undefined> = Promise.resolve(undefined);
  let before = last;
  const sample = (): Promise<Sample | undefined> => {
    const at = now();
    if (at - sampledAt >= SHARED_MS) {
      sampledAt = at;
      before = last;
      // A failed sample reports nothing. The next collection tries again.
      last = collect().then(
        (runs) => ({ at, runs }),
        () => undefined,
      );
    }
    return last;
  };
  const total = async (report: (value: number) => void, count: (usage: RunUsage) => bigint | number | undefined): Promise<void> => {
    const runs = (await sample())?.runs;
    if (runs !== undefined) report(sum(runs.values(), count));
  };
  const unregisterAll = [
    instruments.agentTasksCpu.observe(async (report) => {
      const current = sample();
      const [since, until] = await Promise.all([before, current]);
      if (since === undefined || until === undefined) return;
      // A run that is missing from the previous sample accumulated all its usage since then.
      const gained = (count: (usage: RunUsage) => number | undefined): number =>
        [...until.runs].reduce((all, [runId, usage]) => all + Math.max(0, (count(usage) ?? 0) - (count(since.runs.get(runId) ?? {}) ?? 0)), 0);
      const seconds = (until.at - since.at) / 1000;
      report(gained(({ cpusUserTimeSecs = 0, cpusSystemTimeSecs = 0 }) => cpusUserTimeSecs + cpusSystemTimeSecs) / seconds, { kind: "used" });
      report(gained(({ cpusThrottledTimeSecs }) => cpusThrottledTimeSecs) / seconds, { kind: "denied" });
    }),
    instruments.agentTasksMemory.observe((report) => total(report, ({ memRssBytes }) => memRssBytes)),
    instruments.agentTasksDisk.observe((report) => total(report, ({ diskUsedBytes }) => diskUsedBytes)),
    instruments.agentTasksProcesses.observe((report) => total(report, ({ processes }) => processes)),
  ];
  return () => unregisterAll.forEach((unregister) => unregister());
}

function sum(runs: Iterable<RunUsage>, count: (usage: RunUsage) => bigint | number | undefined): number {
  return [...runs].reduce((all, usage) => all + Number(count(usage) ?? 0), 0);
}
