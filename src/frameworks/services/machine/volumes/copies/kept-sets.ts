/** Updates a writer and its copies when they leave their service, and when they return to it. */
import { reportIn } from "../../../../../core/model/volumes/copy-labels.ts";
import { forOwner, type LaunchPlan, TaskState, type TaskStatus } from "../../../../../sdk/index.ts";
import { scalarsOf } from "../../../../common/task-parts.ts";
import { copyTaskOf } from "../../../launch/copy-task.ts";
import { currentLineage } from "../../instances/task-ids.ts";
import type { VolumeRecord } from "../../records.ts";
import type { State } from "../../state.ts";
import { volumeResources } from "../volume-resources.ts";
import type { Removal } from "../volume-state.ts";
import { beginRelease } from "../volumes.ts";
import { isWriter } from "./copy-state.ts";
import type { Writer } from "./set-records.ts";
import { updateSet } from "./set-updates.ts";
import { abandoned, COPY_AMOUNTS, copyVolumes, isTransferring, isVerified, isWriterAway, numberAfter, withoutLastReport } from "./sets.ts";
import { endWatch, requestCopyTask } from "./task-slots.ts";
import { afterFailure } from "./transfer-log.ts";

/** Gives up the tasks and the transfer of a volume that is about to be kept. Returns the record to store. */
export function suspendSet(state: State, volume: VolumeRecord): VolumeRecord {
  if (!isWriter(volume)) return volume;
  const { set } = volume;
  for (const each of [volume, ...set.copies]) endWatch(state, each);
  const isOpen = isTransferring(volume) || set.transfer?.stage === "starting";
  const ended = isOpen ? afterFailure(state, volume, "the instance was given other volumes, or removed") : {};
  const copies = set.copies.map(withoutLastReport);
  return { ...volume, set: { ...set, ...ended, ...abandoned(set, set.copies), copies } };
}

/** Call it when a kept volume has been stored or loaded. */
export function watchKeptSet(state: State, volume: VolumeRecord): void {
  for (const copy of copyVolumes(volume)) beginRelease(state, copy);
  requestSeal(state, volume.token);
}

/**
 * Returns the record with which a kept volume returns. Its new generation shows an inventory that the index had this data last (21.7).
 * If it was replaced, it replaces its successors in turn (21.2).
 */
export function resumeSet(state: State, volume: VolumeRecord, serviceId: string): VolumeRecord {
  if (!isWriter(volume)) return volume;
  endWatch(state, volume);
  const { replacedBy, isGone, from } = volume.set;
  const cleared = {
    acceptance: undefined,
    replacedBy: undefined,
    isSealed: undefined,
    fetchedSerial: undefined,
    problem: undefined,
    isUnlisted: undefined,
  };
  // A new generation would hide what has happened since the restored backup was made, so it begins when the inventory has decided.
  if (!isVerified(state, volume)) return { ...volume, set: { ...volume.set, ...cleared, chosenIn: currentLineage(state) } };
  if (replacedBy === undefined && isGone === true) return volume;
  const others = replacedBy === undefined ? [] : relativesOf(state, volume, serviceId);
  const generation = numberAfter(state, Math.max(replacedBy ?? 0, ...[volume, ...others].map(({ set }) => set.generation)));
  for (const other of others) requestSeal(state, updateSet(state, other, { replacedBy: generation }).token);
  // Volumes that have never reported a snapshot may still be plain directories, which have nothing to start from.
  const continued = from ?? (volume.set.address === undefined ? undefined : "latest");
  // A launch that has not reported may have begun from that snapshot already, and written since.
  const mayHaveBegun = from !== undefined && volume.set.launch !== undefined;
  return { ...volume, set: { ...volume.set, ...cleared, generation, from: replacedBy === undefined && !mayHaveBegun ? continued : "latest" } };
}

/** A kept volume that has replaced one of this removal, and on which an instance may still be running. */
export function awaySuccessorOf(state: State, { record, volumes }: Removal): Writer | undefined {
  const replaced = [...volumes.values()].filter(isWriter).filter(({ set }) => set.replacedBy !== undefined);
  const relatives = replaced.flatMap((volume) => relativesOf(state, volume, record.app.id));
  return relatives.find((each) => each.set.replacedBy === undefined && each.set.isGone !== true && isWriterAway(state, each));
}

/** The deadline `seal`. The task waits for the host's return. It is not stored, because repeating it does no harm. */
export function requestSeal(state: State, token: string): void {
  const writer = state.copies.writers.get(token);
  const removal = state.volumes.removals.get(writer?.serviceId ?? "");
  if (writer === undefined || removal === undefined || !isVerified(state, writer)) return;
  const { lineage, replacedBy, isSealed, isGone } = writer.set;
  if (replacedBy === undefined || isSealed === true || isGone === true || state.copies.watch(token).waiting !== undefined) return;
  const { app, owner } = removal.record;
  // The reservation names the service, and its other resources are being released.
  const volumes = volumeResources({ ...writer, serviceId: app.id }, app);
  requestCopyTask(state, writer, token, "seal", {
    agentId: writer.agentId,
    resources: [...scalarsOf(COPY_AMOUNTS), ...volumes],
    claim: () => undefined,
    build: ({ key, resources }): LaunchPlan => {
      const task = forOwner(copyTaskOf(app, writer.index, key, { action: "seal", lineage, generation: replacedBy }), owner);
      return { operations: [], task: { ...task, resources: [...resources.filter(({ disk }) => disk?.persistence === undefined), ...volumes] } };
    },
  });
}

export function applySealEnd(state: State, writer: Writer, status: TaskStatus | undefined): void {
  if (writer.set.replacedBy === undefined) return;
  const report = reportIn(status);
  const isOver = status?.state === TaskState.TASK_FINISHED || report?.problem?.code === "outdated" || report?.problem?.code === "unsupported";
  if (!isOver) return state.deadlines.set(`seal:${writer.token}`, Math.max(state.now + 1_000, state.copies.watch(writer.token).retryAt));
  const isOurs = report?.state?.lineage === writer.set.lineage;
  updateSet(state, writer, { isSealed: true, ...(isOurs && { address: report.address, snapshots: report.snapshots, replaced: report.replaced }) });
}

/** The other kept volumes with the same lineage. */
function relativesOf(state: State, { token, set }: Writer, serviceId: string): Writer[] {
  const kept = [...state.volumes.removalsById.get(serviceId)].flatMap(({ volumes }) => [...volumes.values()]).filter(isWriter);
  return kept.filter((other) => other.set.lineage === set.lineage && other.token !== token);
}
