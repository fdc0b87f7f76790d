/** Finds the rights by which a launch is judged: those of its framework, or those of the owner that it names (6.11). */
import type { Caller, Grant } from "../../model/access/caller.ts";
import { accept, type Checked, refuse } from "../../model/checked.ts";
import { labelledOwner, labelledRights, OWNER_LABEL } from "../../model/access/task-owner.ts";
import type { TaskInfo } from "../../../wire/gen/mesos/v1/mesos.ts";
import { delegateDenial, launcherFor, roleDenial } from "../../authorization/delegation.ts";
import { denialByAllRights, recordedRights } from "../../authorization/owner-rights.ts";
import type { Launcher } from "../../authorization/run-grant.ts";
import type { MasterState, Subscription } from "../state/state.ts";

export function launcherOf(state: MasterState, { caller, frameworkId }: Subscription, info: TaskInfo, role: string): Checked<Launcher> {
  const { info: framework, principal } = state.tables.frameworks.get(frameworkId)!;
  const frameworkUser = framework?.user ?? "";
  const owner = labelledOwner(info.labels);
  if (info.executor !== undefined && labelledOwner(info.executor.labels) !== owner) {
    return refuse(`a task and its executor must have the same label ${OWNER_LABEL}`);
  }
  if (owner === undefined) return accept({ caller, owner: principal, frameworkUser });
  const untrusted = delegateDenial(state.policy, caller);
  if (untrusted !== undefined) return refuse(untrusted);
  const rights = recordedRights(state.policy, owner, state.tables.owners.get(owner), state.tables.meta, labelledRights(info.labels));
  if (!rights.ok) return rights;
  const launcher = launcherFor(rights.value, frameworkUser, info);
  const denied = roleDenial(state.policy, launcher, role);
  return denied === undefined ? accept(launcher) : refuse(denied);
}

/** For a request that names no rights. Returns why `caller` may not act for the owner, or why none of the owner's rights permit it. */
export function ownerDenial(
  { tables, policy }: MasterState,
  caller: Caller,
  owner: string,
  denialBy: (rights: Grant) => string | undefined,
): string | undefined {
  return delegateDenial(policy, caller) ?? denialByAllRights(policy, owner, tables.owners.get(owner), tables.meta, denialBy);
}
