/** Decides whether a caller may do something. */
import { printable } from "../../base/printable.ts";
import type { Caller } from "../../model/caller.ts";
import { isWithin } from "../../model/roles.ts";
import { accountOf, type Acls, isAllowed } from "./acls.ts";
import { type Action, type Rule, rules, type Scope } from "./rules.ts";
import type { TaskPrivileges } from "./task-privileges.ts";

export interface Policy {
  /** Of Mesos' file, as it is now; undefined: the table decides on everything. */
  readonly acls?: Acls | undefined;
  /** Whether anything may run as root, whoever asks. Default true. */
  readonly rootSubmissions?: boolean;
  /** What frameworks that may not run as root are allowed to request from hosts. Default: nothing. */
  readonly taskPrivileges?: TaskPrivileges | undefined;
  /** The tasks of those frameworks must have a memory limit. */
  readonly requiresMemoryLimit?: boolean | undefined;
  /** Who leads is told to everybody. */
  readonly isLeaderPublic?: boolean | undefined;
}

/** What an action is about, as far as a rule or an ACL asks. */
export interface About {
  /** The principal that it belongs to. */
  readonly owner?: string | undefined;
  readonly roles?: readonly string[] | undefined;
  /** As whom it runs; empty: as the agent itself, which may be root. */
  readonly user?: string | undefined;
  /** Any other name that an ACL may list: a path, a level, an image. */
  readonly named?: string | undefined;
}

const NOTHING: About = Object.freeze({});
/** Listed for those frameworks for which nothing is. */
const COMMON = { role: "*", user: "nobody" } as const;

/** Why the caller may not do this, for people; undefined if it may. */
export function denial(policy: Policy, caller: Caller, action: Action, about: About = NOTHING): string | undefined {
  if (caller.kind === "itself") return undefined;
  const { what, acl, may, orBy }: Rule = rules[action];
  const { acls } = policy;
  if (orBy !== undefined && policy[orBy] === true) return undefined;
  if (acls !== undefined && acl !== undefined && !goesByTable(caller, may)) {
    return isAllowed(acls, acl, caller.principal, about)
      ? undefined
      : `${nameOf(caller)} may not ${what}${subject(what, about)}: the ACLs forbid it (${acl})`;
  }
  if (caller.kind === undefined) return undefined;
  const scope = caller.kind === "anybody" ? undefined : may[caller.kind];
  if (scope !== undefined && reaches[scope](caller, about)) return undefined;
  return `${nameOf(caller)} may not ${what}${subject(what, about)}`;
}

/**
 * Whoever proves to be a part of the cluster does its part, and nothing else that an ACL may leave to everybody. As in Mesos,
 * what an executor may do follows from its token alone.
 */
function goesByTable({ kind }: Caller, may: Rule["may"]): boolean {
  return kind === "executor" || ((kind === "agent" || kind === "master") && may[kind] === undefined);
}

/** Why nothing may run as this user, whoever asks; undefined if it may. */
export function rootDenial({ rootSubmissions = true }: Policy, user: string): string | undefined {
  if (rootSubmissions || accountOf(user) !== "root") return undefined;
  return `nothing runs as root here (--no-root-submissions)${user === "root" ? "" : "; name another user"}`;
}

/** Where nobody is asked, a framework is who it says, as in Mesos. */
export function asFramework(caller: Caller, owner: string): Caller {
  return caller.kind === undefined && caller.principal === "" ? { ...caller, principal: owner } : caller;
}

const reaches: { readonly [S in Scope]: (caller: Caller, about: About) => boolean } = {
  any: () => true,
  own: ({ principal }, { owner = "" }) => owner !== "" && owner === principal,
  roles: (caller, { roles = [] }) => roles.length > 0 && roles.every((role) => rolesOf(caller).some((listed) => covers(listed, role))),
  users: (caller, { user }) => usersOf(caller).includes(user || "root"),
};

function rolesOf({ kind, principal, roles }: Caller): readonly string[] {
  if (roles !== undefined || kind !== "framework") return roles ?? [];
  // Names may come from others: one that looks like a pattern is none.
  return principal.includes("%") ? [COMMON.role] : [COMMON.role, principal, `${principal}/%`];
}

/** Returns the users that the caller may run tasks as. A principal's name never grants root, nor a group as in `name:group`. */
export function usersOf({ principal, users }: Caller): readonly string[] {
  return users ?? (accountOf(principal) === "root" || principal.includes(":") ? [COMMON.user] : [COMMON.user, principal]);
}

/** `ads/%` is all below `ads`, as in Mesos; `%` is all there are. */
function covers(listed: string, role: string): boolean {
  return listed === role || listed === "%" || (listed.endsWith("/%") && isWithin(role, listed.slice(0, -2)));
}

export function nameOf({ principal, kind }: Caller): string {
  if (principal === "") return "an unauthenticated caller";
  return `${kind ?? "principal"} '${printable(principal)}'`;
}

/** What the words of a rule speak of: of what belongs to others nothing more is told. */
function subject(what: string, { roles = [], user = "", named = "" }: About): string {
  const names = (/\broles?$/.test(what) ? roles : [/\buser$/.test(what) ? user : named]).filter((name) => name !== "");
  return names.length === 0 ? "" : ` (${names.map(printable).join(", ").slice(0, 200)})`;
}
