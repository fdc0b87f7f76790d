/** The HTTP API of the services framework: Marathon's `/v2`, and the endpoints of the command line. */
import { type ApiRequest, type ApiResponse, MesarchError } from "../../../sdk/index.ts";
import { DocumentError } from "../../common/documents/document.ts";
import { dispatch, json, type Routes } from "../../common/routes.ts";
import { DeploymentConflictError } from "../services.ts";
import type { ApiContext } from "./access.ts";
import { appRoutes } from "./apps.ts";
import { copyRoutes } from "./copies.ts";
import { dispatchForDeployer } from "./deployers.ts";
import { deploymentRoutes } from "./deployments.ts";
import { eventStream } from "./events.ts";
import { groupRoutes } from "./groups.ts";
import { historyRoutes } from "./health.ts";
import { nativeRoutes } from "./native.ts";
import { oneOffRoutes } from "./one-offs.ts";
import { pageRoutes } from "./pages.ts";
import { queueRoutes } from "./queue.ts";
import { taskRoutes } from "./tasks.ts";

/** Clients choose the form of their requests by this version. */
const MARATHON_VERSION = "1.11.0";

const unsupported = (what: string, remedy: string) => (): ApiResponse => json({ message: `${what} are not supported`, code: "invalid", remedy }, 501);
const pods = unsupported("pods", "Define each container as a service of its own.");
const callbacks = unsupported("HTTP callbacks", "Read /v2/events, as with Marathon 1.5 and later.");

/** The routes for tasks come first, because the id in `/v2/apps/…` may be any path. */
export const coreRoutes: Routes<ApiContext> = {
  ...taskRoutes,
  ...appRoutes,
  ...groupRoutes,
  ...deploymentRoutes,
  ...queueRoutes,
  ...nativeRoutes,
  ...copyRoutes,
  ...historyRoutes,
  ...oneOffRoutes,
  ...pageRoutes,
  "GET /v2/events": eventStream,
  "GET /v2/leader": ({ url }) => json({ leader: new URL(url).host }),
  "GET /v2/info": ({ url, frameworkId }) => {
    const { host: leader, hostname, port, protocol } = new URL(url);
    return json({
      name: "services",
      version: MARATHON_VERSION,
      elected: true,
      leader,
      frameworkId,
      marathon_config: { checkpoint: true, framework_name: "services", ha: true, hostname, webui_url: url, features: ["secrets", "task_killing"] },
      zookeeper_config: {},
      http_config: { [protocol === "https:" ? "https_port" : "http_port"]: Number(port) },
    });
  },
  "GET /v2/pods": () => json([]),
  "GET /v2/pods/*": (_context, _request, id) => {
    if (id === "::status") return json([]);
    throw new MesarchError("not_found", `Pod '${id.slice(0, 256)}' does not exist`);
  },
  "POST /v2/pods": pods,
  "PUT /v2/pods/*": pods,
  "GET /v2/eventSubscriptions": callbacks,
  "POST /v2/eventSubscriptions": callbacks,
  "DELETE /v2/eventSubscriptions": callbacks,
};

export async function respond<Context extends ApiContext>(routes: Routes<Context>, context: Context, request: ApiRequest): Promise<ApiResponse> {
  try {
    const { project } = request.user;
    return await (project === undefined ? dispatch(routes, context, request) : dispatchForDeployer(routes, context, request, project));
  } catch (error) {
    if (!(error instanceof DocumentError || error instanceof DeploymentConflictError)) throw error;
    const { message, code, remedy } = error;
    if (error instanceof DeploymentConflictError) return json({ message, code, remedy, deployments: error.deploymentIds.map((id) => ({ id })) }, 409);
    const { field, message: reason } = error.problem;
    const details = [{ path: `/${field.replaceAll(".", "/")}`, errors: [`${reason}. ${remedy}`] }];
    return json({ message, code, remedy, details }, field === "" ? 400 : 422);
  }
}
