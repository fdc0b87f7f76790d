/** Marathon's endpoints for tasks. */
import { type ApiRequest, type ApiResponse, MesarchError } from "../../../sdk/index.ts";
import { json, jsonList, type Routes } from "../../common/routes.ts";
import { resolveId } from "../definitions/ids.ts";
import { limits } from "../definitions/limits.ts";
import type { Json } from "../definitions/write-app.ts";
import type { Queries } from "../machine/views/queries.ts";
import type { InstanceView } from "../views.ts";
import { type ApiContext, changeAs, requireOnServices, type Visible, visibleService, visibleServices } from "./access.ts";
import { deployed } from "./apps.ts";
import { launchedInstances, taskJson, tasksJson } from "./marathon-json.ts";
import { bodyOf, changeOptions, flag } from "./requests.ts";

export const taskRoutes: Routes<ApiContext> = {
  "GET /v2/tasks": async (context, request) => listTasks(context, request, await visibleServices(context, request.user)),
  "GET /v2/apps/*/tasks": async (context, request, name) => listTasks(context, request, [await visibleService(context, request.user, name)]),
  "POST /v2/tasks/delete": async (context, request) => {
    const ids = (await bodyOf(request)).object((fields) =>
      fields
        .require("ids")
        .list(limits.instances)
        .map((id) => id.string()),
    );
    return kill(
      context,
      request,
      ids.flatMap((id) => context.services.queries.instance(id) ?? []),
      (tasks) => ({ tasks }),
    );
  },
  "DELETE /v2/apps/*/tasks": async (context, request, name) => {
    const { id } = await visibleService(context, request.user, name);
    const host = request.query.get("host") ?? "*";
    const instances = launchedInstances(context.services.queries, id).filter((each) => host === "*" || each.host === host);
    return kill(context, request, instances, (tasks) => ({ tasks }));
  },
  "DELETE /v2/apps/*/tasks/:task": (context, request, name, taskId) => {
    const instance = context.services.queries.instance(taskId);
    if (instance?.serviceId !== resolveId(name)) throw new MesarchError("not_found", `Task '${taskId.slice(0, 256)}' does not exist`);
    return kill(context, request, [instance], ([task]) => ({ task }));
  },
};

function listTasks({ services: { queries } }: ApiContext, { query, headers }: ApiRequest, visible: readonly Visible[]): ApiResponse {
  if (headers.accept?.startsWith("text/plain") === true) {
    return {
      status: 200,
      headers: { "content-type": "text/plain; charset=utf-8" },
      body: visible.map(({ id }) => endpointLines(queries, id)).join(""),
    };
  }
  const wanted = [...query.getAll("status"), ...query.getAll("status[]")].map((status) => `TASK_${status.toUpperCase()}`);
  const tasks = visible.values().flatMap(({ id }) => tasksJson(queries, id));
  return jsonList(
    tasks.filter(({ state }) => wanted.length === 0 || wanted.includes(state as string)),
    '{"tasks":',
    "}",
  );
}

/** The format that scripts for HAProxy read: for each service port, the service's name, the port, and the ready instances. */
function endpointLines(queries: Queries, id: string): string {
  const ready = queries.readyInstances(id) ?? [];
  const lines = (queries.definition(id)?.app.ports ?? []).map(({ servicePort }, i) => {
    const endpoints = ready.flatMap(({ host, ports }) => (ports[i]?.hostPort === undefined ? [] : [`${host}:${ports[i].hostPort}`]));
    return `${[id.slice(1).replaceAll("/", "_"), servicePort, ...endpoints].join("\t")}\n`;
  });
  return lines.join("");
}

async function kill(
  context: ApiContext,
  request: ApiRequest,
  instances: readonly InstanceView[],
  body: (tasks: Json[]) => Json,
): Promise<ApiResponse> {
  const { services } = context;
  const [ids, taskIds] = [instances.map(({ serviceId }) => serviceId), instances.map(({ taskId }) => taskId)];
  const [scale, wipe] = [flag(request, "scale"), flag(request, "wipe")];
  if (scale && wipe) throw new MesarchError("invalid", "scale and wipe cannot be used together");
  if (scale) {
    // As in Marathon, a task that is already being stopped does not count. Its replacement would otherwise be stopped with it.
    const active = instances.flatMap(({ taskId, stopReason }) => (stopReason === undefined ? [taskId] : []));
    return deployed(await changeAs(context, request.user, ids, changeOptions(request), (options) => services.killAndScale(active, options)));
  }
  await requireOnServices(context, request.user, wipe ? "change" : "stop", ids);
  const killed = flag(request, "dryRun") ? instances : await services.kill(taskIds, { wipe });
  return json(body(killed.map((instance) => taskJson(services.queries, instance))));
}
