/** Bounds the roles of an owner, and stores with each service its rights and its authors. */
import { MesarchError, type Owner } from "../../../../sdk/index.ts";
import { sameContent } from "../../../../util/base/same-content.ts";
import { roleOf } from "../../definitions/app.ts";
import type { ChangeOptions, ServiceChange } from "../../views.ts";
import { ownerFor } from "../rules/version-owner.ts";
import { type Service, type State, updateService } from "../state.ts";
import type { Proposed } from "./proposal.ts";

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

/**
 * A definition gets the rights of the member who applies it, also if it is unchanged. A scaling or a restart keeps them, and an automatic
 * rollback returns to those of its target. Call it before the change is committed, which stores the record.
 */
export function recordCaller(state: State, service: Service, change: Proposed, { owners, caller }: ChangeOptions): void {
  const { id, action, edit, runVersion, differences } = change;
  const { owner: before, appliedBy } = service.record;
  const redefines = action === "start" || edit.isRollback === true || differences.some(({ field }) => field !== "instances");
  const checked = redefines || edit.resumes === true ? owners?.get(id) : undefined;
  const owner = checked?.principal === before.principal ? checked : ownerFor(service, edit.basedOn ?? runVersion);
  if (!sameContent(owner, before) || !sameContent(owner, ownerFor(service, runVersion))) {
    const others = new Set(service.versions.values().map((each) => each.runVersion)).difference(new Set([runVersion]));
    const earlier = Array.from(others, (each) => [each, ownerFor(service, each)] as const).filter(([, each]) => !sameContent(each, owner));
    service.record = { ...service.record, owner, earlierOwners: earlier.length > 0 ? Object.fromEntries(earlier) : undefined };
    service.backoffs.clear();
    if (action === "none") updateService(state, service, {});
  }
  if (caller !== undefined && action !== "none") service.record = { ...service.record, appliedBy: redefines ? caller : appliedBy, changedBy: caller };
}
