/** The HTTP API of cron: Chronos' endpoints, and those of the command line. */
import type { ApiRequest, ApiResponse } from "../../../sdk/index.ts";
import { dispatch, type Routes } from "../../common/routes.ts";
import type { ApiContext } from "./access.ts";
import { chronosRoutes } from "./chronos.ts";
import { nativeRoutes } from "./native.ts";
import { pageRoutes } from "./pages.ts";
import { secretUserRoutes } from "./secret-users.ts";
import { transferRoutes } from "./transfer.ts";

export const routes: Routes<ApiContext> = { ...nativeRoutes, ...pageRoutes, ...secretUserRoutes, ...transferRoutes, ...chronosRoutes };

export function handleRequest(context: ApiContext, request: ApiRequest): Promise<ApiResponse> {
  return dispatch(routes, context, request);
}
