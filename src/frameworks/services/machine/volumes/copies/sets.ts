/** Reads the record of a writer and its copies, and what is known of their hosts. */
import { COPY_LIMITS } from "../../../../../core/model/volumes/copy-labels.ts";
import { compareSnapshots, type SetAddress, type SnapshotId, takenAtOf } from "../../../../../core/model/volumes/copy-tasks.ts";
import { TaskState } from "../../../../../sdk/index.ts";
import type { App } from "../../../definitions/app.ts";
import { diskConditionOf, type VolumeLocation } from "../../instances/failed-disks.ts";
import type { Instance } from "../../instances/instance-state.ts";
import type { DescribedOrphan } from "../../instances/orphan-state.ts";
import { ownedOrphans } from "../../instances/orphan-traffic.ts";
import { currentLineage, predatesRestore } from "../../instances/task-ids.ts";
import type { VolumeRecord } from "../../records.ts";
import type { Service, State } from "../../state.ts";
import { persistenceId } from "../volume-resources.ts";
import type { VolumeHolder } from "../volume-state.ts";
import { isWriter } from "./copy-state.ts";
import type { CopyRecord, SetRecord, Writer } from "./set-records.ts";

/** The resources that a copy reserves for its task. */
export const COPY_AMOUNTS = { cpus: 0.01, mem: 32 } as const;

export function copyOf({ set }: Writer, token: string): CopyRecord | undefined {
  return set.copies.find((copy) => copy.token === token);
}

/** The copy to which the transfer goes. */
export function targetOf({ set }: Writer): CopyRecord | undefined {
  return set.copies.find(({ agentId }) => agentId === set.transfer?.toAgentId);
}

/** The copy as an ordinary volume of the writer's holder. */
export function volumeOf(writer: VolumeRecord, copy: CopyRecord): VolumeRecord {
  const { serviceId, index, role, principal, owner, reservedFor, runVersion } = writer;
  const { token, agentId, host, hostAddress, zone, fields, amounts, ports, disks } = copy;
  const location = { agentId, host, hostAddress, zone, fields };
  return { ...location, token, serviceId, index, role, principal, owner, reservedFor, runVersion, amounts, ports, disks, isConfirmed: true };
}

export function copyVolumes(volume: VolumeRecord): VolumeRecord[] {
  return volume.set?.copies.map((copy) => volumeOf(volume, copy)) ?? [];
}

export function addressOf(volume: VolumeRecord, address: string): SetAddress {
  return { agentId: volume.agentId, address, volumeId: persistenceId(volume, 0) };
}

/** Identifies the index of a set in an inventory, whatever its lineage is. */
export function setNameOf({ serviceId, index, disks }: VolumeRecord, isHeld: boolean): string {
  // A backup of etcd may lack the hold, so the disks remember it.
  const instance = isHeld ? `${index}-held` : index;
  return [serviceId, instance, ...disks.map(({ containerPath }) => containerPath)].join(" ").slice(0, COPY_LIMITS.nameLength);
}

export function serviceIdOfSet(name: string = ""): string {
  return name.split(" ", 1)[0]!;
}

export function indexOfSet(name: string): number {
  return Number.parseInt(name.split(" ", 2)[1] ?? "", 10);
}

/** The result is also higher than the numbers that a restore of etcd has forgotten (21.2). */
export function numberAfter({ now }: State, last: number = 0): number {
  return Math.max(last + 1, Math.ceil(now));
}

/** Whether a transfer has begun, and has not stored its new generation yet. */
export function isTransferring({ set: { transfer } }: Writer): boolean {
  return transfer !== undefined && !["starting", "done", "failed"].includes(transfer.stage);
}

export function isVerified(state: State, { set }: Writer): boolean {
  return set.verifiedIn === currentLineage(state);
}

/** The highest generation of the writer's lineage, in the record or in the inventory. */
export function highestGenerationOf(state: State, { set }: Writer): number {
  return Math.max(set.generation, ...state.copies.inventory.setsOf(set.lineage).map((each) => each.state.generation));
}

/** After a restore of etcd, the instance that writes may have no record. */
export function orphansOn(state: State, { serviceId, owner, token }: VolumeRecord): DescribedOrphan[] {
  return ownedOrphans(state, serviceId, owner).filter(({ record }) => record.launch.volumeToken === token);
}

/** The orphans that may still write to the same data on another volume. */
export function rivalsOf(state: State, writer: Writer): DescribedOrphan[] {
  return ownedOrphans(state, writer.serviceId, writer.owner).filter(({ record: { launch, isOff, isLossRecorded } }) => {
    if (launch.volumeToken === writer.token || isOff === true) return false;
    if (launch.set !== undefined) return launch.set.lineage === writer.set.lineage;
    // A plain volume has no lineage. One for which the index was held may have been converted from a set of this lineage.
    return isLossRecorded === true && launch.index === writer.index && predatesRestore(state, writer.token);
  });
}

/** Orders the copy with the newest snapshot first. */
export function byNewest(a: CopyRecord, b: CopyRecord): number {
  return compareSnapshots(newestOf(b) ?? "0-0", newestOf(a) ?? "0-0");
}

/** Orders the copy with the longest history first. No two copies are equal. */
export function byHistory(a: CopyRecord, b: CopyRecord): number {
  return historyStart(a) - historyStart(b) || (a.token < b.token ? -1 : 1);
}

export function historyStart({ snapshots: [oldest] }: CopyRecord): number {
  return oldest === undefined ? Number.MAX_SAFE_INTEGER : takenAtOf(oldest);
}

