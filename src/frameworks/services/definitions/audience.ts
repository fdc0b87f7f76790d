/** Which of the services with `dockerNames` resolve a short name (22.11). */
import type { App } from "./app.ts";
import { hasOwnAddress, isOnHostNetwork, networkGroupsOf } from "./isolation.ts";

/** The network groups whose members resolve a name. Undefined stands for all. */
export type Audience = readonly string[] | undefined;

/** A service's name is for those that may connect to it. An alias can be for fewer. A container in the network `none` has no clients. */
export function audienceOf(app: App | undefined, alias?: string): Audience {
  if (app === undefined) return undefined;
  if (app.dockerNames === true && !hasOwnAddress(app) && !isOnHostNetwork(app)) return [];
  const { aliasGroups = {}, allowFrom = [] } = app;
  if (alias !== undefined && Object.hasOwn(aliasGroups, alias)) return aliasGroups[alias];
  const admitted = allowFrom.map((client) => (client === "*" ? undefined : client.group));
  return hasOwnAddress(app) && admitted.every((group) => group !== undefined) ? [...networkGroupsOf(app), ...admitted] : undefined;
}

export function isInAudience(client: App, audience: Audience): boolean {
  return audience === undefined || networkGroupsOf(client).some((group) => audience.includes(group));
}
