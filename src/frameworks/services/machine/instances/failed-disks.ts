/** Finds the instances and volumes that a failed disk concerns. All others on its host are unaffected (5.9). */
import { ROOT_VOLUMES } from "../../../../core/model/volumes/disk-report.ts";
import type { VolumeRecord } from "../records.ts";
import type { State } from "../state.ts";
import type { Instance } from "./instance-state.ts";

export type VolumeLocation = Pick<VolumeRecord, "agentId" | "disks">;

/** Completes "HOST …" if the host answers, but a disk has failed that a task with these volumes needs. */
export function diskConditionOf({ instances }: State, { agentId, disks }: VolumeLocation): string | undefined {
  const failure = instances.silentHosts.diskFailureOf(agentId);
  if (failure === undefined) return undefined;
  if (failure.includesWorkDirectory) return "has a failed disk (that of its work directory)";
  const root = disks.map(({ source }) => source?.root ?? ROOT_VOLUMES).find((each) => failure.roots.includes(each));
  return root === undefined ? undefined : `has a failed disk (${root === ROOT_VOLUMES ? "that of its volumes" : root})`;
}

/** States why a volume cannot be used now. */
export function absenceOf(state: State, volume: VolumeLocation & Pick<VolumeRecord, "host">): string {
  return `${volume.host} ${diskConditionOf(state, volume) ?? "is out of contact"}`;
}

/** A guest needs the disks of its holder. */
export function failedDiskOf(state: State, instance: Instance): Instance["failedDisk"] {
  const { taskId, launch, holderTaskId = "" } = instance.record;
  const failure = launch && state.instances.silentHosts.diskFailureOf(launch.agentId);
  if (launch === undefined || failure === undefined) return undefined;
  const { service, record } = state.instances.byTaskId.get(holderTaskId) ?? instance;
  const volume = service.volumes.get(record.index);
  const condition = diskConditionOf(state, volume?.agentId === launch.agentId ? volume : { agentId: launch.agentId, disks: [] });
  if (condition === undefined) return undefined;
  const [isTaskFailing, isTaskKilled] = [failure.failingTaskIds.includes(taskId), failure.killedTaskIds?.includes(taskId) === true];
  return { condition, isWorkDisk: failure.includesWorkDirectory, isTaskFailing, isTaskKilled };
}
