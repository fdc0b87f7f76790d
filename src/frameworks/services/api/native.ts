/** The endpoints of `mesarch service`, for what Marathon's API cannot express: reasons, differences, owners and secrets. */
import { changeForOutput, type FieldChange } from "../../../core/model/redaction/output.ts";
import type { VolumeProtection } from "../../../core/model/volumes/volume-protection.ts";
import type { ApiRequest, ApiResponse, User } from "../../../sdk/index.ts";
import { sameContent } from "../../../util/base/same-content.ts";
import { json, jsonList, type Routes } from "../../common/routes.ts";
import { mapInSteps, type Steps } from "../../common/steps.ts";
import { inTurns } from "../../common/turns.ts";
import type { CopyRecommendation } from "../definitions/durability.ts";
import { resolveId } from "../definitions/ids.ts";
import { protectionOf } from "../protection.ts";
import type { Services } from "../services.ts";
import type { ChangeOptions, ChangeResult, InstanceView, RouteView, ServiceChange, ServiceView } from "../views.ts";
import { type ApiContext, changeAs, notFound, type Visible, visibleService, visibleServices } from "./access.ts";
import { conversionWarnings, recommendedCopies, singleHostWarnings } from "./copy-advice.ts";
import { drainImpactResponse } from "./drain-impact.ts";
import { explainServices, forecast, unopenedPortWarnings } from "./explain.ts";
import { servicesWithin } from "./hidden-names.ts";
import { chooseRemoval, restoreAs, visibleRemovals } from "./removals.ts";
import { changeOptions, flag, requestIdIn } from "./requests.ts";
import { listSecrets, removeSecret, storeForOwners, storeSecret } from "./secrets.ts";
import { compareSizes } from "./volume-sizes.ts";
import { volumeRoutes } from "./volumes.ts";

export interface ServiceDetails extends ServiceView {
  /** An instance gets traffic if it has `isReady` and no `hold`. */
  readonly instances: readonly InstanceView[];
  /** Newest first, without earlier scalings. */
  readonly versions: readonly string[];
  /** The digest of each version that has one. Absent if there is none. */
  readonly imageDigests?: Readonly<Record<string, string>>;
  /** For a guest, that of its holder. Absent in the responses of releases up to 0.3.0. */
  readonly protection?: readonly VolumeProtection[];
}

export interface ChangeReport {
  readonly deploymentId?: string | undefined;
  readonly version: string;
  /** The values of variables, files, commands and labels are hidden, unless the request has `showSecrets=true`. */
  readonly changes: readonly Pick<ServiceChange, "id" | "action" | "differences" | "volumes" | "keptSince">[];
  /** With `unlisted=true`: the services in the document's groups that it lacks, and that the change leaves alone. */
  readonly unlisted?: readonly string[] | undefined;
  /** The services whose release steps the change runs. Absent if there are none. */
  readonly steps?: readonly string[];
  /** The services that are new and have backups, or whose settings for backups have changed. Absent if there are none. */
  readonly backups?: readonly string[];
  /** The services with an instance that starts only if their repository has no backup of it. Absent for a dry run, and if there are none. */
  readonly probed?: readonly string[];
  /** How long the volumes of removed services are kept. Absent with `keepsVolumes`, and from release 0.2.0, which destroys them. */
  readonly volumeRetentionMs?: number;
  /** The volumes of removed services stay until they are purged. */
  readonly keepsVolumes?: true;
  readonly warnings: readonly string[];
  /** The routes of the listed services. Absent for a dry run, and if there are none. */
  readonly routes?: readonly RouteView[];
  /** The listed services for which a copy is recommended. Absent in the responses of releases up to 0.3.0, which have no copies. */
  readonly uncopied?: readonly CopyRecommendation[];
  /** Describes the chosen sizes that the files of volumes nearly fill, or exceed. Absent if there are none. */
  readonly fullVolumes?: readonly string[];
  /** For each service with writable host paths: what the loss of its host does. Absent if there are none. */
  readonly hostPaths?: readonly string[];
  readonly unresolved?: ChangeResult["unresolved"];
  readonly definitionVersions?: ChangeResult["definitionVersions"];
}

