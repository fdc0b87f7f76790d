/** Marathon's `/v2/groups`. */
import { setImmediate as nextTurn } from "node:timers/promises";
import { type ApiRequest, type ApiResponse, MesarchError } from "../../../sdk/index.ts";
import type { Field } from "../../common/documents/field.ts";
import type { Routes } from "../../common/routes.ts";
import type { App } from "../definitions/app.ts";
import { fieldAt } from "../definitions/field-paths.ts";
import { ancestorsOf, isWithin, parentOf, resolveId, ROOT } from "../definitions/ids.ts";
import { limits } from "../definitions/limits.ts";
import type { Definitions } from "../definitions/read-definitions.ts";
import { versionTime } from "../definitions/saved-app.ts";
import type { Queries } from "../machine/views/queries.ts";
import { type ApiContext, applyAs, changeAs, requireVisible, visibleServices } from "./access.ts";
import { deployed } from "./apps.ts";
import { servicesWithin } from "./hidden-names.ts";
import { appJson } from "./marathon-json.ts";
import { readBody, requireAuthor } from "./read-body.ts";
import { bodyOf, changeOptions, embedded } from "./requests.ts";

const APPS_PER_TURN = 50;

export const groupRoutes: Routes<ApiContext> = {
  "GET /v2/groups": (context, request) => getGroup(context, request, ROOT),
  "POST /v2/groups": (context, request) => createGroup(context, request, ROOT),
  "PUT /v2/groups": (context, request) => updateGroup(context, request, undefined),
  "DELETE /v2/groups": (context, request) => removeGroup(context, request, ROOT),
  "GET /v2/groups/*": getGroup,
  "POST /v2/groups/*": createGroup,
  "PUT /v2/groups/*": updateGroup,
  "DELETE /v2/groups/*": removeGroup,
};

/** A group is shown if the caller may view its owner's services, or a service below it. */
async function getGroup(context: ApiContext, request: ApiRequest, name: string): Promise<ApiResponse> {
  const { queries } = context.services;
  const top = resolveId(name);
  const below = queries.serviceIds().filter((id) => isWithin(id, top));
  const visible = new Map((await visibleServices(context, request.user, below)).map((each) => [each.id, each]));
  const occupied = new Set([ROOT, ...[...visible.keys()].flatMap(ancestorsOf)]);
  const isShown = async (id: string): Promise<boolean> => {
    const owner = queries.groupOwner(id) ?? { principal: "" };
    return queries.group(id) !== undefined && (occupied.has(id) || (await request.user.may("view", [{ owner }]))[0] === true);
  };
  if (!(await isShown(top))) throw unknownGroup(top);
  const embed = embedded(request, []);
  let written = 0;
  async function* write(id: string): AsyncGenerator<string> {
    const { dependencies = [], services = [], groups = [] } = queries.group(id) ?? {};
    const version = latestVersion(
      queries,
      services.filter((each) => visible.has(each)),
    );
    yield `${JSON.stringify({ id, dependencies, version, pods: [] }).slice(0, -1)},"apps":[`;
    let separator = "";
    for (const service of services) {
      const app = visible.has(service) ? appJson(queries, visible.get(service)!, embed) : undefined;
      if (app === undefined) continue;
      yield separator + JSON.stringify(app);
      separator = ",";
      if (++written % APPS_PER_TURN === 0) await nextTurn();
    }
    yield '],"groups":[';
    separator = "";
    for (const group of groups) {
      if (!(await isShown(group))) continue;
      yield separator;
      separator = ",";
      yield* write(group);
      if (++written % APPS_PER_TURN === 0) await nextTurn();
    }
    yield "]}";
  }
  return { status: 200, body: write(top) };
}

async function createGroup(context: ApiContext, request: ApiRequest, name: string): Promise<ApiResponse> {
  const base = resolveId(name);
  await requireAuthor(request.user);
  const body = await bodyOf(request);
  const definitions = await readBody(context, request, {
    document: body.node,
    kind: "group",
    ...(body.has("id") || base === ROOT ? { base } : { id: base }),
  });
  return deployed(await applyAs(context, request.user, definitions, { ...changeOptions(request), createOnly: true }), 201, definitions.warnings);
}

