/** The names by which an instance knows itself. */
import { parameterValues } from "../../../core/model/containers/container-requests.ts";
import type { App } from "../definitions/app.ts";
import { segmentsOf } from "../definitions/ids.ts";
import { isOnHostNetwork } from "../definitions/isolation.ts";
import type { Launch } from "./launch.ts";

const MAX_LABEL_LENGTH = 63;

/** The short names that lead an instance to itself. With a primary check, they must lead to the primary. */
export function ownNamesOf({ id, aliases = [], aliasGroups = {}, links = {}, primaryCheck }: App): string[] {
  const own = aliases.filter((alias) => !Object.hasOwn(aliasGroups, alias) || aliasGroups[alias]!.length > 0);
  return primaryCheck === undefined ? [...new Set([segmentsOf(id).at(-1)!, ...own])].filter((name) => !Object.hasOwn(links, name)) : [];
}

/** `PROJECT-NAME-N`, which also leads the other services to the instance (22.2). Undefined leaves the name to the agent. */
export function hostnameOf({ app, index }: Pick<Launch, "app" | "index">): string | undefined {
  const parameters = app.container?.docker?.parameters;
  const isChosen = parameterValues(parameters, "hostname").some(Boolean) || parameterValues(parameters, "uts").includes("host");
  if (app.dockerNames !== true || isChosen || isOnHostNetwork(app)) return undefined;
  // The end of a long name distinguishes the services of a project.
  const name = [...segmentsOf(app.id).slice(-2), index + 1].join("-");
  return name.slice(-MAX_LABEL_LENGTH).replace(/^[.-]+/, "");
}
