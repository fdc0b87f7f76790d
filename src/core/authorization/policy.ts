/** Decides whether a caller may do something. */
import { printable } from "../../util/base/printable.ts";
import type { Caller, Grant } from "../model/access/caller.ts";
import { isWithin } from "../model/offers/roles.ts";
import { tenantUser } from "../model/access/tenant-user.ts";
import { accountOf, type Acls, isAllowed } from "./acls.ts";
import { type Action, type Rule, rules, type Scope } from "./rules.ts";
import type { TaskPrivileges } from "./task-privileges.ts";

export interface Policy {
  /** The current Mesos ACLs. If undefined, the table in `rules.ts` decides every action. */
  readonly acls?: Acls | undefined;
  /** If false, no caller may run anything as root. Default true. */
  readonly rootSubmissions?: boolean;
  /** What frameworks that may not run as root are allowed to request from hosts. Default: nothing. */
  readonly taskPrivileges?: TaskPrivileges | undefined;
  /** The tasks of those frameworks must have a memory limit. */
  readonly requiresMemoryLimit?: boolean | undefined;
  /** A caller whose credential lists no users has a user of its own, instead of `nobody`. */
  readonly separatesUsers?: boolean | undefined;
  /** If false, operators and viewers may not run commands on this agent, whatever the ACLs allow. Default true. */
  readonly operatorExec?: boolean | undefined;
  /** The principal of each framework that may act for its users, by the framework's name. No other principal may use these names. */
  readonly trustedFrameworks?: ReadonlyMap<string, string> | undefined;
  /** The current rights of the principals that have a password. */
  readonly passwordGrants?: ReadonlyMap<string, Grant> | undefined;
  /** Any caller may find out which master is the leader. */
  readonly isLeaderPublic?: boolean | undefined;
  /** The leader stores its restrictions in the registry, for masters whose options lack them (1.11). */
  readonly isShared?: boolean | undefined;
}

/** The properties of an action's target that rules and ACLs examine. */
export interface ActionTarget {
  /** The principal that owns the target. */
  readonly owner?: string | undefined;
  /** The principal that a trusted framework runs the target for. It has the same access as the owner. */
  readonly onBehalfOf?: string | undefined;
  readonly roles?: readonly string[] | undefined;
  /** The user that the target runs as. Empty means the agent's own user, which may be root. */
  readonly user?: string | undefined;
  /** Any other name that an ACL may list: a path, a level, an image. */
  readonly named?: string | undefined;
}

const NO_TARGET: ActionTarget = Object.freeze({});
/** The role and the user that a framework may use if its credential lists none. */
const COMMON = { role: "*", user: "nobody" } as const;
/** An ingress faces the internet, so it may only find the services framework. It cannot see tasks, definitions or the registry. */
const INGRESS_ACTIONS: readonly Action[] = ["watchLeader", "viewCluster"];

/** It is no kind of its own, because masters of earlier releases would reject its certificate. */
export function isIngress({ kind, principal }: Caller): boolean {
  return kind === "viewer" && principal === "mesarch-ingress";
}

/** Returns a human-readable reason if the caller may not perform the action, and otherwise undefined. */
export function denial(policy: Policy, caller: Caller, action: Action, about: ActionTarget = NO_TARGET): string | undefined {
  if (caller.kind === "itself") return undefined;
  const { what, names, acl, may, orBy, explicit, isExec }: Rule = rules[action];
  const { acls } = policy;
  if (isExec === true && policy.operatorExec === false && (caller.kind === "operator" || caller.kind === "viewer")) {
    return `${nameOf(caller)} may not ${what}: this agent runs with --no-operator-exec, so ask an admin or the task's owner`;
  }
  if (isIngress(caller) && !INGRESS_ACTIONS.includes(action)) {
    return `${nameOf(caller)} may not ${what}: this identity is only for the ingress`;
  }
  if (orBy !== undefined && policy[orBy] === true) return undefined;
  if (acls !== undefined && acl !== undefined && !ignoresAcls(caller, may)) {
    const needsEntry = explicit === true && caller.kind !== undefined && (caller.kind === "anybody" || may[caller.kind] === undefined);
    return isAllowed(needsEntry ? { ...acls, permissive: false } : acls, acl, caller.principal, about)
      ? undefined
      : `${nameOf(caller)} may not ${what}${subject(names, about)}: the ACLs forbid it (${acl})`;
  }
  if (caller.kind === undefined) return undefined;
  const scope = caller.kind === "anybody" ? undefined : may[caller.kind];
  if (scope !== undefined && isInScope[scope](caller, about, policy)) return undefined;
  const hasOwnUser = scope === "users" && policy.separatesUsers === true && caller.users === undefined;
  return `${nameOf(caller)} may not ${what}${subject(names, about)}${hasOwnUser ? `: its user is ${tenantUser(caller.principal)}` : ""}`;
}

