/** Marathon's `/v2/deployments`. */
import { MesarchError, type User } from "../../../sdk/index.ts";
import { jsonList, type Routes } from "../../common/routes.ts";
import type { DeploymentView } from "../views.ts";
import { type ApiContext, changeAs, requireOnServices, requireVisible, targetOf } from "./access.ts";
import { deployed } from "./apps.ts";
import { deploymentJson } from "./marathon-json.ts";
import { flag } from "./requests.ts";

export const deploymentRoutes: Routes<ApiContext> = {
  "GET /v2/deployments": async (context, { user }) => {
    const visible: DeploymentView[] = [];
    for (const deployment of context.services.queries.deployments()) {
      const part = await visiblePart(context, user, deployment);
      if (part !== undefined) visible.push(part);
    }
    return jsonList(visible.values().map((deployment) => deploymentJson(context.services.queries, deployment)));
  },
  // A cancellation rolls back. A forced one only ends the deployment, so the permission to stop its services is enough.
  "DELETE /v2/deployments/:id": async (context, request, id) => {
    const found = context.services.queries.deployment(id);
    if (found === undefined || (await visiblePart(context, request.user, found)) === undefined) {
      throw new MesarchError("not_found", `DeploymentPlan ${id.slice(0, 100)} does not exist`);
    }
    const { services } = context;
    const ids = found.services.map((service) => service.id);
    const dryRun = flag(request, "dryRun");
    await requireVisible(context, request.user, ids);
    if (!flag(request, "force"))
      return deployed(await changeAs(context, request.user, [], { dryRun }, (options) => services.cancelDeployment(id, options)));
    await requireOnServices(context, request.user, "stop", ids);
    return deployed(await services.endDeployment(id, { dryRun }), 202);
  },
};

/** Returns the deployment with only the services that the caller may view, or undefined if there are none. */
export async function visiblePart(
  { services: { queries } }: ApiContext,
  user: User,
  deployment: DeploymentView,
): Promise<DeploymentView | undefined> {
  const mayView = await user.may(
    "view",
    deployment.services.map(({ id, owner }) => targetOf({ owner, app: queries.definition(id)?.app })),
  );
  const services = deployment.services.filter((_, i) => mayView[i]);
  return services.length === 0 ? undefined : { ...deployment, services };
}
