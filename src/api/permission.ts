/** What the edge decides by itself of who may do what; the rest is decided where it is known what it is about. */
import { MesarchError } from "../base/errors.ts";
import { memoized } from "../base/memoized.ts";
import { type About, denial, type Policy } from "../core/authorization/policy.ts";
import type { Action } from "../core/authorization/rules.ts";
import { withVisibleResources } from "../core/views/visible-resources.ts";
import { withoutSecrets } from "../core/views/without-secrets.ts";
import type { Caller, EdgeCaller } from "../model/caller.ts";
import { NAMELESS } from "../model/nameless.ts";

/** Whoever asks may not do that. */
export class Denied extends MesarchError {
  constructor(why: string) {
    super("refused", why);
  }
}

/** Throws if there is a reason. */
export function refuse(why: string | undefined): void {
  if (why !== undefined) throw new Denied(why);
}

/** Throws if the caller may not open a connection for this. */
export function admit(policy: Policy, caller: EdgeCaller, action: Action, about?: About): void {
  const why = denial(policy, caller, action, about);
  if (why !== undefined && caller.kind === "anybody") throw new MesarchError("unauthenticated", NAMELESS.message, { remedy: NAMELESS.remedy });
  demand(policy, caller, action, about);
}

/** Throws if the caller may not do this. Otherwise its request ends as soon as reloaded ACLs forbid it (1.7). */
export function demand(policy: Policy, caller: EdgeCaller, action: Action, about?: About): void {
  refuse(denial(policy, caller, action, about));
  let { acls } = policy;
  if (acls === undefined) return;
  let message: string | undefined;
  caller.keepChecking?.(() => {
    if (policy.acls !== acls) message = denial(policy, caller, action, about);
    acls = policy.acls;
    return message === undefined ? undefined : { code: "refused", message };
  });
}

const secretless = memoized(withoutSecrets<object>);

/** As somebody is told it: what tasks are given that may be secret is for admins, where anybody is asked who it is. */
export function toldTo<T extends object>(policy: Policy, caller: Caller, message: T): T {
  return denial(policy, caller, "dumpSecrets") === undefined ? message : (secretless(message) as T);
}

/** Redacts an event for a subscriber: secrets, and in an event about an agent the resources of roles that it may not view. */
export function eventFor<T extends object>(policy: Policy, caller: Caller, event: T): T {
  const { agentAdded, event: own } = event as { readonly agentAdded?: unknown; readonly event?: { readonly $case: string } };
  if (agentAdded === undefined && own?.$case !== "agent") return toldTo(policy, caller, event);
  const role = (name: string): boolean => denial(policy, caller, "viewRole", { roles: [name] }) === undefined;
  return withVisibleResources(event, { isWhole: false, role });
}

/** Undefined: whoever asks may not have it. */
export function ifPermitted<T>(read: () => T): T | undefined {
  try {
    return read();
  } catch (error) {
    if (error instanceof Denied) return undefined;
    throw error;
  }
}
