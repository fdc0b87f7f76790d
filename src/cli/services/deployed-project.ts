/** Reads the definitions that a Compose project has in the cluster, and recognizes a framework that is too old for it. */
import type { App } from "../../frameworks/services/definitions/app.ts";
import { parentOf } from "../../frameworks/services/definitions/ids.ts";
import { isProjectGroup } from "../../frameworks/services/definitions/privileges.ts";
import { HTTP_FEATURES } from "../../frameworks/services/definitions/read-route-features.ts";
import type { ServiceView } from "../../frameworks/services/views.ts";
import { MesarchError } from "../../util/base/errors.ts";
import type { Client } from "../client.ts";
import type { Translation } from "../compose/translate.ts";
import { API, call } from "./requests.ts";

export async function deployedServices(client: Client, group: string): Promise<App[]> {
  const views = (await call(client, { path: `${API}/services?${new URLSearchParams({ group })}` })) as ServiceView[];
  // Releases up to 0.3.0 list the services of all groups.
  return views.filter(({ id, status }) => parentOf(id) === group && status !== "removing").map(({ app }) => app);
}

/**
 * For a deploy token on a cluster without isolation. A project that was deployed without network groups has none of those that a token
 * may not add, so its unchanged file would be refused. Such a project stays without groups until its owner applies it.
 */
export function withoutForbiddenGroups(translation: Translation, deployed: readonly App[]): Translation {
  const { group, warnings } = translation;
  const forbidden = group.apps.flatMap((app) => (app as Partial<App>).networkGroups ?? []).find((name) => !isProjectGroup(group.id, name));
  if (forbidden === undefined || deployed.some(({ networkGroups }) => networkGroups !== undefined)) return translation;
  const apps = group.apps.map(({ networkGroups: _groups, outbound: _outbound, ...app }) => app);
  const warning = `the networks are left out, because a deploy token may not join ${forbidden}. The project's owner can apply the file once.`;
  return { ...translation, group: { ...group, apps }, warnings: [...warnings, warning] };
}

/** Throws if `error` is how the releases up to 0.3.0 refuse a `sharedPath`. */
export function requireSharedVolumes(error: unknown): void {
  if (!(error instanceof MesarchError) || !error.message.includes("needs exactly one of hostPath, persistent and secret")) return;
  throw new MesarchError("refused", "the services framework is of an earlier release, in which services cannot share volumes; nothing was changed", {
    remedy: "Upgrade all hosts first; see docs/upgrade.md.",
  });
}

const NO_ISOLATION = "does not isolate networks. After its upgrade, apply the file again";

/** The releases up to 0.3.0 advise removing these fields from each service, but a Compose file does not have them. */
const NEWER_FIELDS: Readonly<Record<string, string>> = {
  networkGroups: NO_ISOLATION,
  allowFrom: NO_ISOLATION,
  outbound: NO_ISOLATION,
  stableAddresses: "has no stable addresses. After its upgrade, add x-mesarch: { stableAddresses: true } at the top level of the file",
  autoscale: "has no autoscaling. After its upgrade, apply the file again",
  restartPolicy: "also restarts a service that exits with 0. After its upgrade, add x-mesarch: { restartPolicy: on-failure } to such a service",
};

/** Replaces the warnings of such a release with one for each field. */
export function explainIgnoredFields(warnings: readonly string[]): string[] {
  const explained = warnings.map((warning) => {
    const [, effect] = Object.entries(NEWER_FIELDS).find(([field]) => warning.includes(`.${field}: is unknown`)) ?? [];
    return effect === undefined ? warning : `the services framework is of an earlier release, which ${effect}`;
  });
  return [...new Set(explained)];
}

const NEWER_ROUTE_FIELDS = ["allow", ...HTTP_FEATURES];

/** Recognizes how 0.3.0 reports a newer field of a route. That is an error if the service has routes already, and otherwise a warning. */
function newerRouteField(message: string): string | undefined {
  return NEWER_ROUTE_FIELDS.find((field) => message.includes(`.${field}: is not a field of a route`));
}

export function requireRouteFields(error: unknown): void {
  const field = error instanceof MesarchError ? newerRouteField(error.message) : undefined;
  if (field === undefined) return;
  throw new MesarchError("refused", `the services framework is of an earlier release, in which a route cannot have ${field}; nothing was changed`, {
    remedy: "Upgrade all hosts first; see docs/upgrade.md.",
  });
}

/** Returns an explanation for each such warning. */
export function explainRouteFields(warnings: readonly string[]): string[] {
  return warnings.flatMap((warning) => {
    if (newerRouteField(warning) === undefined) return [];
    return `the services framework is of an earlier release. Upgrade all hosts, and apply the file again: ${warning.split(". ", 1)[0]}`;
  });
}

export function withoutRouteFields(warnings: readonly string[]): string[] {
  return warnings.filter((warning) => newerRouteField(warning) === undefined);
}
