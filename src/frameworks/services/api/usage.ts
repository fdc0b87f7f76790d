/** The endpoint for a service's usage history. */
import { json, type Routes } from "../../common/routes.ts";
import { type ApiContext, notFound, visibleService } from "./access.ts";

export const usageRoutes: Routes<ApiContext> = {
  "GET /mesarch/v1/usage/*": async (context, { user }, name) => {
    const { id } = await visibleService(context, user, name);
    const view = context.usage?.view(id);
    if (view === undefined) throw notFound(id);
    return json(view);
  },
};