export const nativeRoutes: Routes<ApiContext> = {
  // `id` may be repeated, to list only those services. `group` lists those within a group.
  "GET /mesarch/v1/services": async (context, { user, query }) => {
    const group = query.get("group");
    const within = group === null ? undefined : servicesWithin(context.services.queries, resolveId(group));
    const visible = await visibleServices(context, user, query.has("id") ? query.getAll("id").map((id) => resolveId(id)) : within);
    return jsonList(await explainServices(context, user, await inTurns(viewsOf(context.services, visible))));
  },
  "GET /mesarch/v1/services/*": async (context, { user }, name) => json(await serviceDetails(context, user, name)),
  "DELETE /mesarch/v1/services/*": command((services, id, options, query) =>
    // The dry run needs the request's id too, because the services of a repeated removal may be gone.
    services.remove(id, { ...options, requestId: requestIdIn(query) }),
  ),
  "PUT /mesarch/v1/scale/*": command((services, id, options, query) => services.scale(id, Number(query.get("instances") || NaN), options)),
  "POST /mesarch/v1/rollback/*": (context, request, name) => {
    // The dry run that precedes each command must recognize a repeated request too.
    const [version, { requestId }] = [request.query.get("version") ?? undefined, changeOptions(request)];
    return command((services, id, options) => services.rollback(id, version, { ...options, requestId }))(context, request, name);
  },
  "GET /mesarch/v1/drain-impact": drainImpactResponse,
  "GET /mesarch/v1/removed": async (context, { user }) => {
    const visible = await visibleRemovals(context, user);
    return jsonList(
      visible
        .values()
        .map(({ app, version }) => context.services.queries.removal(app.id, version))
        .filter((view) => view !== undefined),
    );
  },
  "POST /mesarch/v1/restore/*": async (context, request, name) => {
    const removal = await chooseRemoval(context, request.user, name, request.query.get("version"), "service");
    return report(context, request, await restoreAs(context, request.user, removal, changeOptions(request)));
  },
  "DELETE /mesarch/v1/removed/*": async (context, request, name) => {
    const { app, version } = await chooseRemoval(context, request.user, name, request.query.get("version"));
    const view = context.services.queries.removal(app.id, version);
    if (!flag(request, "dryRun")) await context.services.purge(app.id, version);
    return json(view);
  },
  ...volumeRoutes,
  "GET /mesarch/v1/secrets": (context, request) => {
    const { principal } = request.user;
    return listSecrets(context, request, principal, context.services.queries.secretNames(principal));
  },
  "PUT /mesarch/v1/secrets/*": async (context, request, name) => {
    const { principal } = request.user;
    await request.user.require("change", { owner: { principal } });
    await storeForOwners(context, request, name);
    return storeSecret(context, request, principal, name);
  },
  "DELETE /mesarch/v1/secrets/*": async (context, request, name) => {
    await request.user.require("change", { owner: { principal: request.user.principal } });
    return removeSecret(context, request, name);
  },
};

export async function serviceDetails(context: ApiContext, user: User, name: string): Promise<ServiceDetails> {
  const visible = await visibleService(context, user, name);
  const { queries } = context.services;
  const view = viewOf(context.services, visible);
  if (view === undefined) throw notFound(visible.id);
  // An owner waits for the checks of a held instance before restoring a backup into it, so here it is ready when it passes them.
  const live = queries.instances(view.id).map((each) => (each.hold === "ready" ? { ...each, isReady: true } : each));
  const instances = [...live, ...queries.endedInstances(view.id)].sort((a, b) => a.index - b.index);
  const versions = queries.definitionVersions(view.id);
  const digests = versions.map((version) => [version, queries.definition(view.id, version)?.app.imageDigest]).filter(([, digest]) => digest);
  // A guest and its holder have the same owner.
  const holder = view.sharing?.host === undefined ? undefined : queries.service(view.sharing.holder);
  const details = {
    ...view,
    instances,
    versions,
    ...(digests.length > 0 && { imageDigests: Object.fromEntries(digests) }),
    protection: protectionOf(holder ?? view),
  };
  return (await explainServices(context, user, [details]))[0]!;
}

