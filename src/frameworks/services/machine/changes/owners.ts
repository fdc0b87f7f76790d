/** Bounds the roles of an owner, and keeps the default user of its services current. */
import { MesarchError, type Owner } from "../../../../sdk/index.ts";
import { roleOf } from "../../definitions/app.ts";
import type { ServiceChange } from "../../views.ts";
import { type State, updateService } from "../state.ts";

/** The masters let a framework have 1,000 roles, and the services of all owners need a part of them. */
const MAX_ROLES_PER_OWNER = 100;

/** Throws "exhausted" if the changes give an owner too many roles. The owner "" of an open cluster has no limit of its own. */
export function checkRoles(state: State, changes: readonly ServiceChange[], creator: Owner | undefined): void {
  const roles = new Map<string, Set<string>>();
  for (const { owner = creator, before, after } of changes) {
    const { principal } = owner!;
    if (principal === "" || after === undefined || roleOf(after) === (before === undefined ? "*" : roleOf(before))) continue;
    roles.set(principal, (roles.get(principal) ?? new Set<string>()).add(roleOf(after)));
  }
  for (const [principal, added] of roles) {
    if (new Set([...added, ...state.owners.rolesOf(principal)]).size <= MAX_ROLES_PER_OWNER) continue;
    throw new MesarchError("exhausted", `the services of principal '${principal}' may have at most ${MAX_ROLES_PER_OWNER} roles`, {
      remedy: "Let services share a role.",
    });
  }
}

/** The masters judge all launches of an owner by its latest credential, which may no longer list the earlier default user. */
export function renewOwner(state: State, owner: Owner): void {
  const { owners } = state;
  for (const id of owners.withOtherUser(owner)) {
    const service = state.services.get(id)!;
    owners.delete(service.record.owner, id);
    owners.add(owner, id);
    updateService(state, service, { owner });
  }
}
