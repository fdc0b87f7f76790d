/** Keeps the index of the services in each table, and marks the tables that a change concerns. */
import { tenantDomain } from "../../../../common/search-domain.ts";
import { parentOf } from "../../../definitions/ids.ts";
import { tenantOf } from "../../../launch/tenant.ts";
import type { Instance } from "../../../machine/instances/instance-state.ts";
import { currentVersion, type State } from "../../../machine/state.ts";
import { StableState } from "./stable-state.ts";

/** Bounds the cost of a table. The framework's DNS server answers for the other services of a larger group. */
const MAX_MEMBERS = 500;

/** Call it when the service, the owner of a group around it, or the owners of its orphans may have changed. The service need not exist. */
export function indexMember(state: State, id: string): void {
  const { members, keysById } = state.of(StableState);
  membersChanged(state, id);
  for (const key of keysById.get(id) ?? []) members.delete(key, id);
  const keys = tenantsOf(state, id).map((principal) => tenantDomain(parentOf(id), principal));
  for (const key of keys) members.add(key, id);
  if (keys.length > 0) keysById.set(id, keys);
  else keysById.delete(id);
  membersChanged(state, id);
}

/** Call it when the service's definition or one of its instances may have changed. */
export function membersChanged(state: State, id: string): void {
  const stable = state.of(StableState);
  stable.changes += 1;
  for (const key of stable.keysById.get(id) ?? []) {
    const table = stable.tables.get(key);
    if (table === undefined) continue;
    table.current = undefined;
    stable.changed.add(table);
  }
}

/** Oldest first, so that a new service displaces none from a full table. */
export function membersOf(state: State, key: string): string[] {
  const ranked = Array.from(state.of(StableState).members.get(key), (id) => `${state.services.get(id)?.record.createdAt ?? ""} ${id}`);
  return ranked
    .sort()
    .slice(0, MAX_MEMBERS)
    .map((rank) => rank.slice(rank.indexOf(" ") + 1));
}

/** Whether a service in the table has the field `stableAddresses`. */
export function isTableInUse(state: State, key: string): boolean {
  const members = state.of(StableState).members.get(key).values().take(MAX_MEMBERS);
  return members.some((id) => state.services.has(id) && currentVersion(state.services.get(id)!).app.stableAddresses === true);
}

/** Whether an agent follows a table that has this service. */
export function isFollowed(state: State, id: string): boolean {
  return (
    state
      .of(StableState)
      .keysById.get(id)
      ?.some((key) => state.of(StableState).tables.has(key)) === true
  );
}

/** Whether a container's table may lead to the instance. One that was never ready is a backend while no other is (22.3). */
export function mayBeBackend(state: State, { app, record }: Instance): boolean {
  return app.stableAddresses === true || isFollowed(state, record.serviceId);
}

/** As for short names. A service that a restore has lost belongs to the owner of its orphans, if they have only one. */
function tenantsOf({ services, groups, orphans }: State, id: string): string[] {
  const owner = services.get(id)?.record.owner;
  if (owner !== undefined) return [...new Set([owner.principal, tenantOf(id, owner, (group) => groups.get(group)?.owner)])];
  const owners = new Set([...(orphans.byService.get(id) ?? [])].flatMap(({ record }) => record.launch?.owner ?? []));
  return owners.size === 1 ? [...owners] : [];
}
