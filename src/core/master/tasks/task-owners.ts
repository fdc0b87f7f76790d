/** Finds the rights by which a launch is judged: those of its framework, or those of the owner that it names (6.11). */
import type { Caller, Grant } from "../../model/access/caller.ts";
import { accept, type Checked, refuse } from "../../model/checked.ts";
import { labelledOwner, OWNER_LABEL } from "../../model/access/task-owner.ts";
import type { OwnerRecord } from "../../../wire/gen/mesarch/v1/registry.ts";
import type { TaskInfo } from "../../../wire/gen/mesos/v1/mesos.ts";
import { delegateDenial, launcherFor, ownerRevocation, recordedRights, roleDenial } from "../../authorization/delegation.ts";
import type { Launcher } from "../../authorization/run-grant.ts";
import type { Tables } from "../../registry/tables.ts";
import type { MasterState, Subscription } from "../state/state.ts";

export function launcherOf(state: MasterState, { caller, frameworkId }: Subscription, info: TaskInfo, role: string): Checked<Launcher> {
  const { info: framework, principal } = state.tables.frameworks.get(frameworkId)!;
  const frameworkUser = framework?.user ?? "";
  const owner = labelledOwner(info.labels);
  if (info.executor !== undefined && labelledOwner(info.executor.labels) !== owner) {
    return refuse(`a task and its executor must have the same label ${OWNER_LABEL}`);
  }
  if (owner === undefined) return accept({ caller, owner: principal, frameworkUser });
  const rights = rightsOfOwner(state, caller, owner);
  if (!rights.ok) return rights;
  const launcher = launcherFor(rights.value, frameworkUser, info);
  const denied = roleDenial(state.policy, launcher, role);
  return denied === undefined ? accept(launcher) : refuse(denied);
}

/** Returns the current rights of the owner that `caller` wants to act for. */
export function rightsOfOwner({ tables, policy }: MasterState, caller: Caller, owner: string): Checked<Grant> {
  const untrusted = delegateDenial(policy, caller);
  if (untrusted !== undefined) return refuse(untrusted);
  return recordedRights(policy, owner, tables.owners.get(owner), tables.meta);
}

/** Returns why the owner's recorded credential is revoked, or undefined. */
export function revocationOf({ meta }: Tables, record: OwnerRecord): string | undefined {
  return ownerRevocation(record, meta?.authorities?.tokenGeneration ?? 0, meta?.revocations?.entries ?? []);
}
