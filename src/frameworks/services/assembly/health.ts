/** The endpoint for the health of the caller's services, with the problems of ingresses and channels. */
import type { HealthReport } from "../../../core/model/workload-health.ts";
import { systemClock } from "../../../sdk/index.ts";
import { namesWithoutRights } from "../../common/ended-rights.ts";
import { reportedOf, surveyHealth, visibleExportFailure } from "../../common/health-survey.ts";
import { json, type Routes } from "../../common/routes.ts";
import { maySeeAll, targetOf } from "../api/access.ts";
import { type ChannelsContext, channelWarnings } from "../features/notifications/endpoints.ts";
import { explainServices } from "../api/explain.ts";
import { visibleViews } from "../api/health.ts";
import { describeLeftovers, restoreView } from "../features/routes/machine/leftovers.ts";
import { failedTaskOf, surveyProblems } from "../problems.ts";
import { surveyProtection } from "../protection.ts";
import { ingressProblems } from "../features/routes/problems.ts";

const MAX_PROBLEMS = 40;

export const healthRoutes: Routes<ChannelsContext> = {
  "GET /mesarch/v1/health": async (context, { user, query }) => {
    const survey = await surveyHealth(await visibleViews(context, user));
    const views = await explainServices(context, user, reportedOf(survey, query));
    const workloads = views.map((view) => ({ name: view.id, health: view.health, failedTaskId: failedTaskOf(view) }));
    const left = describeLeftovers(context.services.machine.read(restoreView));
    const leftByRestore = left !== undefined && (await maySeeAll(user)) ? left : undefined;
    const volumes = await surveyProtection(survey.workloads);
    const warnings = await channelWarnings(context, user);
    const ofIngresses = context.services.machine.read(ingressProblems);
    const shared = ofIngresses.length > 0 && (await maySeeAll(user)) ? ofIngresses : [];
    const explained = new Map(views.map((view) => [view.id, view]));
    const all = survey.workloads.values().map((view) => explained.get(view.id) ?? view);
    const { problems, omitted: omittedProblems } = await surveyProblems(all, shared, MAX_PROBLEMS, systemClock.wall());
    const telemetryFailure = await visibleExportFailure("services", context.exportFailure?.(), user);
    const active = survey.workloads.filter(({ status }) => status !== "removing" && status !== "suspended");
    return json({
      counts: survey.counts,
      workloads,
      leftByRestore,
      volumes,
      warnings,
      problems,
      omittedProblems,
      withoutRights: await namesWithoutRights(user, active, ({ id }) => id, targetOf),
      telemetryFailure,
    } satisfies HealthReport);
  },
};
