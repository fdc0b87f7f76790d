/** The endpoint for a service's usage history. */
import { json, type Routes } from "../../../common/routes.ts";
import type { Recorder } from "./recorder.ts";
import { type ApiContext, notFound, visibleService } from "../../api/access.ts";

export interface UsageContext extends ApiContext {
  readonly usage?: Pick<Recorder, "view">;
}

export const usageRoutes: Routes<UsageContext> = {
  "GET /mesarch/v1/usage/*": async (context, { user }, name) => {
    const { id } = await visibleService(context, user, name);
    const view = context.usage?.view(id);
    if (view === undefined) throw notFound(id);
    return json(view);
  },
};
