/** How jobs and their runs are shown to people. */
import { jobCommandText } from "../../core/model/command-text.ts";
import type { JobDetails } from "../../frameworks/cron/api/native.ts";
import type { HistoryEntry } from "../../frameworks/cron/machine/records.ts";
import type { JobView, RunView } from "../../frameworks/cron/machine/views.ts";
import { age, type Kind } from "../output/render.ts";

/** An attempt that has ended has an outcome, and any other has a state. */
export type RunRow = Partial<HistoryEntry & RunView> & Pick<RunView, "run" | "attempt" | "trigger" | "dueAt">;

export const jobs: Kind<JobView> = {
  name: "CronJob",
  columns: [
    { header: "NAME", value: ({ name }) => name },
    { header: "SCHEDULE", value: scheduleText },
    { header: "STATE", value: stateText },
    { header: "NEXT", value: ({ nextDueAt }) => nextDueAt && `in ${age(nextDueAt - Date.now())}` },
    { header: "LAST", value: ({ last }) => last && `${last.outcome} ${age(Date.now() - last.endedAt)} ago` },
    { header: "HEALTH", value: ({ health }) => health?.state },
    { header: "OWNER", value: ({ owner }) => owner.principal, wide: true },
    { header: "COMMAND", value: ({ spec }) => (jobCommandText(spec) || spec.container?.image)?.slice(0, 60) },
  ],
};

export const runs: Kind<RunRow> = {
  name: "CronRun",
  columns: [
    { header: "RUN", value: ({ run }) => run, align: "right" },
    { header: "ATTEMPT", value: ({ attempt }) => attempt || undefined, align: "right" },
    { header: "DUE", value: ({ dueAt, lastDueAt }) => timeText(dueAt) + (lastDueAt === undefined ? "" : ` to ${timeText(lastDueAt)}`) },
    { header: "TRIGGER", value: ({ trigger }) => trigger },
    { header: "RESULT", value: ({ outcome, state }) => outcome ?? state },
    { header: "EXIT", value: ({ exitStatus }) => exitStatus, align: "right" },
    { header: "TOOK", value: ({ startedAt, endedAt = Date.now() }) => startedAt && age(endedAt - startedAt), align: "right" },
    { header: "HOST", value: ({ host }) => host, wide: true },
    { header: "TASK", value: ({ taskId }) => taskId, wide: true },
    { header: "MESSAGE", value: ({ launchFailure, message }) => launchFailure ?? message },
  ],
};

/** Newest first. */
export function rowsOf({ runs: active, history }: JobDetails): RunRow[] {
  return [...active, ...history].sort((a, b) => b.run - a.run || b.attempt - a.attempt);
}

export function timeText(time: number): string {
  return `${new Date(time).toISOString().slice(0, 19)}Z`;
}

function scheduleText({ spec: { schedule, scheduleTimeZone, parents } }: JobView): string {
  if (parents !== undefined) return `after ${parents.join(", ")}`;
  return schedule === undefined ? "on request" : `${schedule}${scheduleTimeZone === undefined ? "" : ` (${scheduleTimeZone})`}`;
}

function stateText({ runs: [first], isPaused, removedParents = [], nextDueAt, spec }: JobView): string {
  if (first !== undefined) return isPaused ? `${first.state}, paused` : first.state;
  if (isPaused) return "paused";
  if (removedParents.length > 0) return `parent ${removedParents[0]} was removed`;
  return spec.schedule !== undefined && nextDueAt === undefined ? "finished" : "idle";
}
