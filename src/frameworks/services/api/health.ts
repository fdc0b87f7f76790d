/** The history of a service, and the views from which the health of the caller's services is read. */
import type { User } from "../../../sdk/index.ts";
import { json, type Routes } from "../../common/routes.ts";
import type { ServiceView } from "../views.ts";
import { type ApiContext, visibleService, visibleServices } from "./access.ts";

export const historyRoutes: Routes<ApiContext> = {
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
