/**
 * Begins a new generation, on a copy or on the writer's own host. The record of the new writer is stored first, and that of the old one
 * is then deleted or set aside. If a takeover finds both, the higher generation wins; see load-sets.ts.
 */
import type { SnapshotId } from "../../../../../core/model/volumes/copy-tasks.ts";
import { diskConditionOf } from "../../instances/failed-disks.ts";
import { forgetInstance } from "../../instances/instances.ts";
import { uncountLocations } from "../../placement/placement.ts";
import { keys, type VolumeRecord } from "../../records.ts";
import type { Service, State } from "../../state.ts";
import { setAside, stopIndex } from "../set-aside.ts";
import { saveVolume } from "../volumes.ts";
import type { CopyRecord, SetRecord, Transfer, Writer } from "./set-records.ts";
import { updateSet } from "./set-updates.ts";
import { COPY_AMOUNTS, launchedAt, newestOf, numberAfter, targetOf, volumeOf } from "./sets.ts";
import { timeOf } from "./snapshot-times.ts";
import { dropWaiting, endWatch } from "./task-slots.ts";
import { isMove, recordTransferEvent } from "./transfer-log.ts";
import { giveUpOrphans } from "./orphan-writers.ts";

/** The target has the last snapshot, and the old writer is a copy. */
export function handOver(state: State, service: Service, old: Writer, last: SnapshotId | undefined): void {
  const { token, agentId, host, hostAddress, zone, fields, disks, set } = old;
  const snapshots = last === undefined || set.snapshots.includes(last) ? set.snapshots : [...set.snapshots, last];
  const reported = { address: set.address, snapshots, replaced: set.replaced };
  const copy: CopyRecord = { token, agentId, host, hostAddress, zone, fields, disks, amounts: COPY_AMOUNTS, isConfirmed: true, ...reported };
  const target = targetOf(old)!;
  const begun = nextGeneration(state, old, set.transfer!.from ?? last ?? "latest");
  const writer = promote(state, service, old, target, { ...begun, copies: [...set.copies.filter((each) => each !== target), copy] });
  state.delete(keys.volume(token));
  announce(state, writer);
}

/** The old writer is off, or its lease has ended. */
export function replaceWriter(state: State, service: Service, old: Writer): void {
  const target = targetOf(old)!;
  const { from } = old.set.transfer!;
  stopIndex(state, service, old.index);
  giveUpOrphans(state, old, ({ agentId }) => agentId === old.agentId);
  const writer = promote(state, service, old, target, nextGeneration(state, old, from ?? "latest", from ?? newestOf(target)));
  keepReplaced(state, service, old, writer.set.generation);
  for (const instance of launchedAt(service, old.index)) forgetInstance(state, instance);
  announce(state, writer, diskConditionOf(state, old));
}

/** It forgets the last launch, because `resumeSet` would take that for a start from the chosen snapshot. */
export function rewindInPlace(state: State, writer: Writer): void {
  announce(state, updateSet(state, writer, { ...nextGeneration(state, writer, writer.set.transfer!.from!), launch: undefined }));
}

/** Stores the copy as the writer. The caller then deletes the record of the old one, or sets it aside. */
export function promote(state: State, service: Service, old: Writer, target: CopyRecord, changes: Partial<SetRecord>): Writer {
  endWatch(state, target);
  endWatch(state, old);
  for (const { token } of old.set.copies) dropWaiting(state, token);
  const { address, snapshots, replaced } = target;
  const copies = old.set.copies.filter(({ token }) => token !== target.token);
  const fresh = { problem: undefined, wait: undefined, launch: undefined, fetchedSerial: undefined, isGone: undefined, isUnlisted: undefined };
  const position = { reached: newestOf(target), isRolledBack: undefined };
  const volume: VolumeRecord = { ...volumeOf(old, target), isImporting: old.isImporting, emptyStart: old.emptyStart };
  const writer = { ...volume, set: { ...old.set, address, snapshots, replaced, copies, ...fresh, ...position, ...changes } };
  saveVolume(state, service, writer);
  uncountLocations(state, service);
  state.dirty.add(service);
  return writer;
}

/** The old writer may have newer data than its successor, so it is kept until it is purged. kept-sets.ts seals it. */
export function keepReplaced(state: State, service: Service, old: Writer, replacedBy: number): void {
  if (old.set.isGone === true) return state.delete(keys.volume(old.token));
  const cleared = { transfer: undefined, earlierTransfers: undefined, reached: undefined, isRolledBack: undefined };
  const volume = { ...old, set: { ...old.set, ...cleared, copies: [], replacedBy } };
  setAside(state, service, { index: old.index, awaitsHost: true, untilPurged: true }, volume);
}

/** The writes between these two times are missing from the snapshot. */
export function lostSince({ now }: State, snapshot: SnapshotId, set: SetRecord | undefined): NonNullable<Transfer["lost"]> {
  return { from: Math.min(timeOf(snapshot, set), now), until: now };
}

function nextGeneration(state: State, { set }: Writer, from: SnapshotId | "latest", recovered = set.transfer!.from): Partial<SetRecord> {
  const unfetched = recovered === undefined ? undefined : lostSince(state, recovered, set);
  const lost = set.transfer!.lastRound === "fetched" ? { from: state.now, until: state.now } : unfetched;
  const transfer: Transfer = { ...set.transfer!, stage: "starting", since: state.now, lost };
  return { generation: numberAfter(state, set.generation), from, fetchedSerial: undefined, transfer };
}

function announce(state: State, writer: Writer, diskCondition?: string): void {
  const transfer = writer.set.transfer!;
  const because = diskCondition === undefined ? "" : `, because ${transfer.fromHost} ${diskCondition}`;
  if (isMove(transfer) || transfer.lastRound === "fetched")
    return recordTransferEvent(state, writer, `moved from ${transfer.fromHost} to ${writer.host} with all of its data${because}`);
  const [from, until] = [transfer.lost!.from, transfer.lost!.until].map((time) => new Date(time).toISOString());
  const how =
    transfer.reason === "automatic" ? `recovered automatically${because || ` after the loss of ${transfer.fromHost}`}` : "recovered from a snapshot";
  recordTransferEvent(state, writer, `${how}, on ${writer.host}; the writes from ${from} until ${until} are lost`);
}
