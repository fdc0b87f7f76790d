/**
 * Remembers the combinations of groups with which jobs and `mesarch run` have started. Services admit a task of one group by themselves,
 * but a combination only if they know it. An entry admits no task that does not share a group with the service, so it need not expire.
 */
import { sameContent } from "../../../../../util/base/same-content.ts";
import { CLUSTER_NETWORK } from "../../../../../core/model/network/cluster-network.ts";
import { MAX_GROUPS } from "../../../../../core/model/network/network-policy.ts";
import type { AccessRequest } from "../../../../common/service-access.ts";
import { hasOwnAddress, networkGroupsOf, withGroups } from "../../../definitions/isolation.ts";
import { ROOT } from "../../../definitions/ids.ts";
import { tenantOf } from "../../../launch/tenant.ts";
import { currentVersion, type State } from "../../../machine/state.ts";
import { type MemberTasks, networkOwnerOf } from "./members.ts";
import { NetworkState } from "./network-state.ts";

/** Releases up to 0.3.0 ignore it. */
export interface JoinedRecord {
  readonly owner: string;
  /** Least recently used first. */
  readonly combinations: readonly (readonly string[])[];
}

type GroupRequest = Omit<AccessRequest, "secrets">;

const MAX_NAMED = 5;
const MAX_COMBINATIONS = 64;
const MAX_RECORD_LENGTH = 32 * 1024;
const MAX_EXAMINED = 1_000;

/** Without `networkGroups`, a task of a project joins the groups of all its services, as far as a container can. */
export function groupsFor(state: State, { owner, group, networkGroups }: GroupRequest): string[] | undefined {
  if (networkGroups !== undefined) return withGroups(networkGroups, []);
  return group === undefined ? undefined : withGroups([group], groupsOfProject(state, owner, group));
}

/** Names the groups that `groupsFor` leaves out, if any. */
export function omittedGroupsWarning(state: State, { owner, group, networkGroups }: GroupRequest): string | undefined {
  if (networkGroups !== undefined || group === undefined) return undefined;
  const omitted = [...new Set([group, ...groupsOfProject(state, owner, group)])].slice(MAX_GROUPS);
  if (omitted.length === 0) return undefined;
  const names = omitted.slice(0, MAX_NAMED).join(", ") + (omitted.length > MAX_NAMED ? ` and ${omitted.length - MAX_NAMED} more` : "");
  return `a container can join only ${MAX_GROUPS} of the network groups of ${group}, so on an isolated network it cannot reach ${names}`;
}

function groupsOfProject(state: State, owner: string, group: string): string[] {
  const ofService = (id: string): readonly string[] => {
    const service = state.services.get(id);
    if (service === undefined) return [];
    const { app } = currentVersion(service);
    const isOwn = tenantOf(id, service.record.owner, (each) => state.groups.get(each)?.owner) === owner;
    return isOwn && hasOwnAddress(app) ? networkGroupsOf(app) : [];
  };
  const ofServices = state.tree.children(group).values().take(MAX_EXAMINED).flatMap(ofService);
  return [...ofServices].sort();
}

/** Whether `rememberGroups` would store nothing. An entry in the older half is renewed, so that one in use is not dropped. */
export function isRemembered(state: State, owner: string, groups: readonly string[]): boolean {
  const recent =
    state
      .of(NetworkState)
      .joined.get(owner)
      ?.combinations.slice(-MAX_COMBINATIONS / 2) ?? [];
  return groups.length < 2 || recent.some((each) => sameContent(each, groups));
}

export function rememberGroups(state: State, owner: string, groups: readonly string[]): void {
  const others =
    state
      .of(NetworkState)
      .joined.get(owner)
      ?.combinations.filter((each) => !sameContent(each, groups)) ?? [];
  const combinations = [...others, groups].slice(-MAX_COMBINATIONS);
  while (JSON.stringify(combinations).length > MAX_RECORD_LENGTH) combinations.shift();
  const record = { owner, combinations };
  loadJoined(state, record);
  state.put(owner, `joined/@${encodeURIComponent(owner)}`, record);
}

export function loadJoined(state: State, record: JoinedRecord): string {
  state.of(NetworkState).joined.set(record.owner, record);
  state.of(NetworkState).changedOwners.add(record.owner);
  return record.owner;
}

export function joinedMembersOf(state: State, principal: string): MemberTasks[] {
  const owner = networkOwnerOf(state, principal);
  return (state.of(NetworkState).joined.get(principal)?.combinations ?? []).map((networkGroups) => ({
    member: { owner, app: { id: ROOT, networks: [{ mode: "container", name: CLUSTER_NETWORK }], networkGroups } },
    tasks: [],
  }));
}
