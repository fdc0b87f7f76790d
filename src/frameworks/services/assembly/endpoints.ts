/** The endpoints of the core and of all features. One that is not listed in api/deployers.ts refuses deploy tokens. */
import type { ApiRequest, ApiResponse } from "../../../sdk/index.ts";
import type { Routes } from "../../common/routes.ts";
import { NETWORK_ACCESS_PATH, SERVICE_ACCESS_PATH } from "../../common/service-access.ts";
import { coreRoutes, respond } from "../api/api.ts";
import { backupRoutes } from "../features/backups/endpoints.ts";
import { canaryRoutes } from "../features/canary/endpoints.ts";
import { channelRoutes, type ChannelsContext } from "../features/notifications/endpoints.ts";
import { discoveryRoutes, type NamesContext } from "../features/names/endpoints.ts";
import { failingJobRoutes, type FailingJobsContext } from "../features/notifications/failing-jobs.ts";
import { imageRoutes, type ImagesContext } from "../features/images/endpoints.ts";
import { jobAccess, networkAccess } from "./job-access.ts";
import { failedRequestRoutes } from "../features/requests/endpoints.ts";
import { routingRoutes } from "../features/routes/endpoints.ts";
import { type UsageContext, usageRoutes } from "../features/usage/endpoints.ts";
import { type ApplyContext, applyRoutes } from "./apply.ts";
import { healthRoutes } from "./health.ts";
import { transferRoutes } from "./transfer.ts";

type Context = ApplyContext & ChannelsContext & FailingJobsContext & ImagesContext & NamesContext & UsageContext;

export const allRoutes: Routes<Context> = {
  ...coreRoutes,
  ...applyRoutes,
  ...healthRoutes,
  ...transferRoutes,
  ...backupRoutes,
  ...canaryRoutes,
  ...discoveryRoutes,
  ...channelRoutes,
  ...failedRequestRoutes,
  ...failingJobRoutes,
  ...imageRoutes,
  ...routingRoutes,
  ...usageRoutes,
  [`POST ${SERVICE_ACCESS_PATH}`]: jobAccess,
  [`POST ${NETWORK_ACCESS_PATH}`]: networkAccess,
};

export function handleRequest(context: Context, request: ApiRequest): Promise<ApiResponse> {
  return respond(allRoutes, context, request);
}