/**
 * Whether the rule table overrides the ACLs. An agent or a master may perform only its own actions, even if an ACL allows more to
 * everyone. As in Mesos, an executor's permissions follow from its token alone. So do those of a deployer. A reader has its
 * team's principal, and must not gain what the ACLs allow to the team's other members.
 */
function ignoresAcls({ kind }: Caller, may: Rule["may"]): boolean {
  return kind === "executor" || kind === "deployer" || ((kind === "agent" || kind === "master" || kind === "reader") && may[kind] === undefined);
}

/** Returns the reason if no caller may run anything as this user, and otherwise undefined. */
export function rootDenial({ rootSubmissions = true }: Policy, user: string): string | undefined {
  if (rootSubmissions || accountOf(user) !== "root") return undefined;
  return `nothing runs as root here (--no-root-submissions)${user === "root" ? "" : "; name another user"}`;
}

/** Without authentication, a framework has the principal that it claims, as in Mesos. */
export function asFramework(caller: Caller, owner: string): Caller {
  return caller.kind === undefined && caller.principal === "" ? { ...caller, principal: owner } : caller;
}

const isInScope: { readonly [S in Scope]: (caller: Caller, about: ActionTarget, policy: Policy) => boolean } = {
  any: () => true,
  own: ({ principal }, { owner, onBehalfOf }) => principal !== "" && (owner === principal || onBehalfOf === principal),
  roles: (caller, { roles = [] }) => roles.length > 0 && roles.every((role) => rolesOf(caller).some((listed) => covers(listed, role))),
  ownInRoles: (caller, about, policy) => isInScope.roles(caller, about, policy) && (!about.owner || about.owner === caller.principal),
  allRoles: (caller) => rolesOf(caller).includes("%"),
  users: (caller, { user }, policy) => usersOf(policy, caller).includes(user || "root"),
};

export function rolesOf({ kind, principal, roles }: Caller): readonly string[] {
  if (roles !== undefined || (kind !== "framework" && kind !== "reader")) return roles ?? [];
  // Principals may come from an external source, so a name that contains `%` must not act as a pattern.
  return principal.includes("%") ? [COMMON.role] : [COMMON.role, principal, `${principal}/%`];
}

/** Returns the user to which `--separate-users` limits a framework. With ACLs, they decide instead. */
export function assignedUser({ separatesUsers, acls }: Policy, { kind, principal, users }: Caller): string | undefined {
  return separatesUsers === true && acls === undefined && kind === "framework" && users === undefined ? tenantUser(principal) : undefined;
}

/** Returns the users that the caller may run tasks as. A principal's name never grants root, nor a group as in `name:group`. */
export function usersOf({ separatesUsers }: Policy, { kind, principal, users }: Caller): readonly string[] {
  if (separatesUsers === true && kind !== undefined && principal !== "") return users ?? [tenantUser(principal)];
  return users ?? (accountOf(principal) === "root" || principal.includes(":") ? [COMMON.user] : [COMMON.user, principal]);
}

/** `ads/%` matches every role below `ads`, as in Mesos. `%` matches all roles. */
function covers(listed: string, role: string): boolean {
  return listed === role || listed === "%" || (listed.endsWith("/%") && isWithin(role, listed.slice(0, -2)));
}

export function nameOf({ principal, kind, holder = principal }: Caller): string {
  if (principal === "") return "an unauthenticated caller";
  return `${kind ?? "principal"} '${printable(principal)}'${holder === principal ? "" : ` (held by ${printable(holder)})`}`;
}

/** Formats the roles, user or name that the rule's description refers to. It reveals nothing else about another principal's objects. */
function subject(part: Rule["names"], { roles = [], user = "", named = "" }: ActionTarget): string {
  const names = (part === "roles" ? roles : [part === "user" ? user : named]).filter((name) => name !== "");
  return names.length === 0 ? "" : ` (${names.map(printable).join(", ").slice(0, 200)})`;
}
