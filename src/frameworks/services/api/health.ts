/** The health of the caller's services, and the history of one. */
import type { HealthReport } from "../../../core/model/workload-health.ts";
import type { User } from "../../../sdk/index.ts";
import { reportedOf, surveyHealth } from "../../common/health-survey.ts";
import { json, type Routes } from "../../common/routes.ts";
import { describeLeftovers, restoreView } from "../machine/routing/restores.ts";
import { surveyProtection } from "../protection.ts";
import type { ServiceView } from "../views.ts";
import { type ApiContext, visibleService, visibleServices } from "./access.ts";
import { channelWarnings } from "./channels.ts";
import { explainServices } from "./explain.ts";
import { maySeeAll } from "./routing.ts";

export const healthRoutes: Routes<ApiContext> = {
  "GET /mesarch/v1/health": async (context, { user, query }) => {
    const survey = await surveyHealth(await visibleViews(context, user));
    const views = await explainServices(context, user, reportedOf(survey, query));
    const workloads = views.map(({ id, health, lastFailure, releaseStep }) => ({
      name: id,
      health,
      ...(health.state === "failing" && { failedTaskId: (releaseStep?.state === "failed" ? releaseStep : lastFailure)?.taskId }),
    }));
    const left = describeLeftovers(context.services.routing.machine.read(restoreView));
    const leftByRestore = left !== undefined && (await maySeeAll(user)) ? left : undefined;
    const volumes = await surveyProtection(survey.workloads);
    const warnings = await channelWarnings(context, user);
    return json({ counts: survey.counts, workloads, leftByRestore, volumes, warnings } satisfies HealthReport);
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
