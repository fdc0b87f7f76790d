/**
 * Holds an index whose writer has returned to an earlier state, until its owner chooses (21.15). The agent detects that.
 *
 *   the owner runs       the index continues with    the other data
 *   data restore copy    the copy's snapshot         is sealed and kept, as after any recovery
 *   data accept          the writer's files          stays on the copy, as replaced data
 */
import { type CopyReport, generationOf, latestOf, type SnapshotId } from "../../../../../core/model/volumes/copy-tasks.ts";
import type { VolumeRecord } from "../../records.ts";
import { currentVersion, type Service, type State } from "../../state.ts";
import { stopOrphansOn } from "./orphan-writers.ts";
import { stopIndex } from "../set-aside.ts";
import { isWriter } from "./copy-state.ts";
import type { SetRecord, Writer } from "./set-records.ts";
import { updateSet } from "./set-updates.ts";
import { isTransferring, isVerified, newestOf, numberAfter } from "./sets.ts";
import { endTransfer, recordTransferEvent } from "./transfer-log.ts";

/** For the instructions. Release 0.6.0 has stored no `reached`, but has stored the snapshots of the copies. */
export function reachedBy({ reached, copies, generation }: SetRecord): SnapshotId | undefined {
  const copied = copies.flatMap((copy) => (copy.isUnlisted === true ? [] : (newestOf(copy) ?? [])));
  return latestOf([reached, ...copied.filter((id) => generationOf(id) === generation)]);
}

export function awaitsChoice(state: State, volume: VolumeRecord | undefined): volume is Writer {
  if (!isWriter(volume) || volume.set.isGone === true) return false;
  return volume.set.isRolledBack === true && isVerified(state, volume) && !isTransferring(volume);
}

/** Call it when the writer has refused a task of its current generation. After a restore of etcd, the inventory decides first. */
export function noteRollback(state: State, writer: Writer): void {
  const { isRolledBack, generation, transfer } = writer.set;
  if (isRolledBack === true || !isVerified(state, writer)) return;
  const held = updateSet(state, writer, { isRolledBack: true, rolledBackIn: generation });
  if (transfer?.stage === "starting") endTransfer(state, held, "failed", rollbackOf(held));
  else recordTransferEvent(state, held, rollbackOf(held));
}

/** Applies the last report of a backup's task. Without a copy, only those show how far the writer has come. */
export function noteRead(state: State, volume: VolumeRecord, { lastRead, problem }: CopyReport): void {
  if (!isWriter(volume) || volume.set.from !== undefined) return;
  if (problem?.isRolledBack === true) return noteRollback(state, volume);
  if (lastRead === undefined || generationOf(lastRead) !== volume.set.generation) return;
  updateSet(state, volume, { reached: latestOf([volume.set.reached, lastRead]) });
}

/** An instance still runs if the machine's memory was restored too. A service that refills its volumes needs no choice. */
export function stopIfRolledBack(state: State, service: Service, writer: Writer): void {
  if (!awaitsChoice(state, writer)) return;
  const isActive = service.instances.values().some(({ record }) => record.index === writer.index && record.stopReason === undefined);
  if (isActive) stopIndex(state, service, writer.index);
  stopOrphansOn(state, writer);
  if (currentVersion(service).app.refillsVolumes === true) acceptRollback(state, writer);
}

/** The new generation keeps the later snapshots apart from those that the writer has lost. */
export function acceptRollback(state: State, writer: Writer): void {
  const generation = numberAfter(state, writer.set.generation);
  const cleared = { isRolledBack: undefined, reached: undefined, fetchedSerial: undefined, problem: undefined };
  updateSet(state, writer, { ...cleared, generation, acceptedIn: generation, from: "latest" });
}

export function rollbackOf({ host }: VolumeRecord): string {
  return `its volume on ${host} has returned to an earlier state, as after a restore of that machine`;
}
