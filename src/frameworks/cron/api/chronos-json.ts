/** Jobs, their states and their statistics in the forms that Chronos gives them. */
import { asReadOf } from "../jobs/duplicated-fields.ts";
import type { JobView } from "../machine/views.ts";
import type { JobDetails } from "./native.ts";

const PERCENTILES = { median: 0.5, "75thPercentile": 0.75, "95thPercentile": 0.95, "98thPercentile": 0.98, "99thPercentile": 0.99 } as const;

/** Posting the result again changes nothing. Unlike in Chronos, the schedule stays as it was written; `nextRun` is the next due time. */
export function chronosJob(job: JobView): Record<string, unknown> {
  const { spec, successCount, errorCount, errorsSinceLastSuccess } = job;
  return {
    ...{ executor: "", executorFlags: "", taskInfoData: "", owner: "", ownerName: "", description: "", runAsUser: "", maxCompletionTime: 0 },
    ...{ async: false, highPriority: false, softError: false, dataProcessingJobType: false },
    ...(spec.parents === undefined && { schedule: "", scheduleTimeZone: "" }),
    ...spec,
    arguments: spec.arguments ?? [],
    constraints: spec.constraints ?? [],
    environmentVariables: spec.environmentVariables ?? [],
    fetch: spec.fetch ?? [],
    uris: spec.fetch?.map(({ uri }) => uri) ?? [],
    concurrent: spec.overlap === "allow",
    asRead: asReadOf(spec),
    disabled: job.isPaused,
    successCount,
    errorCount,
    errorsSinceLastSuccess,
    lastSuccess: timeText(job.lastSuccessAt),
    lastError: timeText(job.lastErrorAt),
    nextRun: timeText(job.nextDueAt),
    principal: job.owner.principal,
  };
}

export function summaryOf(job: JobView): {
  name: string;
  status: string;
  state: string;
  schedule: string;
  parents: readonly string[];
  disabled: boolean;
} {
  const { name, spec, runs, errorsSinceLastSuccess, successCount, isPaused } = job;
  const running = runs.filter(({ state }) => state !== "waiting").length;
  const status = errorsSinceLastSuccess > 0 ? "failure" : successCount > 0 ? "success" : "fresh";
  const state = running > 0 ? `${running} running` : runs.length > 0 ? "queued" : "idle";
  return { name, status, state, schedule: spec.schedule ?? "", parents: spec.parents ?? [], disabled: isPaused };
}

/** In milliseconds, over the latest successful runs. */
export function histogramOf({ durations, successCount }: Pick<JobView, "durations" | "successCount">): Record<string, number> {
  const sorted = durations.toSorted((a, b) => a - b);
  const percentiles = Object.entries(PERCENTILES).map(([name, share]) => [name, sorted[Math.ceil(share * sorted.length) - 1] ?? 0]);
  return { ...Object.fromEntries(percentiles), mean: sorted.reduce((sum, each) => sum + each / sorted.length, 0), count: successCount };
}

export function statsOf(job: JobDetails): Record<string, unknown> {
  const taskStatHistory = job.history
    .filter(({ taskId }) => taskId !== undefined)
    .map(({ taskId, host, startedAt, endedAt, outcome }) => ({
      taskId,
      jobName: job.name,
      slaveId: host,
      startTime: timeText(startedAt),
      endTime: timeText(endedAt),
      duration: `PT${Math.max(0, endedAt - (startedAt ?? endedAt)) / 1_000}S`,
      status: outcome === "succeeded" ? "Success" : "Fail",
    }));
  return { histogram: histogramOf(job), taskStatHistory };
}

function timeText(time: number | undefined): string {
  return time === undefined ? "" : new Date(time).toISOString();
}
