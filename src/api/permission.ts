/** Permission checks in the API layer. Checks that depend on the target of a call are made where that target is known. */
import { MesarchError } from "../util/base/errors.ts";
import { memoized } from "../util/base/memoized.ts";
import { type ActionTarget, denial, type Policy } from "../core/authorization/policy.ts";
import type { Action } from "../core/authorization/rules.ts";
import { withVisibleResources } from "../core/views/visible-resources.ts";
import { withOwnCommands, withoutSecrets } from "../core/model/redaction/tasks.ts";
import type { Caller, EdgeCaller } from "../core/model/access/caller.ts";
import { AUTHENTICATION_REQUIRED } from "../core/model/access/authentication-required.ts";

/** The caller lacks a permission. */
export class Denied extends MesarchError {
  constructor(reason: string) {
    super("refused", reason);
  }
}

/** Throws `Denied` if a denial reason is given. */
export function throwIfDenied(reason: string | undefined): void {
  if (reason !== undefined) throw new Denied(reason);
}

/** Throws if the caller may not open a connection for this action. A denied caller without credentials gets `unauthenticated`. */
export function admit(policy: Policy, caller: EdgeCaller, action: Action, target?: ActionTarget): void {
  const reason = denial(policy, caller, action, target);
  if (reason !== undefined && caller.kind === "anybody")
    throw new MesarchError("unauthenticated", AUTHENTICATION_REQUIRED.message, { remedy: AUTHENTICATION_REQUIRED.remedy });
  requirePermission(policy, caller, action, target);
}

/** Throws if the caller may not do this. Otherwise its request ends as soon as reloaded ACLs forbid it (1.7). */
export function requirePermission(policy: Policy, caller: EdgeCaller, action: Action, target?: ActionTarget): void {
  throwIfDenied(denial(policy, caller, action, target));
  let { acls } = policy;
  if (acls === undefined) return;
  let message: string | undefined;
  caller.keepChecking?.(() => {
    if (policy.acls !== acls) message = denial(policy, caller, action, target);
    acls = policy.acls;
    return message === undefined ? undefined : { code: "refused", message };
  });
}

const redacted = memoized(withoutSecrets<object>);
const redactedForOwner = memoized(withOwnCommands<object>);

/** Removes the potentially secret parts of tasks from a message, unless the caller is an admin or authentication is disabled. */
export function redactFor<T extends object>(policy: Policy, caller: Caller, message: T): T {
  if (denial(policy, caller, "dumpSecrets") === undefined) return message;
  // A framework sees only its own principal's tasks, unless ACLs show it others.
  const seesOnlyOwn = caller.kind === "framework" && policy.acls === undefined;
  return (seesOnlyOwn ? redactedForOwner : redacted)(message) as T;
}

/** Redacts an event for a subscriber: secrets, and in an event about an agent the resources of roles that it may not view. */
export function eventFor<T extends object>(policy: Policy, caller: Caller, event: T): T {
  const { agentAdded, event: own } = event as { readonly agentAdded?: unknown; readonly event?: { readonly $case: string } };
  if (agentAdded === undefined && own?.$case !== "agent") return redactFor(policy, caller, event);
  const role = (name: string): boolean => denial(policy, caller, "viewRole", { roles: [name] }) === undefined;
  return withVisibleResources(event, { isWhole: false, role });
}

/** Returns the result of `read`, or undefined if the caller is denied access. */
export function ifPermitted<T>(read: () => T): T | undefined {
  try {
    return read();
  } catch (error) {
    if (error instanceof Denied) return undefined;
    throw error;
  }
}
