/** The API as the holder of a deploy token gets it. An endpoint that is not listed here is refused. */
import { IMAGES_PATH } from "../../../core/model/images/uploaded-images.ts";
import { type ApiRequest, type ApiResponse, MesarchError, type Project } from "../../../sdk/index.ts";
import { dispatch, json, type Routes } from "../../common/routes.ts";
import { isProjectSecret } from "../definitions/privileges.ts";
import { requireUnprotectedSecret } from "../machine/changes/project-protections.ts";
import type { ApiContext } from "./access.ts";
import { liveServices, outsideProject, requireProject, scopedUser } from "./deploy-scope.ts";
import { listSecrets, storeSecret } from "./secrets.ts";

/** These ask for the permission on each service by its id. */
const SHARED_ROUTES: ReadonlySet<string> = new Set([
  "GET /mesarch/v1/services",
  "GET /mesarch/v1/services/*",
  "GET /mesarch/v1/events/*",
  "GET /mesarch/v1/errors/*",
  "GET /mesarch/v1/failed-requests",
  "GET /mesarch/v1/routes",
  "GET /mesarch/v1/kept-definitions/*",
  "PUT /mesarch/v1/services",
  "POST /mesarch/v1/restart/*",
  "POST /mesarch/v1/rollback/*",
  "POST /mesarch/v1/promote/*",
  `POST ${IMAGES_PATH}/missing`,
  `PUT ${IMAGES_PATH}/blobs/:digest`,
  `PUT ${IMAGES_PATH}/manifests/:digest`,
]);

const ownRoutes: Routes<ApiContext> = {
  "GET /mesarch/v1/secrets": (context, request) => {
    const { id, owner } = request.user.project!;
    const names = context.services.queries.secretNames(owner).filter((name) => isProjectSecret(id, name));
    return listSecrets(context, request, owner, names);
  },
  "PUT /mesarch/v1/secrets/*": async (context, request, name) => {
    const [{ services }, { user }] = [context, request];
    const { id, owner } = user.project!;
    if (!isProjectSecret(id, name)) throw outsideProject(user.project!, `store a secret whose name does not begin with ${id.slice(1)}/`);
    services.machine.read((state) => requireUnprotectedSecret(state, user.project!, name, request.body));
    return storeSecret(context, request, owner, name);
  },
  // Agents give such a token no access to sandboxes, so the framework reads the end of a task's output for it.
  "GET /mesarch/v1/output/:task": async ({ services: { queries }, readOutput }, { user, query }, taskId) => {
    const isOwn = liveServices(queries, user.project!).some(({ app }) => queries.reportsTask(app.id, taskId));
    if (!isOwn || readOutput === undefined) throw new MesarchError("not_found", `${user.project!.id} has no such task`);
    return json(await readOutput(taskId, query.get("stream") === "stderr" ? "stderr" : "stdout"));
  },
};

export function dispatchForDeployer<Context extends ApiContext>(
  routes: Routes<Context>,
  context: Context,
  request: ApiRequest,
  project: Project,
): Promise<ApiResponse> {
  requireProject(context.services.queries, project);
  const refuse = (): never => {
    // Some of these routes are only for admins, so the remedy does not name the owner.
    throw outsideProject(project, `send ${request.method} ${request.path.slice(0, 200)}`, "Use your own login instead of the deploy token.");
  };
  const shared = Object.entries(routes).map(([key, handler]) => [key, SHARED_ROUTES.has(key) ? handler : refuse] as const);
  return dispatch<Context>({ ...Object.fromEntries(shared), ...ownRoutes }, context, { ...request, user: scopedUser(request.user, project) });
}
