/** Lets the task of `mesarch run` join a project, or groups of an isolated network. */
import { STABLE_ADDRESSES_LABEL } from "../../core/model/network/group-table.ts";
import { MAX_GROUPS } from "../../core/model/network/network-policy.ts";
import { DNS_SEARCH_VARIABLE } from "../../core/model/network/service-dns.ts";
import { GROUP_NAME_REMEDY, isGroupName } from "../../frameworks/common/network-groups.ts";
import { NETWORK_ACCESS_PATH, type ServiceAccess } from "../../frameworks/common/service-access.ts";
import type { ApiClient, TaskInfo } from "../../sdk/index.ts";
import { UsageError } from "../config/usage-error.ts";

export type NetworkAccess = Omit<ServiceAccess, "secrets">;

export interface NetworkFlags {
  readonly serviceGroup?: string;
  readonly networkGroup?: string[];
}

/** Throws `UsageError` if an option is malformed. */
export function joinsGroups({ serviceGroup, networkGroup = [] }: NetworkFlags): boolean {
  const invalid = networkGroup.find((name) => !isGroupName(name));
  if (invalid !== undefined) throw new UsageError(`--network-group ${invalid} cannot name a group`, { remedy: GROUP_NAME_REMEDY });
  if (new Set(networkGroup).size > MAX_GROUPS) throw new UsageError(`a task can join at most ${MAX_GROUPS} network groups`);
  if (serviceGroup?.trim() === "") throw new UsageError("--service-group is empty (was a variable not set?)");
  return serviceGroup !== undefined || networkGroup.length > 0;
}

/** A single group needs nothing from the services framework. */
export async function requestAccess(services: Pick<ApiClient, "call">, { serviceGroup: group, networkGroup }: NetworkFlags): Promise<NetworkAccess> {
  const networkGroups = networkGroup && [...new Set(networkGroup)];
  if (group === undefined && (networkGroups?.length ?? 0) < 2) return { networkGroups };
  const request = { method: "POST", path: NETWORK_ACCESS_PATH, body: { group, networkGroups }, isIdempotent: true };
  return (await services.call(request)).body as NetworkAccess;
}

export function addAccess(task: TaskInfo, { networkGroups = [], searchDomain, hasStableAddresses }: NetworkAccess): void {
  for (const network of task.container?.networkInfos ?? []) network.groups = [...networkGroups];
  if (searchDomain !== undefined) task.command!.environment!.variables.push({ name: DNS_SEARCH_VARIABLE, value: searchDomain });
  if (hasStableAddresses === true) task.labels = { labels: [...(task.labels?.labels ?? []), { key: STABLE_ADDRESSES_LABEL, value: "" }] };
}