/** As in Marathon, each list in the body replaces that list of its group, and `scaleBy` multiplies the group's instances. */
async function updateGroup(context: ApiContext, request: ApiRequest, name: string | undefined): Promise<ApiResponse> {
  const { queries } = context.services;
  await requireAuthor(request.user);
  const body = await bodyOf(request);
  const factor = body.entries(limits.entries).find(([key, value]) => key === "scaleBy" && !value.isEmpty)?.[1];
  const id = groupIdOf(body, resolveId(name ?? ROOT));
  const options = changeOptions(request);
  if (asksForRollback(queries, id, body)) {
    const remedy = "Roll back each service with PUT /v2/apps/ID, or remove version to apply the rest of the body.";
    fieldAt(body, "version")!.refuse("groups have no stored versions to return to", remedy);
  }
  if (factor !== undefined) {
    const definitions = await scaled(context, request, id, factor.number({ max: limits.instances }));
    return deployed(await applyAs(context, request.user, definitions, options));
  }
  const definitions = await readBody(context, request, { document: body.node, kind: "group", id: name });
  const isNew = queries.group(definitions.groups[0]?.id ?? ROOT) === undefined;
  const result = await applyAs(context, request.user, definitions, { ...options, replaceLists: true });
  return deployed(result, isNew ? 201 : 200, definitions.warnings);
}

/** The body's id may repeat the one in the URL, or name another group relative to it. */
function groupIdOf(body: Field, inUrl: string): string {
  const given = fieldAt(body, "id")?.string().trim() ?? "";
  return resolveId(given) === inUrl || resolveId(given, parentOf(inUrl)) === inUrl ? inUrl : resolveId(given, inUrl);
}

/** A saved response has a `version`, too. It comes with apps, and is the group's current version or at least as new as all of theirs. */
function asksForRollback(queries: Queries, id: string, body: Field): boolean {
  const [time, group] = [versionTime(body), queries.group(id)];
  if (time === undefined || !body.has("version")) return false;
  if (group === undefined) return !body.has("apps") && !body.has("groups");
  const apps = appsOf(body);
  if (apps.length === 0) return true;
  if (time === Date.parse(latestVersion(queries, group.services) ?? "")) return false;
  const isSaved = apps.some((app) => versionTime(app) !== undefined);
  return !isSaved || listAt(body, "apps").some((app) => versionTime(app)! > time);
}

function appsOf(group: Field): Field[] {
  return [...listAt(group, "apps"), ...listAt(group, "groups").flatMap(appsOf)];
}

function listAt(group: Field, name: string): Field[] {
  return fieldAt(group, name)?.list(limits.appsPerDocument) ?? [];
}

function latestVersion(queries: Queries, services: readonly string[]): string | undefined {
  return services
    .flatMap((id) => queries.definition(id)?.version ?? [])
    .sort()
    .at(-1);
}

async function scaled(context: ApiContext, { user }: ApiRequest, group: string, factor: number): Promise<Definitions> {
  const { queries } = context.services;
  if (queries.group(group) === undefined) throw unknownGroup(group);
  const services = servicesWithin(queries, group)
    .map((id) => queries.service(id)!)
    .filter(({ status }) => status !== "removing");
  await requireVisible(
    context,
    user,
    services.map(({ id }) => id),
  );
  const apps = services.map(({ app }): App => ({ ...app, instances: Math.min(Math.ceil(app.instances * factor), app.everyHost ? 1 : Infinity) }));
  if (apps.some(({ instances }) => instances > limits.instances))
    throw new MesarchError("invalid", `a service may have ${limits.instances} instances`);
  return { apps, groups: [], scalings: new Set(apps.map(({ id }) => id)) };
}

async function removeGroup(context: ApiContext, request: ApiRequest, name: string): Promise<ApiResponse> {
  const id = resolveId(name);
  if (context.services.queries.group(id) === undefined) throw unknownGroup(id);
  return deployed(await changeAs(context, request.user, [id], changeOptions(request), (options) => context.services.remove(id, options)));
}

function unknownGroup(id: string): MesarchError {
  return new MesarchError("not_found", `Group '${id.slice(0, 256)}' does not exist`);
}