/** The definition with the sizes that a copy needs. After a rollback, the writer's volumes are larger than their definition. */
export function sizedFor(app: App, { disks }: Writer): App {
  const volumes = app.container!.volumes.map((volume) => {
    if (!("persistent" in volume)) return volume;
    const size = Math.max(volume.persistent.size, disks.find(({ containerPath }) => containerPath === volume.containerPath)?.size ?? 0);
    return { ...volume, persistent: { ...volume.persistent, size } };
  });
  return { ...app, container: { ...app.container!, volumes } };
}

export function newestOf({ snapshots }: Pick<CopyRecord, "snapshots">): SnapshotId | undefined {
  return snapshots.at(-1);
}

export function launchedAt({ instances }: Service, index: number): Instance[] {
  return [...instances.values()].filter(({ record }) => record.index === index && record.launch !== undefined);
}

export function isWriterAway(state: State, { agentId, disks, serviceId, index, set }: VolumeRecord): boolean {
  if (set?.isGone === true || isVolumeAway(state, { agentId, disks })) return true;
  const isHere = ({ record }: Instance): boolean => record.serviceId === serviceId && record.index === index;
  const launched = state.instances.byAgent.get(agentId).values();
  const waiting = state.volumes.waitingByAgent.get(agentId).values();
  return (
    launched.some((instance) => isHere(instance) && instance.phase === "unreachable") ||
    waiting.some((instance) => isHere(instance) && instance.phase === "waiting" && instance.volumeWait?.agent !== undefined)
  );
}

/** This is not the opposite of `isWriterAway`, because a new term does not know the state of every host yet. */
export function isWriterUp(state: State, service: Service, writer: Writer): boolean {
  if (isWriterAway(state, writer)) return false;
  return state.roster.isListed || launchedAt(service, writer.index).some(({ phase }) => phase === "running");
}

/** Whether the writer is in contact, and has begun its generation. */
export function isSound(state: State, service: Service, writer: Writer): boolean {
  if (writer.set.isRolledBack === true) return false;
  return isVerified(state, writer) && writer.set.from === undefined && writer.isImporting !== true && isWriterUp(state, service, writer);
}

/** Its task has fetched a snapshot of the current generation, and reports no problem. */
export function isGood(state: State, { set }: Writer, copy: CopyRecord): boolean {
  return isInService(state, copy) && copy.task!.generation === set.generation && copy.task!.rounds > 0;
}

export function isInService(state: State, copy: CopyRecord): boolean {
  return copy.task?.action === "follow" && copy.problem === undefined && !isCopyAway(state, copy);
}

/** Whether nothing can rely on the copy now. */
export function isCopyAway(state: State, { agentId, disks, task, isUnlisted, isSurplus }: CopyRecord): boolean {
  if (isUnlisted === true || isSurplus === true) return true;
  return isVolumeAway(state, { agentId, disks }) || state.tracker.get(task?.taskId ?? "")?.status?.state === TaskState.TASK_UNREACHABLE;
}

/** Whether an instance could be launched on the copy's host. */
export function isCopyAvailable(state: State, copy: CopyRecord): boolean {
  return !isCopyAway(state, copy) && state.roster.stateOf(copy.agentId) === "active" && !state.placement.vacatedAgents.has(copy.agentId);
}

/** Returns whether the time has come. Otherwise the service is reviewed then. */
export function isDue(state: State, { serviceId }: Writer, at: number): boolean {
  if (at > state.now) state.deadlines.setEarlier(`service:${serviceId}`, at);
  return at <= state.now;
}

/** Has the services reviewed that have a writer or a copy on this agent. */
export function wakeSetsOn(state: State, agentId: string): void {
  for (const token of state.copies.byAgent.get(agentId)) wakeSet(state, state.copies.writers.get(token)!);
}

export function wakeSet(state: State, { serviceId }: Pick<VolumeRecord, "serviceId">): void {
  const service = state.services.get(serviceId);
  if (service !== undefined) state.dirty.add(service);
}

export function isAgentAway(state: State, agentId: string): boolean {
  return state.instances.silentHosts.get(agentId) !== undefined || state.roster.stateOf(agentId) === "removed";
}

export function isVolumeAway(state: State, volume: VolumeLocation): boolean {
  return isAgentAway(state, volume.agentId) || diskConditionOf(state, volume) !== undefined;
}

/** The tasks of these copies may still renew the lease, until the writer has seen a higher serial (21.6). */
export function abandoned({ abandonedSerial = 0 }: SetRecord, copies: readonly CopyRecord[]): Partial<SetRecord> {
  return { abandonedSerial: Math.max(abandonedSerial, ...copies.map(({ task }) => task?.leaseSerial ?? 0)) };
}

/** Call it when the last report of a task may never arrive. A copy without known snapshots is then unconfirmed until its agent has listed it. */
export function withoutLastReport(copy: CopyRecord): CopyRecord {
  return { ...copy, task: undefined, isConfirmed: copy.isConfirmed && (copy.task === undefined || copy.snapshots.length > 0) };
}

/** Returns false if the index has a later writer of the same data. Of two writers, the earlier one is noted for `finishLoadingSets`. */
export function isLatestWriter(state: State, holder: VolumeHolder, record: VolumeRecord): boolean {
  const other = holder.volumes.get(record.index);
  if (!isWriter(other) || !isWriter(record) || other.set.lineage !== record.set.lineage) return true;
  const isLatest = record.set.generation > other.set.generation;
  state.copies.superseded.push(isLatest ? other : record);
  return isLatest;
}

/** Whether the instance runs on a volume that a switch has replaced. Its successor must wait for its end, also if its host is unreachable. */
export function isReplacedWriter({ copies }: State, { record: { taskId, launch } }: Instance): boolean {
  const writers = Array.from(copies.byAgent.get(launch?.agentId ?? ""), (token) => copies.writers.get(token)!);
  return writers.some(({ set }) => set.replacedBy !== undefined && set.launch?.taskId === taskId);
}
