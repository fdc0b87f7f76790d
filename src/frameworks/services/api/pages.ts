/** The endpoints of the web UI: a paged list, and a service with the caller's permissions and its versions. */
import { definitionForPage } from "../../../core/model/redaction/definitions.ts";
import { changeForOutput } from "../../../core/model/redaction/output.ts";
import { rankOf } from "../../../core/model/workload-health.ts";
import { systemClock } from "../../../sdk/index.ts";
import { listPage, type ListRules } from "../../common/list-page.ts";
import { pacer } from "../../common/machine-runner.ts";
import { json, jsonList, type Routes } from "../../common/routes.ts";
import { isStep } from "../definitions/app.ts";
import { differences, type FieldChange } from "../definitions/difference.ts";
import type { ServiceView } from "../views.ts";
import { type ApiContext, targetOf, visibleService } from "./access.ts";
import { explainServices } from "./explain.ts";
import { visibleViews } from "./health.ts";
import { serviceDetails, type ServiceDetails } from "./native.ts";

export interface ServiceSummary extends Pick<ServiceView, "id" | "status" | "health" | "restarts" | "counts" | "version"> {
  readonly owner: string;
  readonly instances: number;
  readonly autoscale?: ServiceView["app"]["autoscale"];
  /** The resources of one instance. */
  readonly cpus: number;
  readonly mem: number;
  /** The first reason why instances are not launched. */
  readonly waiting: string | undefined;
  /** The URL of its first route. */
  readonly url: string | undefined;
}

export interface ServiceReport extends ServiceDetails {
  readonly frameworkId: string;
  /** It only runs a release step for its group. */
  readonly isStep: boolean;
  /** The last number of instances above 0 in its stored versions. */
  readonly resumesWith: number | undefined;
  /** The version that a rollback deploys. Undefined if no other version has worked. */
  readonly rollbackTarget: string | undefined;
  /** A caller that may only stop the service may scale it down. */
  readonly may: { readonly stop: boolean; readonly change: boolean };
}

export interface SecretsReport {
  readonly names: readonly string[];
  readonly mayChange: boolean;
}

export interface VersionSummary {
  readonly version: string;
  readonly instances: number;
  /** The first changes since the previous version. Undefined for the oldest stored one. */
  readonly changes: readonly FieldChange[] | undefined;
  readonly omittedChanges: number;
}

const MAX_CHANGES = 20;

const RULES: ListRules<ServiceView> = {
  searchIn: ({ id, owner, routes = [] }) => [id, owner.principal, ...routes.map(({ url }) => url)],
  orders: {
    health: ({ health }) => rankOf(health.state),
    id: ({ id }) => id,
    status: ({ status }) => status,
    instances: ({ desired }) => desired,
    restarts: ({ restarts }) => restarts,
    version: ({ version }) => version,
  },
};

export const pageRoutes: Routes<ApiContext> = {
  "GET /mesarch/v1/pages/services": async (context, { user, query }) => {
    const page = await listPage(await visibleViews(context, user), query, RULES);
    return json({ ...page, rows: (await explainServices(context, user, page.rows)).map(summaryOf) });
  },
  "GET /mesarch/v1/pages/services/*": async (context, { user }, name) => {
    const details = await serviceDetails(context, user, name);
    const [[stop], [change]] = await Promise.all([user.may("stop", [targetOf(details)]), user.may("change", [targetOf(details)])]);
    const sizes = context.services.queries
      .versions(details.id)
      .map((version) => context.services.queries.definition(details.id, version)?.app.instances ?? 0);
    return json({
      ...details,
      app: definitionForPage(details.app),
      frameworkId: context.frameworkId,
      isStep: isStep(details.app),
      resumesWith: sizes.find((size) => size > 0),
      rollbackTarget: context.services.queries.rollbackTarget(details.id),
      may: { stop: stop!, change: change! },
    } satisfies ServiceReport);
  },
  "GET /mesarch/v1/pages/secrets": async ({ services }, { user }) => {
    const [mayChange = false] = await user.may("change", [{ owner: { principal: user.principal } }]);
    return json({ names: services.queries.secretNames(user.principal), mayChange } satisfies SecretsReport);
  },
  "GET /mesarch/v1/pages/versions/*": async (context, { user }, name) => {
    const { id, redact } = await visibleService(context, user, name);
    const { queries } = context.services;
    const stored = queries
      .definitionVersions(id)
      .map((version) => ({ ...queries.definition(id, version)!, previous: queries.predecessor(id, version) }));
    const [summaries, pace] = [[] as VersionSummary[], pacer(systemClock)];
    for (const { version, app, previous } of stored) {
      // A difference in the count is not this version's doing if an autoscaler or a deleted scaling may have caused it.
      const count = (app.autoscale !== undefined || previous?.isAdjacent === false) && { instances: app.instances };
      const changes = previous && differences({ ...redact(previous.app), ...count }, redact(app));
      const listed = changes?.slice(0, MAX_CHANGES).map(changeForOutput);
      summaries.push({ version, instances: app.instances, changes: listed, omittedChanges: Math.max(0, (changes?.length ?? 0) - MAX_CHANGES) });
      await pace();
    }
    return jsonList(summaries);
  },
};

function summaryOf({
  id,
  owner,
  status,
  health,
  counts,
  version,
  desired,
  restarts,
  app: { cpus, mem, autoscale },
  waiting,
  routes,
}: ServiceView): ServiceSummary {
  const url = routes?.[0]?.url;
  const sizes = { instances: desired, autoscale, cpus, mem };
  return { id, owner: owner.principal, status, health, counts, version, ...sizes, restarts, waiting: waiting[0]?.message, url };
}
