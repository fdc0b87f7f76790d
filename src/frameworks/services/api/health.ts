/** The health of the caller's services, and the history of one. */
import type { HealthReport } from "../../../core/model/workload-health.ts";
import { systemClock, type User } from "../../../sdk/index.ts";
import { reportedOf, surveyHealth } from "../../common/health-survey.ts";
import { json, type Routes } from "../../common/routes.ts";
import { describeLeftovers, restoreView } from "../machine/routing/restores.ts";
import { failedTaskOf, surveyProblems } from "../problems.ts";
import { surveyProtection } from "../protection.ts";
import { ingressProblems } from "../routing-problems.ts";
import type { ServiceView } from "../views.ts";
import { type ApiContext, visibleService, visibleServices } from "./access.ts";
import { channelWarnings } from "./channels.ts";
import { explainServices } from "./explain.ts";
import { maySeeAll } from "./routing.ts";

const MAX_PROBLEMS = 40;

export const healthRoutes: Routes<ApiContext> = {
  "GET /mesarch/v1/health": async (context, { user, query }) => {
    const survey = await surveyHealth(await visibleViews(context, user));
    const views = await explainServices(context, user, reportedOf(survey, query));
    const workloads = views.map((view) => ({ name: view.id, health: view.health, failedTaskId: failedTaskOf(view) }));
    const left = describeLeftovers(context.services.routing.machine.read(restoreView));
    const leftByRestore = left !== undefined && (await maySeeAll(user)) ? left : undefined;
    const volumes = await surveyProtection(survey.workloads);
    const warnings = await channelWarnings(context, user);
    const ofIngresses = context.services.routing.machine.read(ingressProblems);
    const shared = ofIngresses.length > 0 && (await maySeeAll(user)) ? ofIngresses : [];
    const explained = new Map(views.map((view) => [view.id, view]));
    const all = survey.workloads.values().map((view) => explained.get(view.id) ?? view);
    const { problems, omitted: omittedProblems } = await surveyProblems(all, shared, MAX_PROBLEMS, systemClock.wall());
    return json({ counts: survey.counts, workloads, leftByRestore, volumes, warnings, problems, omittedProblems } satisfies HealthReport);
  },
  "GET /mesarch/v1/events/*": async (context, { user }, name) => {
    const { id } = await visibleService(context, user, name);
    return json(context.services.queries.events(id));
  },
  // `since` is in milliseconds since 1970. The agents decide who may read the output of these instances.
  "GET /mesarch/v1/past-instances/*": async (context, { user, query }, name) => {
    const { id } = await visibleService(context, user, name);
    return json(context.services.queries.pastInstances(id, Number(query.get("since")) || 0));
  },
};

/** The result is lazy, and its definitions are not redacted. */
export async function visibleViews(context: ApiContext, user: User): Promise<Iterable<ServiceView>> {
  const { queries } = context.services;
  // The list is read in slices, and an id may pass to another owner in between.
  const owners = new Map((await visibleServices(context, user)).map(({ id }) => [id, queries.definition(id)?.owner.principal]));
  const views = owners.keys().flatMap((id) => [queries.service(id)].filter((view) => view !== undefined));
  return views.filter(({ id, owner }) => owner.principal === owners.get(id));
}
