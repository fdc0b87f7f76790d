/** What all tasks of an agent use together, as metrics: their number does not grow with that of the tasks. */
import type { RunUsage } from "../ports/containers.ts";
import type { Instruments } from "../telemetry/metrics/instruments.ts";

/** Gauges that are read within this time of one another share a sample. */
const SHARED_MS = 1_000;

interface Sample {
  readonly at: number;
  readonly runs: ReadonlyMap<string, RunUsage>;
}

/** `look`: at those that run, by their runs. `now`: monotonic milliseconds. Returns what ends it. */
export function observeUse(instruments: Instruments, look: () => Promise<ReadonlyMap<string, RunUsage>>, now: () => number): () => void {
  let begunAt = -Infinity;
  let last: Promise<Sample | undefined> = Promise.resolve(undefined);
  let before = last;
  const sample = (): Promise<Sample | undefined> => {
    const at = now();
    if (at - begunAt >= SHARED_MS) {
      begunAt = at;
      before = last;
      // Another time there may be something to tell.
      last = look().then(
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
  const ends = [
    instruments.agentTasksCpu.observe(async (report) => {
      const current = sample();
      const [since, until] = await Promise.all([before, current]);
      if (since === undefined || until === undefined) return;
      // One that was not there before has used all of it since.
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
  return () => ends.forEach((end) => end());
}

function sum(runs: Iterable<RunUsage>, count: (usage: RunUsage) => bigint | number | undefined): number {
  return [...runs].reduce((all, usage) => all + Number(count(usage) ?? 0), 0);
}
