/** Decides what a trusted framework may do for one of its users: no more than that user could do directly (6.11). */
import { printable } from "../../util/base/printable.ts";
import type { Caller } from "../model/access/caller.ts";
import { effectiveUser, splitUser } from "../model/access/run-user.ts";
import type { TaskInfo } from "../../wire/gen/mesos/v1/mesos.ts";
import { type ActionTarget, denial, nameOf, type Policy, rolesOf, usersOf } from "./policy.ts";
import { type Launcher, mayRunAsRoot } from "./run-grant.ts";

/** Returns why the caller may not act for users, or undefined. */
export function delegateDenial(policy: Policy, caller: Caller): string | undefined {
  const isTrusted = [...(policy.trustedFrameworks?.values() ?? [])].includes(caller.principal);
  const denied = denial(policy, caller, "actForUsers", { owner: isTrusted ? caller.principal : undefined });
  return denied && `${denied}: an operator can allow it with --trusted-frameworks on the masters`;
}

/** The services framework keeps the volumes from before the cluster was secured, which have no principal (15.2). */
export function keepsOpenVolumes({ trustedFrameworks }: Policy, principal: string): boolean {
  return trustedFrameworks?.get("services") === principal;
}

/** Returns why a framework of this principal may not have this name, or undefined. */
export function reservedNameDenial({ trustedFrameworks }: Policy, principal: string, name: string): string | undefined {
  const bound = trustedFrameworks?.get(name) ?? principal;
  return bound === principal ? undefined : `the framework name '${printable(name)}' is reserved for another principal (--trusted-frameworks)`;
}

/**
 * The launcher by which a task of this owner is authorized. Only frameworks may launch tasks, but an admin can create a framework
 * token with any role and user, as `mesarch run` does. So an admin counts as such a framework.
 */
export function launcherFor(owner: Caller, frameworkUser: string, task?: Pick<TaskInfo, "command" | "container" | "executor">): Launcher {
  if (owner.kind !== "admin") return { caller: owner, owner: owner.principal, frameworkUser };
  const named = [task, task?.executor].flatMap((run) =>
    run === undefined ? [] : [undefined, run.container].map((container) => effectiveUser({ command: run.command, container, frameworkUser })),
  );
  const users = [...new Set(["root", "nobody", ...named.flatMap((user) => [user, splitUser(user).name]).filter((user) => user !== "")])];
  return { caller: { kind: "framework", principal: owner.principal, roles: ["%"], users }, owner: owner.principal, frameworkUser };
}

/** Returns why the owner may not use resources of this role, or undefined. */
export function roleDenial(policy: Policy, { caller, owner }: Launcher, role: string, usesVolumes = false): string | undefined {
  const target: ActionTarget = { owner, roles: [role] };
  if (denial(policy, caller, "registerFramework", target) !== undefined) return describeLackingRole(policy, caller, role);
  return usesVolumes ? (denial(policy, caller, "reserveResources", target) ?? denial(policy, caller, "createVolume", target)) : undefined;
}

/** The rule is that of a framework's subscription, but this caller has only asked for a service or a job. */
function describeLackingRole({ acls }: Policy, caller: Caller, role: string): string {
  const refusal = `${nameOf(caller)} may not use the role ${printable(role)}`;
  if (acls !== undefined) return `${refusal}: the ACLs forbid it (register_frameworks)`;
  if (caller.kind !== "framework") return `${refusal}: credentials of this kind cannot start tasks`;
  return `${refusal}: its roles are ${printable(rolesOf(caller).join(", ")).slice(0, 200) || "none"}`;
}

/** The user for the owner's tasks that name none. Empty if they may run as the framework's user. */
export function defaultUserOf(policy: Policy, owner: Caller, frameworkUser: string): string {
  const launcher = launcherFor(owner, frameworkUser);
  if (mayRunAsRoot(policy, launcher)) return "";
  const { caller } = launcher;
  return (
    usersOf(policy, caller).find((user) => user !== "root" && denial(policy, caller, "runTask", { owner: owner.principal, user }) === undefined) ?? ""
  );
}
