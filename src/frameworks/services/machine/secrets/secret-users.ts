/** Finds the services that need a secret. */
import type { App } from "../../definitions/app.ts";
import { routesOf } from "../../definitions/routes.ts";
import { secretName } from "../records.ts";
import { currentVersion, isDeploying, isRemoving, type Service, type State } from "../state.ts";

/** The names of the secrets that the instances of a definition get. */
export function launchSecretsOf(app: App): string[] {
  return Object.values(app.secrets).map(({ source }) => secretName(source));
}

export function liveServicesOf(state: State, principal: string): Service[] {
  return state.owners
    .idsOf(principal)
    .map((id) => state.services.get(id)!)
    .filter((service) => !isRemoving(service));
}

/** Returns the ids of the services whose launches, routes or backups would fail without the secret. */
export function servicesUsing(state: State, principal: string, name: string): string[] {
  return liveServicesOf(state, principal)
    .filter((service) => launchableApps(service).some((app) => allSecretsOf(app).includes(name)))
    .map(({ record }) => record.id)
    .toSorted();
}

/** An unfinished rollout can start the version that worked last, and can return to it. */
function launchableApps(service: Service): App[] {
  const { proven, deployment } = service.record;
  const isUnfinished = isDeploying(service) || deployment?.isHalted === true;
  const earlier = isUnfinished ? [proven[0], deployment?.rollbackTo] : [];
  return [currentVersion(service).app, ...earlier.flatMap((version) => service.versions.get(version ?? "")?.app ?? [])];
}

export function allSecretsOf(app: App): string[] {
  const ofRoutes = routesOf(app).flatMap(({ basicAuth }) => basicAuth?.secret ?? []);
  const ofBackups = Object.values(app.durability?.backup?.secrets ?? {});
  return [...launchSecretsOf(app), ...[...ofRoutes, ...ofBackups].map(secretName)];
}
