/** Describes a service as members of network groups, and lists the tasks that get their policies. */
import type { Owner } from "../../../../../sdk/index.ts";
import type { App } from "../../../definitions/app.ts";
import { hasOwnAddress } from "../../../definitions/isolation.ts";
import { backupGroupsOf } from "../../backups/backup-task.ts";
import { tenantOf } from "../../../launch/tenant.ts";
import type { NetworkMember } from "../policies.ts";
import { BackupState } from "../../backups/machine/backup-state.ts";
import type { OneOff } from "../../../machine/instances/instance-state.ts";
import { ownedOrphans } from "../../../machine/instances/orphan-traffic.ts";
import { isolationOf } from "../../../machine/instances/task-isolation.ts";
import { liveStep, servingVersion } from "../../../machine/rules/rollout-view.ts";
import { currentVersion, type Service, type State } from "../../../machine/state.ts";

export interface ServiceMember extends NetworkMember {
  readonly app: App;
}

interface PlacedTask {
  readonly taskId: string;
  readonly agentId: string;
}

export interface MemberTasks {
  readonly member: NetworkMember;
  readonly tasks: readonly PlacedTask[];
}

/** The owner of a task without the owner's label is the framework. */
export function networkOwnerOf({ settings }: State, principal: string): string {
  return principal || settings.principal || "";
}

export function memberOf(state: State, app: App, owner: Owner): ServiceMember {
  const tenant = tenantOf(app.id, owner, (group) => state.groups.get(group)?.owner);
  return { app, owner: networkOwnerOf(state, owner.principal), tenant: networkOwnerOf(state, tenant) };
}

/** One member for the current version, one for each earlier one that still runs, and one for the backups. */
export function membersOf(state: State, service: Service): MemberTasks[] {
  const { owner } = service.record;
  const { app: current } = currentVersion(service);
  const commands = commandsOf(state, service);
  const members = Array.from(tasksByRunVersion(state, service, commands), ([runVersion, tasks]) => {
    const app = { ...service.versions.get(runVersion)!.app, ...isolationOf(service, runVersion) };
    return { member: memberOf(state, app, owner), tasks };
  });
  if (current.durability?.backup !== undefined) {
    const app = { ...current, networkGroups: backupGroupsOf(current), allowFrom: undefined, outbound: undefined };
    const backups = state
      .of(BackupState)
      .allOf(service)
      .flatMap(({ record }) => record.task ?? []);
    members.push({ member: memberOf(state, app, owner), tasks: [...backups, ...commands.filter(({ isForBackups }) => isForBackups)] });
  }
  return members.map(({ member, tasks }) => ({ member, tasks: hasOwnAddress(member.app) ? tasks : [] }));
}

function commandsOf(state: State, service: Service): (PlacedTask & OneOff)[] {
  const commands = state.instances.oneOffs.entries().filter(([, oneOff]) => oneOff.service === service && oneOff.result === undefined);
  const placed = commands.map(([taskId, oneOff]) => ({ ...oneOff, taskId, agentId: state.tracker.get(taskId)?.agentId ?? "" }));
  return placed.filter(({ agentId }) => agentId !== "").toArray();
}

function tasksByRunVersion(state: State, service: Service, commands: readonly (PlacedTask & OneOff)[]): Map<string, PlacedTask[]> {
  const { id, owner } = service.record;
  const current = currentVersion(service).runVersion;
  const tasks = new Map<string, PlacedTask[]>([[current, []]]);
  const add = (runVersion: string, taskId: string, agentId: string | undefined): void => {
    if (!agentId) return;
    const key = service.versions.has(runVersion) ? runVersion : current;
    if (!tasks.has(key)) tasks.set(key, []);
    tasks.get(key)!.push({ taskId, agentId });
  };
  for (const { record } of service.instances.values()) add(record.runVersion, record.taskId, record.launch?.agentId);
  for (const { record } of ownedOrphans(state, id, owner.principal)) add(current, record.taskId, record.launch.agentId);
  const step = liveStep(service);
  if (step !== undefined) add(step.runVersion, step.taskId, step.agentId);
  for (const { taskId, agentId, launched } of commands.filter(({ isForBackups }) => !isForBackups)) {
    const version = service.versions.get(launched?.version ?? servingVersion(service));
    // A long command must not keep the groups of a version that has been replaced.
    add(version !== undefined && tasks.has(version.runVersion) ? version.runVersion : current, taskId, agentId);
  }
  return tasks;
}
