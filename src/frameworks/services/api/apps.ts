/** Marathon's `/v2/apps`. */
import { type ApiRequest, type ApiResponse, MesarchError } from "../../../sdk/index.ts";
import { describeProblem, type DocumentNode, type Problem } from "../../common/documents/document.ts";
import { json, jsonList, type Routes } from "../../common/routes.ts";
import type { App } from "../definitions/app.ts";
import { isWithin, resolveId } from "../definitions/ids.ts";
import { limits } from "../definitions/limits.ts";
import type { Json } from "../definitions/write-app.ts";
import type { ChangeResult } from "../views.ts";
import { type ApiContext, applyAs, changeAs, notFound, visibleService, visibleServices } from "./access.ts";
import { labelSelector } from "./label-selector.ts";
import { definitionJson, appJson, resultJson } from "./marathon-json.ts";
import { readBody } from "./read-body.ts";
import { bodyOf, changeOptions, embedded, flag } from "./requests.ts";

const MAX_WARNINGS = 10;

export const appRoutes: Routes<ApiContext> = {
  "GET /v2/apps": (context, request) => listApps(context, request, "/"),
  "POST /v2/apps": createApp,
  "PUT /v2/apps": (context, request) => updateApps(context, request, undefined),
  "PATCH /v2/apps": (context, request) => updateApps(context, request, undefined),
  "GET /v2/apps/*/versions": async (context, { user }, name) => {
    const { id } = await visibleService(context, user, name);
    return json({ versions: context.services.queries.versions(id) });
  },
  "GET /v2/apps/*/versions/:version": async (context, { user }, name, version) => {
    const { id, redact } = await visibleService(context, user, name);
    const found = context.services.queries.definition(id, version);
    if (found === undefined) throw new MesarchError("not_found", `App '${id}' does not exist in version ${version.slice(0, 50)}`);
    return json({ ...definitionJson(redact(found.app)), version });
  },
  "POST /v2/apps/*/restart": async (context, request, name) => {
    const { id } = await visibleService(context, request.user, name);
    return deployed(await changeAs(context, request.user, [id], changeOptions(request), (options) => context.services.restart(id, options)));
  },
  "GET /v2/apps/*": getApp,
  "PUT /v2/apps/*": updateApp,
  "PATCH /v2/apps/*": updateApp,
  "DELETE /v2/apps/*": async (context, request, name) => {
    const { id } = await visibleService(context, request.user, name);
    return deployed(await changeAs(context, request.user, [id], changeOptions(request), (options) => context.services.remove(id, options)));
  },
};

/** Clients reject unknown fields in the body, so warnings are sent as headers. */
export function deployed(
  result: ChangeResult,
  status: number = 200,
  problems: readonly Problem[] = [],
  body: Json = resultJson(result),
): ApiResponse {
  const warnings = [...problems.map(describeProblem), ...result.warnings].slice(0, MAX_WARNINGS);
  return json(body, status, {
    ...(result.deploymentId !== undefined && { "marathon-deployment-id": result.deploymentId }),
    ...(warnings.length > 0 && { warning: warnings.map((text) => `299 - ${JSON.stringify(text.slice(0, 300).replace(/[^ -~]/g, "?"))}`).join(", ") }),
  });
}

async function listApps(context: ApiContext, request: ApiRequest, group: string): Promise<ApiResponse> {
  const { queries } = context.services;
  const [id, cmd] = ["id", "cmd"].map((name) => request.query.get(name)?.toLowerCase() ?? "");
  const hasLabels = labelSelector(request.query.get("label") ?? "");
  const matches = (app: App): boolean => app.id.includes(id!) && (app.cmd ?? "").toLowerCase().includes(cmd!) && hasLabels(app.labels);
  const ids = queries.serviceIds().filter((each) => isWithin(each, group) && matches(queries.definition(each)!.app));
  const embed = embedded(request, []);
  const apps = (await visibleServices(context, request.user, ids)).values().map((visible) => appJson(queries, visible, embed));
  return jsonList(
    apps.filter((app) => app !== undefined),
    '{"apps":',
    "}",
  );
}

async function getApp(context: ApiContext, request: ApiRequest, name: string): Promise<ApiResponse> {
  if (name === "*" || name.endsWith("/*")) return listApps(context, request, resolveId(name.slice(0, -1)));
  const visible = await visibleService(context, request.user, name);
  const app = appJson(context.services.queries, visible, embedded(request, ["tasks", "lastTaskFailure"]));
  if (app === undefined) throw notFound(visible.id);
  return json({ app });
}

async function createApp(context: ApiContext, request: ApiRequest): Promise<ApiResponse> {
  const definitions = await readBody(context, request, { kind: "app" });
  const [app, ...others] = definitions.apps;
  if (app === undefined || others.length > 0)
    throw new MesarchError("invalid", "the body must be one app", { remedy: "Use PUT for a list of apps." });
  const result = await applyAs(context, request.user, definitions, { ...changeOptions(request), createOnly: true });
  const created = appJson(context.services.queries, { id: app.id, redact: (same) => same }, new Set(["tasks"]));
  // A deployment without instances has ended already, and clients wait for the one that is listed here.
  const body = created && result.deploymentId !== undefined ? { ...created, deployments: [{ id: result.deploymentId }] } : undefined;
  const response = deployed(result, 201, definitions.warnings, body);
  return { ...response, headers: { ...response.headers, location: `${context.url}/v2/apps${app.id}` } };
}

/** A body with only `instances` scales, and one with only `version` rolls back. */
async function updateApp(context: ApiContext, request: ApiRequest, name: string): Promise<ApiResponse> {
  const { services } = context;
  const id = resolveId(name);
  const body = await bodyOf(request);
  const given = body.node.kind === "object" ? body.entries(limits.entries).filter(([key, value]) => key !== "id" && !value.isEmpty) : [];
  const [key, value] = given.length === 1 && isPartial(request) ? given[0]! : [];
  if (key !== "version" && (key !== "instances" || services.queries.definition(id) === undefined)) return updateApps(context, request, id, body.node);
  const result = await changeAs(context, request.user, [id], changeOptions(request), (options) =>
    key === "version"
      ? services.rollback(id, value!.string(), { ...options, restoresCount: true })
      : services.scale(id, value!.number({ max: limits.instances }), options),
  );
  return deployed(result);
}

async function updateApps(context: ApiContext, request: ApiRequest, id: string | undefined, document?: DocumentNode): Promise<ApiResponse> {
  const { queries } = context.services;
  const isAbsent = (each: string): boolean => (queries.service(each)?.status ?? "removing") === "removing";
  const mustExist = request.method === "PATCH";
  if (mustExist && id !== undefined && isAbsent(id)) throw notFound(id);
  const definitions = await readBody(context, request, { id, kind: "app", isPartial: isPartial(request), document });
  const created = definitions.apps.find((app) => isAbsent(app.id));
  if (mustExist && created !== undefined) throw notFound(created.id);
  // As with `service rollback`, a stored version keeps its `allowFrom` and `outbound` on a cluster without isolation.
  const isRollback = definitions.rollbacks?.size === definitions.apps.length;
  const result = await applyAs(context, request.user, definitions, { ...changeOptions(request), ...(isRollback && { isBeforeIsolation: true }) });
  return deployed(result, id !== undefined && created !== undefined ? 201 : 200, definitions.warnings);
}

function isPartial(request: ApiRequest): boolean {
  return request.method === "PATCH" || flag(request, "partialUpdate", true);
}
