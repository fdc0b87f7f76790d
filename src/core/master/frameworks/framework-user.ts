/** Decides the user of a framework that subscribes with a `user_choice` (10.1). A known framework always keeps its stored user. */
import type { FrameworkRecord } from "../../../wire/gen/mesarch/v1/registry.ts";
import { type Call_Subscribe, Call_Subscribe_UserChoice as UserChoice } from "../../../wire/gen/mesos/v1/scheduler/scheduler.ts";
import { denial, type Policy, rootDenial, usersOf } from "../../authorization/policy.ts";
import type { Caller } from "../../model/access/caller.ts";
import { unchangeableUser } from "../../model/access/unchangeable-user.ts";
import type { MasterState } from "../state/state.ts";

/** Returns the user by which the subscription is judged. */
export function chosenUser(policy: Policy, caller: Caller, subscribe: Call_Subscribe, known: FrameworkRecord | undefined): string | undefined {
  const { user } = subscribe.frameworkInfo!;
  if (subscribe.userChoice !== UserChoice.DEFAULT) return user;
  if (known?.info !== undefined) return known.info.user;
  if (caller.kind === undefined || user === undefined) return user;
  const isAllowed = (each: string): boolean =>
    (denial(policy, caller, "runTask", { owner: caller.principal, user: each }) ?? rootDenial(policy, each)) === undefined;
  return [user, ...usersOf(policy, caller)].find(isAllowed) ?? user;
}

/** A framework with tasks is never refused, because it must be able to manage them. */
export function userChangeError({ tables }: MasterState, subscribe: Call_Subscribe, known: FrameworkRecord | undefined): string | undefined {
  const { id, user: stored = "" } = known?.info ?? {};
  const wanted = subscribe.frameworkInfo!.user ?? "";
  if (subscribe.userChoice !== UserChoice.REQUIRED || id === undefined || stored === wanted) return undefined;
  const frameworkId = id.value ?? "";
  return tables.frameworkIndex(frameworkId).running > 0 ? undefined : unchangeableUser(frameworkId, stored, wanted);
}
