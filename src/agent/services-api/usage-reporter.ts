/** Reports the CPU, memory and volume usage of this agent's service instances to the services framework. */
import type { RunUsage } from "../../core/interfaces/containers.ts";
import type { ServicesApi } from "../../core/interfaces/services-api.ts";
import {
  MIN_REPORT_INTERVAL_MS,
  pauseAfterError,
  pauseAfterResponse,
  type Reading,
  recentReadings,
  TASK_USAGE_PATH,
  type TaskUsage,
  type TaskUsageReport,
  type VolumeUsage,
} from "../../core/model/usage-reports.ts";
import { repeat, withDeadline } from "../../util/async/abort.ts";
import type { Clock } from "../../util/async/clock.ts";

export interface UsageReporterOptions {
  readonly api: Pick<ServicesApi, "call">;
  readonly clock: Clock;
  readonly agentId: () => string;
  /** Returns the task ids of the framework's running tasks, by run id. */
  readonly runningTasks: () => ReadonlyMap<string, string>;
  readonly measure: (runIds: readonly string[]) => Promise<ReadonlyMap<string, RunUsage>>;
  /** Returns the last measurements of a run's volumes, without I/O. */
  readonly volumesOf?: (runId: string) => readonly VolumeUsage[];
  /** Returns `TaskUsage.openPorts` by run id, without the runs that have none. */
  readonly openPorts?: () => Promise<ReadonlyMap<string, readonly string[]> | undefined> | undefined;
  readonly onError: (error: unknown) => void;
}

interface CpuReading extends Reading {
  /** By run id. */
  readonly cpuSeconds: ReadonlyMap<string, number>;
}

const TIMEOUT_MS = 5_000;

/** Resolves after the signal has fired. */
export async function reportUsage(options: UsageReporterOptions, signal: AbortSignal): Promise<void> {
  const { api, clock } = options;
  let readings: CpuReading[] = [];
  let pauseMs = MIN_REPORT_INTERVAL_MS;
  await repeat(signal, clock, async () => {
    const taskIds = options.runningTasks();
    if (taskIds.size === 0) return pauseMs;
    try {
      const runs = await options.measure([...taskIds.keys()]);
      const latest = readCpu(runs, clock.now());
      const earlier = recentReadings(readings, latest.at);
      readings = [...earlier, latest];
      const openPorts = await options.openPorts?.()?.catch((error: unknown) => void options.onError(error));
      const tasks = Array.from(runs, ([runId, { memRssBytes }]): TaskUsage => {
        const volumes = options.volumesOf?.(runId) ?? [];
        return {
          taskId: taskIds.get(runId)!,
          cpus: averageCpus(runId, earlier, latest),
          memoryBytes: memRssBytes === undefined ? undefined : Number(memRssBytes),
          ...(volumes.length > 0 && { volumes }),
          ...(openPorts !== undefined && { openPorts: openPorts.get(runId) ?? [] }),
        };
      });
      const body: TaskUsageReport = { agentId: options.agentId(), tasks };
      using deadline = withDeadline(signal, TIMEOUT_MS, clock);
      pauseMs = pauseAfterResponse(await api.call({ method: "POST", path: TASK_USAGE_PATH, body, reusesConnection: true, signal: deadline.signal }));
    } catch (error) {
      if (!signal.aborted) options.onError(error);
      pauseMs = pauseAfterError(error, pauseMs);
    }
    return pauseMs;
  });
}

function readCpu(runs: ReadonlyMap<string, RunUsage>, at: number): CpuReading {
  const cpuSeconds = new Map<string, number>();
  for (const [runId, { cpusUserTimeSecs: user, cpusSystemTimeSecs: system }] of runs) {
    if (user !== undefined && system !== undefined) cpuSeconds.set(runId, user + system);
  }
  return { at, cpuSeconds };
}

/** Without control groups, a counter falls when a process ends whose parent has left the task. The average then starts after that. */
function averageCpus(runId: string, earlier: readonly CpuReading[], latest: CpuReading): number | undefined {
  const secondsAt = ({ cpuSeconds }: CpuReading): number => cpuSeconds.get(runId) ?? NaN;
  let first = latest;
  for (const reading of earlier.toReversed()) {
    if (!(secondsAt(reading) <= secondsAt(first))) break;
    first = reading;
  }
  return first === latest ? undefined : (secondsAt(latest) - secondsAt(first)) / ((latest.at - first.at) / 1_000);
}