function command(
  run: (services: Services, id: string, options: ChangeOptions, query: URLSearchParams) => Promise<ChangeResult>,
): (context: ApiContext, request: ApiRequest, name: string) => Promise<ApiResponse> {
  return async (context, request, name) => {
    const id = resolveId(name);
    return report(
      context,
      request,
      await changeAs(context, request.user, [id], changeOptions(request), (options) => run(context.services, id, options, request.query)),
    );
  };
}

function viewOf({ queries }: Services, { id, redact }: Visible): ServiceView | undefined {
  const view = queries.service(id);
  return view && { ...view, app: redact(view.app) };
}

function* viewsOf(services: Services, visible: readonly Visible[]): Steps<ServiceView[]> {
  const views: ServiceView[] = [];
  for (const each of visible) {
    const view = viewOf(services, each);
    if (view !== undefined) views.push(view);
    yield;
  }
  return views;
}

export async function report(
  context: ApiContext,
  request: ApiRequest,
  result: ChangeResult,
  earlier: readonly string[] = [],
  unlisted?: readonly string[],
): Promise<ApiResponse> {
  const { services } = context;
  const { deploymentId, version, changes, warnings } = result;
  const waits = flag(request, "dryRun") ? await forecast(context, request.user, changes) : [];
  const copyWarnings = [...conversionWarnings(changes), ...(await singleHostWarnings(context, changes))];
  const fullVolumes = compareSizes(services.queries, changes);
  const show = flag(request, "showSecrets") ? (change: FieldChange): FieldChange => change : changeForOutput;
  const listed = changes.map(({ id, action, differences, volumes, keptSince }) => ({
    id,
    action,
    differences: differences.map(show),
    volumes,
    keptSince,
  }));
  const steps = changes.flatMap(({ id, runsStep }) => (runsStep === true ? [id] : []));
  const backups = changes.filter(changesBackup).map(({ id }) => id);
  const withBackups = deploymentId === undefined ? [] : changes.flatMap(({ id, after }) => (after?.durability?.backup === undefined ? [] : [id]));
  const probed = withBackups.filter((id) => services.queries.service(id)?.volumeBackups?.some(({ probe }) => probe !== undefined));
  const { volumeRetentionMs } = services.queries;
  const routes = deploymentId === undefined ? [] : (await inTurns(mapInSteps(changes, ({ id }) => services.queries.routes(id)))).flat();
  const hostPaths = changes.flatMap((change) => {
    const policy = services.queries.forecastPolicy(change);
    return policy === undefined ? [] : [`${change.id}: ${policy}`];
  });
  return json({
    deploymentId,
    version,
    changes: listed,
    unlisted,
    ...(steps.length > 0 && { steps }),
    unresolved: result.unresolved,
    definitionVersions: result.definitionVersions,
    ...(backups.length > 0 && { backups }),
    ...(probed.length > 0 && { probed }),
    ...(Number.isFinite(volumeRetentionMs) ? { volumeRetentionMs } : { keepsVolumes: true }),
    warnings: [...earlier, ...warnings, ...unopenedPortWarnings(changes), ...copyWarnings, ...waits],
    uncopied: recommendedCopies(changes),
    ...(fullVolumes.length > 0 && { fullVolumes }),
    ...(hostPaths.length > 0 && { hostPaths }),
    ...(routes.length > 0 && { routes }),
  } satisfies ChangeReport);
}

function changesBackup({ before, after }: ServiceChange): boolean {
  return after?.durability?.backup !== undefined && !sameContent(before?.durability?.backup, after.durability.backup);
}
