/** The endpoints of `mesarch cron`, for what Chronos' API cannot express: history, reasons, warnings and pausing. */
import type { HealthReport } from "../../../core/model/workload-health.ts";
import { MesarchError, type User } from "../../../sdk/index.ts";
import { reportedOf, surveyHealth, visibleExportFailure } from "../../common/health-survey.ts";
import { namesWithoutRights } from "../../common/ended-rights.ts";
import { json, jsonList, type RouteHandler, type Routes } from "../../common/routes.ts";
import type { HistoryEntry } from "../machine/records.ts";
import type { JobView } from "../machine/views.ts";
import { type ApiContext, applyAs, commandAs, requireUnchanged, runAs, targetOf, visibleJob, visibleJobs } from "./access.ts";
import { explainJobs, placementWarnings } from "./explain.ts";
import { previewAs } from "./preview.ts";

export interface JobDetails extends JobView {
  /** Newest first. */
  readonly history: readonly HistoryEntry[];
}

const JOBS = "/mesarch/v1/jobs";

export const nativeRoutes: Routes<ApiContext> = {
  [`GET ${JOBS}`]: async (context, { user }) => jsonList(await explainJobs(context, user, await visibleJobs(context, user))),
  [`PUT ${JOBS}`]: async (context, request) => {
    const report = await applyAs(context, request, { isCreateOnly: request.query.get("createOnly") === "true", isStrict: true });
    return json({ ...report, warnings: [...report.warnings, ...(await placementWarnings(context, request.user, report.name))] });
  },
  // This is no option of the other endpoint, because release 0.9.0 would ignore the option and store the job.
  "POST /mesarch/v1/job-previews": async (context, request) => json(await previewAs(context, request)),
  [`GET ${JOBS}/:name`]: async (context, { user }, name) => json(await detailsOf(context, user, await visibleJob(context, user, name))),
  [`DELETE ${JOBS}/:name`]: (context, { user, query }, name) =>
    commandAs(context, user, "stop", name, async () => {
      if (query.get("force") !== "true" && context.cron.hasDependents(name)) {
        throw new MesarchError("conflict", `other jobs depend on '${name}'`, { remedy: "Remove or change them first, or use --force." });
      }
      await context.cron.remove(name);
      return { status: 204 };
    }),
  [`POST ${JOBS}/:name/runs`]: async (context, request, name) => json({ run: await runAs(context, request, name) }),
  [`DELETE ${JOBS}/:name/runs`]: async (context, { user }, name) => {
    await commandAs(context, user, "stop", name, () => context.cron.kill(name));
    return { status: 204 };
  },
  [`PUT ${JOBS}/:name/pause`]: setPaused(true),
  [`PUT ${JOBS}/:name/resume`]: setPaused(false),
  "GET /mesarch/v1/health": async (context, { user, query }) => {
    const survey = await surveyHealth(await visibleJobs(context, user));
    const jobs = await explainJobs(context, user, reportedOf(survey, query));
    const workloads = jobs.map(({ name, health, last }) => ({ name, health, ...(health.state === "failing" && { failedTaskId: last?.taskId }) }));
    const active = survey.workloads.filter(({ isPaused }) => !isPaused);
    const withoutRights = await namesWithoutRights(user, active, ({ name }) => name, targetOf);
    const telemetryFailure = await visibleExportFailure("cron", context.exportFailure?.(), user);
    return json({ counts: survey.counts, workloads, withoutRights, telemetryFailure } satisfies HealthReport);
  },
};

/** A run that ends while the history is read is listed in the history only. */
export async function detailsOf(context: ApiContext, user: User, view: JobView): Promise<JobDetails> {
  const [job = view] = await explainJobs(context, user, [view]);
  const history = await context.cron.history(job.name);
  requireUnchanged(context, job.name, job);
  const runs = job.runs.filter(({ run, attempt }) => !history.some((entry) => entry.run === run && entry.attempt === attempt));
  return { ...job, runs, history };
}

function setPaused(isPaused: boolean): RouteHandler<ApiContext> {
  return async (context, { user }, name) => {
    await commandAs(context, user, isPaused ? "stop" : "change", name, () => context.cron.setPaused(name, isPaused));
    return json({ nextDueAt: context.cron.view(name)?.nextDueAt });
  };
}
