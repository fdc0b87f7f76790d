/** The endpoints of the web UI: a paged list, and a job with the caller's permissions and its next due times. */
import { definitionForPage } from "../../../core/model/redaction/definitions.ts";
import { rankOf } from "../../../core/model/workload-health.ts";
import { listPage, type ListRules } from "../../common/list-page.ts";
import { json, type Routes } from "../../common/routes.ts";
import type { HistoryEntry } from "../machine/records.ts";
import type { JobView } from "../machine/views.ts";
import { type ApiContext, targetOf, visibleJob, visibleJobs } from "./access.ts";
import { explainJobs } from "./explain.ts";
import { detailsOf, type JobDetails } from "./native.ts";

/** `failing`: nothing is running, and no run has succeeded since the last error. */
export type JobStatus = "running" | "waiting" | "paused" | "failing" | "idle";

export interface JobSummary
  extends Pick<JobView, "name" | "health" | "nextDueAt">, Pick<JobView["spec"], "schedule" | "scheduleTimeZone" | "parents"> {
  readonly owner: string;
  readonly status: JobStatus;
  readonly last: Pick<HistoryEntry, "outcome" | "endedAt"> | undefined;
}

export interface JobReport extends JobDetails {
  readonly status: JobStatus;
  readonly upcoming: readonly number[];
  readonly may: { readonly stop: boolean; readonly change: boolean };
}

const UPCOMING = 5;

const RULES: ListRules<JobView & { readonly status: JobStatus }> = {
  searchIn: ({ name, owner }) => [name, owner.principal],
  orders: {
    health: ({ health }) => rankOf(health.state),
    name: ({ name }) => name,
    status: ({ status }) => status,
    next: ({ nextDueAt }) => nextDueAt ?? Infinity,
    last: ({ last }) => last?.endedAt ?? 0,
  },
};

export const pageRoutes: Routes<ApiContext> = {
  "GET /mesarch/v1/pages/jobs": async (context, { user, query }) => {
    const jobs = (await visibleJobs(context, user)).values().map((job) => ({ ...job, status: statusOf(job) }));
    const page = await listPage(jobs, query, RULES);
    return json({ ...page, rows: (await explainJobs(context, user, page.rows)).map(summaryOf) });
  },
  "GET /mesarch/v1/pages/jobs/:name": async (context, { user }, name) => {
    const job = await visibleJob(context, user, name);
    const [[stop], [change]] = await Promise.all([user.may("stop", [targetOf(job)]), user.may("change", [targetOf(job)])]);
    const details = await detailsOf(context, user, job);
    const upcoming = context.cron.upcoming(name, UPCOMING);
    const spec = definitionForPage(details.spec);
    return json({ ...details, spec, status: statusOf(details), upcoming, may: { stop: stop!, change: change! } } satisfies JobReport);
  },
};

function summaryOf(job: JobView): JobSummary {
  const { name, owner, health, nextDueAt, last } = job;
  const { schedule, scheduleTimeZone, parents } = job.spec;
  const ended = last && { outcome: last.outcome, endedAt: last.endedAt };
  return { name, owner: owner.principal, status: statusOf(job), health, nextDueAt, schedule, scheduleTimeZone, parents, last: ended };
}

function statusOf({ runs, isPaused, errorsSinceLastSuccess }: JobView): JobStatus {
  if (runs.length > 0) return runs.some(({ state }) => state !== "waiting") ? "running" : "waiting";
  return isPaused ? "paused" : errorsSinceLastSuccess > 0 ? "failing" : "idle";
}
