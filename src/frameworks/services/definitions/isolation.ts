/** Interprets `networkGroups` and `allowFrom`. */
import { parameterValues } from "../../../core/model/containers/container-requests.ts";
import { MAX_GROUPS } from "../../../core/model/network/network-policy.ts";
import { type AllowedClient, type App, usesHostNetwork } from "./app.ts";
import { parentOf } from "./ids.ts";

export function networkGroupsOf({ id, networkGroups }: Pick<App, "id" | "networkGroups">): readonly string[] {
  return networkGroups ?? [parentOf(id)];
}

/** Returns `groups` with as many of `added` as a container can have. */
export function withGroups(groups: readonly string[], added: readonly string[]): string[] {
  return [...new Set([...groups, ...added])].slice(0, MAX_GROUPS).sort();
}

/** A Docker parameter can replace the definition's network. */
export function hasOwnAddress(app: Pick<App, "networks" | "container">): boolean {
  const network = parameterValues(app.container?.docker?.parameters, "network").at(-1);
  return network === undefined ? !usesHostNetwork(app) : network !== "host" && network !== "none";
}

/** A container in the network `none` has neither an address of its own nor that of the host. */
export function isOnHostNetwork(app: Pick<App, "networks" | "container">): boolean {
  return !hasOwnAddress(app) && parameterValues(app.container?.docker?.parameters, "network").at(-1) !== "none";
}

export function describeClient(client: AllowedClient | "*"): string {
  if (client === "*") return "every container";
  const { owner, group } = client;
  return owner === undefined ? group! : `${group ?? "all groups"} of '${owner}'`;
}
